// The lab on real machines, as far as it can be looked at without them; and its checks, which run
// on the namespace lab as they run there.
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { exec, type ExecResult } from '../../src/base/exec.ts'
import { Lab } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { Running } from '../harness/running.ts'
import { until } from '../harness/wait.ts'
import { FakeHypervisor } from './fake-hypervisor.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const CHECKS = 11
const TIMEOUT_MS = 900_000
const folder = mkdtempSync(join(tmpdir(), 'tapmesh-vagrant-'))
// The smoke test waits for a node to be declared dead.
const lab = new Lab({
  nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 2 }, needs: { tools: ['ping', 'curl', 'tcpdump'] },
})

const project = join(folder, 'project')
for (const path of ['Vagrantfile', 'vagrant']) cpSync(join(ROOT, path), join(project, path), { recursive: true })

t.teardown(() => rmSync(folder, { recursive: true, force: true }))

function vagrant(words: string[], ...settings: string[]): Promise<ExecResult> {
  return exec(['env', '-u', 'NODE_OPTIONS', '-C', project, `VAGRANT_HOME=${folder}`,
    `VAGRANT_DOTFILE_PATH=${folder}/state`, 'VAGRANT_CHECKPOINT_DISABLE=1', ...settings,
    'vagrant', ...words], TIMEOUT_MS)
}

const skip = lacking({ tools: ['vagrant', 'ruby', 'ssh'] })

t.test('Ruby and Vagrant read the Vagrantfile', { skip }, async t => {
  const parsed = await exec(['ruby', '-c', join(ROOT, 'Vagrantfile')])
  t.equal(parsed.stdout, 'Syntax OK\n')
  const valid = await vagrant(['validate', '--ignore-provider'])
  t.match(valid, { code: 0, stdout: 'validated successfully' })
})

t.test('a machine for each line of the table, and too little memory is refused', { skip },
  async t => {
    const few = await vagrant(['validate', '--ignore-provider'], 'TAPMESH_MEMORY=256')
    t.not(few.code, 0)
    t.match(few.stderr, 'a node needs at least 512 MB')
    const { stdout, stderr } = await vagrant(['status', '--machine-readable'])
    const machines = [...stdout.matchAll(/^\d+,(node\d),state,/gm)].map(found => found[1])
    if (machines.length > 0) t.same([...new Set(machines)], ['node1', 'node2', 'node3'])
    else t.match(stdout + stderr, /provider/i, 'without any provider Vagrant says so')
  })

t.test('the scripts for the machines are sound, and say what is wrong', { skip }, async t => {
  const provision = join(ROOT, 'vagrant', 'provision.sh')
  for (const script of ['build.sh', 'provision.sh', 'smoke.sh', 'verify.sh', 'vmlab']) {
    t.equal((await exec(['bash', '-n', join(ROOT, 'vagrant', script)])).code, 0, script)
  }
  const settings = ['env', '-u', 'NODE_OPTIONS', `TAPMESH_LAB=${ROOT}`, provision]
  t.match(await exec(settings), { code: 2, stderr: 'usage: provision.sh NAME' })
  t.match(await exec([...settings, 'node7']), { code: 1, stderr: /^node7: not listed in .*nodes$/m })
  writeFileSync(join(folder, 'tapmesh'), '#!/bin/sh\nexit 1\n', { mode: 0o755 })
  const path = `PATH=${folder}:${process.env['PATH']}`
  const words = ['unshare', '--net', 'env', path, `TAPMESH_LAB=${ROOT}`, provision, 'node2']
  t.match(await exec(words), { code: 1, stderr: 'no interface has the address 192.168.56.12' })
})

t.test('vmlab names what is not installed, and "all" installs it', { skip }, async t => {
  const bin = join(folder, 'nothing-installed')
  mkdirSync(bin)
  writeFileSync(join(bin, 'dpkg-query'), '#!/bin/sh\nexit 1\n', { mode: 0o755 })
  writeFileSync(join(bin, 'apt-get'), '#!/bin/sh\necho "apt-get $*"\ntest "$2" = update\n',
    { mode: 0o755 })
  const vmlab = (verb: string) => exec(['env', `PATH=${bin}:${process.env['PATH']}`,
    `VMLAB_HOME=${folder}/vmlab`, join(ROOT, 'vagrant', 'vmlab'), verb])
  for (const verb of ['up', 'smoke']) {
    t.match(await vmlab(verb),
      { code: 1, stderr: /^vmlab: .* missing: vagrant .*; run: vagrant\/vmlab deps\n$/ }, verb)
  }
  const { code, stdout } = await vmlab('all')
  t.match(stdout, /^vmlab: installing vagrant .*\napt-get -qq update\napt-get .* install .*vagrant/)
  t.not(code, 0, 'what apt-get could not do ends it')
})

const withFakes = { skip: lacking({ tools: ['unshare', 'nsenter', 'flock', 'ip'] }) }

t.test('vmlab uses KVM only if a guest boots under it', withFakes, async t => {
  const fake = new FakeHypervisor(t)
  const probe = async (qemu: string, ...settings: string[]) => {
    fake.program('qemu-system-x86_64', qemu)
    return (await fake.vmlab(['probe'], ...settings)).stdout
  }
  t.equal(await probe('echo guest-42'), 'vmlab: using KVM: a guest booted under it\n')
  t.equal(await probe('exec sleep 1000', 'VMLAB_PROBE_SECONDS=1'),
    'vmlab: using emulation: a guest did not boot under KVM within 1 s\n')
  t.equal(await probe('echo "Could not access KVM kernel module" >&2; exit 1'),
    'vmlab: using emulation: a guest did not boot under KVM: Could not access KVM kernel module\n')
  t.match(await probe('echo "$@"'), /^vmlab: using emulation/, 'the kernel command line is not taken for the result')
  t.equal(await probe('echo guest-42', 'TAPMESH_EMULATE=1'), 'vmlab: using emulation: TAPMESH_EMULATE=1\n')
  t.equal(await probe('exit 1', 'TAPMESH_EMULATE=0'), 'vmlab: using KVM: TAPMESH_EMULATE=0\n')
  t.match(await fake.vmlab(['probe'], 'TAPMESH_EMULATE=yes'), { code: 1, stderr: 'must be 0 or 1, not "yes"' })
})

t.test('Vagrant gets the decision of the probe, also in later commands', withFakes, async t => {
  const fake = new FakeHypervisor(t)
  for (const [qemu, emulate] of [['echo guest-42', '0'], ['exit 1', '1']] as const) {
    fake.program('qemu-system-x86_64', qemu)
    t.match(await fake.vmlab(['up']), { code: 0, stdout: `vagrant up, TAPMESH_EMULATE=${emulate}\n` })
    t.equal((await fake.vmlab(['run', 'vagrant', 'status'])).stdout, `vagrant status, TAPMESH_EMULATE=${emulate}\n`)
    const daemons = fake.pids()
    t.match(await fake.vmlab(['up']), { code: 0, stdout: /^vagrant up/ })
    t.same(fake.pids().filter(pid => daemons.includes(pid)), daemons, 'machines that are up stay up')
    t.equal((await fake.vmlab(['down'])).code, 0)
    t.same(fake.pids(), [])
  }
})

t.test('with --bare-host, Vagrant gets CRLF line endings and cannot run dpkg or Node', withFakes, async t => {
  const fake = new FakeHypervisor(t)
  fake.program('vagrant', `[ "$1" = up ] || exit 0
    echo "LF lines: $(grep -cv "$(printf '\\r')$" Vagrantfile)"
    for program in dpkg node ./scripts/package; do $program --version 2>/dev/null || echo "no $program"; done`)
  t.match(await fake.vmlab(['up', '--bare-host']),
    { code: 0, stdout: 'LF lines: 0\nno dpkg\nno node\nno ./scripts/package\n' })
  t.match(await fake.vmlab(['smoke', '--bare-host']), { code: 2, stderr: '"smoke" has no option "--bare-host"' })
})

t.test('vmlab starts cleanly after an interrupted run', withFakes, async t => {
  const fake = new FakeHypervisor(t)
  const volume = join(fake.home, 'state', 'images', 'node1.img')
  fake.program('vagrant', `[ "$1" = up ] || exit 0; touch ${volume}; exec sleep 1000`)
  const interrupted = fake.start(['up'])
  await until('vagrant has created a volume', () => existsSync(volume))
  t.match(await fake.vmlab(['up']), { code: 1, stderr: /^vmlab: another vmlab is using / })
  interrupted.kill('SIGKILL')
  await once(interrupted, 'exit')
  const leftovers = fake.pids()
  t.not(leftovers.length, 0)
  fake.program('vagrant', `test ! -e ${volume}`)
  t.match(await fake.vmlab(['up']), { code: 0, stdout: /^vmlab: cleaning up after an earlier run\n/ })
  t.same(fake.pids().filter(pid => leftovers.includes(pid)), [])
})

t.test('vmlab does not stop a process that has the pid of an earlier one', withFakes, async t => {
  const fake = new FakeHypervisor(t)
  const bystander = new Running(['sh', '-c', 'echo $$; exec sleep 1000'])
  t.teardown(() => bystander.stop('SIGKILL'))
  const pid = await until('its pid', () => bystander.stdout.trim() || null)
  mkdirSync(join(fake.home, 'state'))
  writeFileSync(join(fake.home, 'state', 'holder'), `${pid} another-boot/1\n`)
  t.match(await fake.vmlab(['run', 'true']), { code: 1, stderr: 'the provider is not running; run: vagrant/vmlab up' })
  t.equal((await fake.vmlab(['down'])).code, 0)
  t.notOk(existsSync(join(fake.home, 'state')))
  t.match(readFileSync(`/proc/${pid}/stat`, 'utf8'), /\) [RSD] /)
})

t.test('vmlab does not use a half-built box', withFakes, async t => {
  const fake = new FakeHypervisor(t)
  const leftover = join(fake.home, 'box', 'root', 'leftover')
  rmSync(join(fake.home, 'box', 'made'))
  mkdirSync(leftover, { recursive: true })
  t.match(await fake.vmlab(['up']), { code: 1, stderr: 'incomplete; run: vagrant/vmlab box' })
  fake.program('debootstrap', 'exit 1')
  t.match(await fake.vmlab(['box']), { code: 1, stderr: 'debootstrap failed' })
  t.notOk(existsSync(leftover), 'debootstrap starts again in an empty directory')
})

/** Runs provision.sh with scripts in place of the guest's programs, and a private /etc and host name. */
function provisionFakeGuest(node: string, programs: Record<string, string>, ...settings: string[]): Promise<ExecResult> {
  const guest = mkdtempSync(join(folder, 'guest-'))
  for (const directory of ['bin', 'packages', 'scripts/lab.d']) mkdirSync(join(guest, directory), { recursive: true })
  writeFileSync(join(guest, 'scripts/lab.d/stand-ins'), '#!/bin/sh\n', { mode: 0o755 })
  cpSync(join(ROOT, 'vagrant'), join(guest, 'vagrant'), { recursive: true })
  writeFileSync(join(guest, 'packages', 'tapmesh_2_amd64.deb'), '2')
  const scripts = {
    'ip': 'echo "eth1 UP 192.168.56.11/24 192.168.56.12/24"',
    'apt-get': 'echo "apt-get $*" >&3',
    'dpkg-query': 'echo installed',
    ...Object.fromEntries(['apt-cache', 'docker', 'hostnamectl', 'systemctl', 'tini-static'].map(name => [name, 'exit 0'])),
    ...programs,
  }
  for (const [name, script] of Object.entries(scripts)) {
    writeFileSync(join(guest, 'bin', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  }
  const isolated = `mount -t tmpfs empty /run; mkdir /run/upper /run/work
    mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work etc /etc
    mkdir -p /etc/tapmesh /etc/systemd/system; exec "$@" 3>&2`
  return exec(['env', `PATH=${guest}/bin:${process.env['PATH']}`, `TAPMESH_LAB=${guest}`, 'TAPMESH_OFFLINE=1',
    ...settings, 'unshare', '--mount', '--uts', '--net', 'sh', '-euc', isolated, 'sh', join(guest, 'vagrant', 'provision.sh'), node])
}

t.test('provisioning survives a request that the daemon completes after the client timed out', {
  skip: lacking({ tools: ['unshare'] }),
}, async t => {
  const slowly = `case $1 in
    node) test -e /run/member ;;
    init | join) echo "$1" >>/run/member; echo 'did not respond within 30 s' >&2; exit 1 ;;
    --version) echo "requests: $(cat /run/member)" ;;
  esac`
  t.match(await provisionFakeGuest('node1', { tapmesh: slowly }),
    { code: 0, stdout: 'node1 is ready: requests: init, ' })
  t.match(await provisionFakeGuest('node2', { tapmesh: slowly }),
    { code: 0, stdout: 'node2 is ready: requests: join, ' })
})

t.test('an underlay interface with another name is also eth1', { skip: lacking({ tools: ['unshare', 'ip'] }) }, async t => {
  const real = 'PATH=/usr/sbin:/usr/bin ip'
  const { stdout } = await provisionFakeGuest('node2', {
    ip: `${real} link add name enp0s8 type veth 2>/dev/null && ${real} address add 192.168.56.12/24 dev enp0s8; ${real} "$@"`,
    tapmesh: 'case $1 in node) test -e /run/member ;; join) touch /run/member ;; --version) ip -br a show eth1 ;; esac',
  })
  t.match(stdout, /node2 is ready: enp0s8\S* +DOWN +192\.168\.56\.12\/24/)
})

t.test('only emulated nodes get slower failure detection', { skip: lacking({ tools: ['unshare'] }) }, async t => {
  const tapmesh = `case $1 in node) test -e /run/member ;; init) touch /run/member ;;
    --version) cat /etc/tapmesh/tapmesh.yaml ;; esac`
  for (const emulate of ['0', '1']) {
    const { stdout } = await provisionFakeGuest('node1', { tapmesh }, `TAPMESH_EMULATE=${emulate}`)
    t.match(stdout, 'address: 192.168.56.11')
    t.equal(stdout.includes('timers:\n  failureDetectionMultiplier: 10'), emulate === '1')
  }
})

t.test('provisioning a node that is in a cluster installs the package, if it differs', {
  skip: lacking({ tools: ['unshare'] }),
}, async t => {
  t.match(await provisionFakeGuest('node2', { tapmesh: 'echo tapmesh 2' }), {
    code: 0, stdout: 'node2 now runs tapmesh 2\n', stderr: /^apt-get .* install .*\/tapmesh_2_amd64\.deb\n$/,
  })
  t.same(await provisionFakeGuest('node2', { tapmesh: 'printf 2 | sha256sum >$TAPMESH_LAB/installed' }),
    { code: 0, stdout: 'node2 is already in the cluster, and has the current package\n', stderr: '' })
})

t.test('provisioning installs only the programs that the box lacks', { skip: lacking({ tools: ['unshare'] }) }, async t => {
  const box = {
    'tapmesh': 'exit 0',
    'dpkg-query': 'case $3 in haproxy) exit 1 ;; curl) echo not-installed ;; *) echo installed ;; esac',
    'apt-get': 'echo "$http_proxy $*" >&3',
  }
  const { stderr } = await provisionFakeGuest('node2', box, 'TAPMESH_OFFLINE=0', 'TAPMESH_PROXY=proxy')
  t.match(stderr, /^proxy .* update\nproxy .* install --no-install-recommends curl haproxy\n/)
  t.match(await provisionFakeGuest('node2', box), { code: 0, stdout: 'the box lacks curl haproxy;' })
  t.match(await provisionFakeGuest('node2', { ...box, 'apt-get': 'exit 100' }, 'TAPMESH_OFFLINE=0'),
    { code: 1, stderr: /apt could not install curl haproxy; .*TAPMESH_PROXY/ })
})

t.test('provisioning installs the package that has tini-static', { skip: lacking({ tools: ['unshare'] }) }, async t => {
  // A Bash function hides the program, which this machine may have.
  const hide = join(folder, 'hide-tini')
  writeFileSync(hide, 'command() { [[ $2 != tini-static ]] && builtin command "$@"; }\n')
  for (const [candidate, name] of [['0.19.0-6', 'tini-static'], ['(none)', 'tini']]) {
    const box = { 'tapmesh': 'exit 0', 'apt-cache': `echo '  Candidate: ${candidate}'` }
    const { stderr } = await provisionFakeGuest('node2', box, 'TAPMESH_OFFLINE=0', `BASH_ENV=${hide}`)
    t.match(stderr, ` install --no-install-recommends ${name}\n`)
  }
})

t.test('the smoke test passes on the namespace lab', { skip: lab.lacks }, async t => {
  t.teardown(() => lab.down())
  await lab.up()
  const smoke = await exec(['env', '-u', 'NODE_OPTIONS', join(ROOT, 'scripts', 'lab'), 'smoke',
    '--name', lab.name], TIMEOUT_MS)
  t.equal(smoke.code, 0, smoke.stdout + smoke.stderr)
  t.match(smoke.stdout, `smoke: ${CHECKS} checks, ${CHECKS} passed, 0 failed`)
})
