// The package for npm: made, installed as a person would, and running the main job from where npm
// has put it.
import {
  appendFileSync, cpSync, existsSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { versionLine } from '../../src/api/cli/version.ts'
import { useLab } from '../harness/lab.ts'
import { blockOf } from '../harness/pages.ts'
import { testSupportIn } from './contents.ts'
import { inClone } from './in-clone.ts'
import { checkLibraryExample } from './library-example.ts'
import { mainJob } from './main-job.ts'
import { plain, ROOT, startInstalled } from './npm-installed.ts'
import { TUNNELLED } from '../harness/tcpdump.ts'
import { until } from '../harness/wait.ts'

const folder = mkdtempSync(join(tmpdir(), 'tapmesh-npm-'))
const command = join(folder, 'bin', 'tapmesh')
const [build = '', ...install] = blockOf('install', 'Install with npm instead', 'sh').split('\n')
const lab = useLab({
  nodes: 2, daemons: false,
  needs: { tools: ['npm', 'tar', 'ping', 'curl'], cap: true, rawSocket: true },
})

t.teardown(() => rmSync(folder, { recursive: true, force: true }))

lab.test('made: JavaScript and types, without tests', async t => {
  await inClone(build, folder)
  const { stdout } = await plain('sh', '-c', 'tar -tzf "$0"/tapmesh-[0-9]*.tgz', folder)
  const files = stdout.trim().split('\n')
  for (const file of ['dist/api/cli/main.js', 'dist/api/client.d.ts', 'dist/daemon/runtime/tasks/task-shim.sh',
    'dist/api/ui/page/page.js', 'bin/tapmesh', 'bin/tapmesh-plugin', 'dist/third-party-notices.txt',
    'man/man1/tapmesh.1', 'man/man5/tapmesh.yaml.5',
    'node_modules/cap/build/Release/cap.node',
    'node_modules/raw-socket/build/Release/raw.node']) t.ok(files.includes(`package/${file}`), file)
  t.same(files.filter(file => /(?<!\.d)\.ts$|\.test\.|\.deb$/.test(file)), ['package/examples/vip.ts'])
  t.same(testSupportIn(files), [], 'no tests, kits or fakes')
})

lab.test('where npm fails, its own words are shown', async t => {
  // A copy of the script that does not build the files a second time.
  const scripts = join(folder, 'copy', 'scripts')
  for (const name of ['package', 'package.d']) {
    cpSync(join(ROOT, 'scripts', name), join(scripts, name), { recursive: true })
  }
  appendFileSync(join(scripts, 'package.d', 'npm'), 'put_npm_tree() { :; }\n')
  symlinkSync(join(ROOT, 'node_modules'), join(scripts, '..', 'node_modules'))
  const bin = join(folder, 'npm')
  writeFileSync(bin, '#!/bin/sh\necho "npm error ENOSPC" >&2\nexit 1\n', { mode: 0o755 })
  const made = await plain('env', `PATH=${folder}:${process.env['PATH']}`,
    join(scripts, 'package'), 'npm', '--out', folder)
  rmSync(bin)
  t.match(made, { code: 1, stderr: 'npm error ENOSPC\npackage: npm pack failed, see above\n' })
})

lab.test('JavaScript made in the tree leaves the packages there alone', async t => {
  const tree = join(folder, 'dist')
  await plain('mkdir', '-p', join(tree, 'packages', 'kept'), join(tree, 'old'))
  const node = [process.execPath, '--disable-warning=ExperimentalWarning']
  const made = await plain(...node, join(ROOT, 'scripts/package.d/javascript.ts'), tree)
  t.equal(made.code, 0, made.stderr)
  t.ok(existsSync(join(tree, 'packages', 'kept')))
  t.notOk(readdirSync(tree).includes('old'))
})

lab.test('installed below node_modules, it runs there', async t => {
  t.match(await inClone(install.join('\n').replace('VERSION', '[0-9]*'), folder, [`npm_config_prefix=${folder}`,
    'npm_config_audit=false', `PATH=${folder}/bin:${process.env['PATH']}`]), versionLine())
  t.match(await plain(command, '--version'), { code: 0, stdout: `${versionLine()}\n` })
  t.ok(readdirSync(join(folder, 'lib/node_modules/tapmesh/dist/.cache')).length > 0, 'it has a compile cache')
  const settings = join(folder, 'nothing.yaml')
  t.match(await plain(command, 'daemon', '--config', settings),
    { code: 1, stderr: /^tapmesh: config file .* not found; .*\n$/ })
})

lab.test('the example of tapmesh/overlay type-checks and runs', t => checkLibraryExample(t, lab, join(folder, 'lib')))

lab.test('two nodes: tasks reach each other, paths are probed, packets are captured', async t => {
  const [first, second] = await Promise.all(
    lab.nodes.map(node => startInstalled(lab, node, command)))
  await mainJob(t, first!, second!, '192.168.56.11')
  await until('the path is measured', async () =>
    (await lab.run('node1', command, 'ping', '-c1', 'node2')).stdout.includes('Path MTU: 1500 bytes'))
  const captured = second!.out(command, 'capture', '-c', '3', `src host 192.168.56.11 and ${TUNNELLED}`)
  let isOver = false
  captured.finally(() => { isOver = true }).catch(() => {})
  await until('three packets are captured', async () => {
    await first!.out(command, 'exec', 'asker', '--', 'curl', '-s', 'http://web/')
    return isOver
  })
  t.match(await captured, /192\.168\.56\.11.*192\.168\.56\.12.*vni 4097/i)
})
