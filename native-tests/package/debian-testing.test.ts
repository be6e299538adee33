// The newest programs: the demo and the package on a minimal Debian testing.
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { lacking } from '../harness/needs.ts'
import { checkDemoOutput } from '../tooling/demo-output.ts'
import { DebianHost } from './debian-host.ts'
import { copySource, inRoot, makeRoot } from './debian-root.ts'

const RELEASE = 'testing'
const PACKAGE = '/opt/tapmesh.deb'
const APT = 'DEBIAN_FRONTEND=noninteractive apt-get -qq -y'
/** A host has the first, and the second becomes the image. The package must bring everything else. */
const HOST_PACKAGES = 'systemd-sysv busybox-static'

const skip = lacking({ tools: ['debootstrap', 'npm', 'pivot_root', 'unshare', 'nsenter', 'ip'], cgroup2: true })
const directory = mkdtempSync(join(tmpdir(), 'tapmesh-testing-'))
const builder = join(directory, 'builder')
let host: DebianHost | undefined

t.teardown(async () => {
  await host?.end()
  rmSync(directory, { recursive: true, force: true })
})

t.test('the demo passes', { skip }, async t => {
  await makeRoot(RELEASE, builder)
  await copySource(builder)
  checkDemoOutput(t, await inRoot(builder, '/src/scripts/demo --name "$0"', `t${process.pid.toString(36)}`))
})

t.test('the package builds, and installs on another minimal host', { skip }, async t => {
  await inRoot(builder, 'cd /src; scripts/setup --build; scripts/package deb --quick --out /built')
  const built = readdirSync(join(builder, 'built')).find(name => name.endsWith('.deb'))!
  host = await DebianHost.makeMinimal(RELEASE)
  cpSync(join(builder, 'built', built), join(host.root, PACKAGE))
  // A host that has booted has no network. Like scripts/setup, this keeps the lists that it has if the update fails.
  await inRoot(host.root, `${APT} update || true; ${APT} install --no-install-recommends ${HOST_PACKAGES}
    ${APT} install --download-only ${PACKAGE}`)
  await host.boot()
  await host.sh(`${APT} install ${PACKAGE}`)
  writeFileSync(join(host.root, 'etc/tapmesh/tapmesh.yaml'), `underlay:\n  address: ${host.address}\n`)
  await host.sh('systemctl enable --now tapmesh; tapmesh init; tapmesh network create net')
  t.match(await host.out('tapmesh', 'node', 'ls'), / node1 +Ready /)
})

t.test('a host program has a volume on /data', { skip }, async t => {
  const run = (script: string) =>
    host!.out('tapmesh', 'run', '--rm', '--network=net', '-v', 'data:/data', '--', 'sh', '-c', script)
  await run('echo kept >/data/file')
  t.equal(await run('cat /data/file'), 'kept')
  t.match(await host!.run('test', '-e', '/data'), { code: 1 }, 'the host has no such directory')
})

t.test('a container runs with --init', { skip }, async t => {
  await host!.sh('tar -C /usr -c bin/busybox | tapmesh image import - box:1')
  const parent = (option: string) =>
    host!.sh(`tapmesh run --rm --network=net ${option} box:1 /bin/busybox sh -c 'echo $PPID'`)
  t.equal(await parent('--init'), '1')
  t.equal(await parent(''), '0', 'without it, the command is the first process')
})

t.test('doctor finds no problem', { skip }, async t => {
  t.match(await host!.run('tapmesh', 'doctor'), { code: 0, stdout: 'found no problems' })
})
