// The README's first command on a minimal Debian, from a source archive without .git.
// DEBIAN_RELEASE in the environment selects another release than Debian 12, such as "trixie".
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { lacking } from '../harness/needs.ts'
import { checkDemoOutput } from '../tooling/demo-output.ts'
import { copySource, inRoot, makeRoot, output } from './debian-root.ts'

const RELEASE = process.env['DEBIAN_RELEASE'] ?? 'bookworm'
const ADDED_BYTES_MAX = 600e6
const NOT_FOR_THE_DEMO = ['usr/bin/chromium', 'usr/bin/go', 'usr/bin/podman', 'usr/bin/g++', 'usr/bin/jq',
  'usr/bin/git', 'src/.git', 'src/node_modules/.databases', 'src/node_modules/tap']

t.test('the demo runs on a minimal Debian, adds under 600 MB and starts no service', {
  skip: lacking({ tools: ['debootstrap', 'npm', 'pivot_root'] }),
}, async t => {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-bare-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const root = join(directory, 'root')
  await makeRoot(RELEASE, root)
  await copySource(root)
  const usedBytes = async () => Number.parseInt(await output('du', '-sx', '--block-size=1', root))
  const bootLinks = () => output('find', join(root, 'etc'), '-path', '*.wants/*', '-o', '-path', '*/rc?.d/S*')
  const before = { bytes: await usedBytes(), links: await bootLinks() }

  const stdout = await inRoot(root,
    '/src/scripts/demo --name "$0"; echo "processes:"; exec ps -e -o stat= -o comm=', `r${process.pid.toString(36)}`)
  checkDemoOutput(t, stdout)

  const addedBytes = await usedBytes() - before.bytes
  t.ok(addedBytes < ADDED_BYTES_MAX, `${RELEASE}: ${Math.round(addedBytes / 1e6)} MB added`)
  t.same(NOT_FOR_THE_DEMO.filter(path => existsSync(join(root, path))), [], 'nothing but what the demo needs')
  const running = stdout.split('processes:\n')[1]!.trim().split('\n').filter(line => !line.startsWith('Z'))
  t.same(running.map(line => line.split(/ +/)[1]), ['ps'], 'no service is running')
  t.same((await bootLinks()).split('\n').sort(), before.links.split('\n').sort(), 'no service is enabled')
  t.notOk(existsSync(join(root, 'usr/sbin/policy-rc.d')), 'the temporary policy is removed')

  // The linter and the type checker are binaries in optional packages, which the distribution's old npm may omit.
  t.match(await inRoot(root, '/src/scripts/test --types'), /^[1-9]\d* passed, 0 failed, 0 skipped/m)
})
