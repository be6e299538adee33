// The package on a host with Debian's default settings and 2 GB of memory: 40 tasks exchange packets and fork, and
// notice neither each other, nor a task that leaks threads, nor an update of the C library.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { PACKAGE_DIRECTORY } from '../../scripts/guest.d/machine.ts'
import type { TaskView } from '../../src/api/client.ts'
import type { Diagnosis } from '../../src/daemon/diagnostics/doctor/views.ts'
import { Guest, SYSTEMD_ADDRESS } from './guest.ts'
import { IMAGE, NETWORK, SystemdNode, type TaskOptions } from './systemd-node.ts'

const PEERS = 40
const PROGRAM = '/usr/local/bin/stock-task'
const DIRECTORY = '/run/peers'
/** By the guest's clock. */
const PEERS_DEADLINE_SECONDS = 20
/** Ubuntu Server restarts services without asking, and so does Debian in this mode. */
const APT_INSTALL = 'DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a apt-get install -y --no-install-recommends'
const CONTAINER: TaskOptions = { image: IMAGE, mounts: [{ type: 'bind', source: PROGRAM, target: PROGRAM }] }

const guest = await Guest.boot('systemd', { memoryMebibytes: 2048, installsPackage: false })
t.teardown(() => guest.stop())
const node = new SystemdNode(guest)

const daemonPid = (): Promise<string> => guest.out('systemctl', 'show', '--value', '--property', 'MainPID', 'tapmesh')
const readSetting = (path: string): Promise<string> => guest.out('cat', `/proc/sys/${path}`)

/** The output of a task, or the reason why it was refused. */
function outputOf(script: string, options: TaskOptions = {}): Promise<string> {
  return node.run(script, options).then(({ output }) => output, (error: Error) => error.message)
}

/** Waits until each peer has heard from all others twice. @returns what has failed since the previous call */
function problemsOfPeers(): Promise<string> {
  return guest.sh(`cd ${DIRECTORY}; shopt -s nullglob
    for _ in 1 2; do
      rm -f heard/*; SECONDS=0
      until set -- heard/*; (( $# == ${PEERS} || SECONDS > ${PEERS_DEADLINE_SECONDS} )); do sleep 1; done
      (( $# == ${PEERS} )) || { echo "only $# peers hear all others"; break; }
    done
    sort problems | uniq -c; : >problems`)
}

async function runningPeers(): Promise<number> {
  const tasks = await node.get<TaskView[]>('tasks')
  return tasks.filter(({ name, state }) => name.startsWith('peer') && state === 'running').length
}

async function limitFindings(): Promise<string[]> {
  const { stdout } = await guest.run('tapmesh', 'doctor', '--json')
  const { checks } = JSON.parse(stdout) as Diagnosis
  return checks.find(({ name }) => name === 'host-limits')?.findings.map(({ text }) => text) ?? []
}

t.test('apt installs the package on a host with the default limits', async t => {
  const program = join(t.testdir(), 'stock-task')
  execFileSync('gcc', ['-O1', '-static', '-pthread', '-o', program, join(import.meta.dirname, 'stock-task.c')])
  await guest.copyIn(program, PROGRAM)
  t.equal(await readSetting('net/ipv4/neigh/default/gc_thresh3'), '1024')
  await guest.sh(`${APT_INSTALL} ${PACKAGE_DIRECTORY}/tapmesh.deb`)
  await guest.write('/etc/tapmesh/tapmesh.yaml', `underlay:\n  address: ${SYSTEMD_ADDRESS}\n`)
  await guest.sh(`systemctl enable --now tapmesh; mkdir -p ${DIRECTORY}/heard; touch ${DIRECTORY}/problems`)
  await node.post('cluster/init', {})
  await node.post('networks', { name: NETWORK, subnet: '10.50.0.0/24', attachable: true })
  await node.loadImage()
})

t.test('by default, a task has the capabilities that it had in 0.3.0', async t => {
  const script = 'busybox grep CapBnd /proc/self/status'
  t.equal(await outputOf(script, CONTAINER), 'CapBnd:\t00000000a00425fb')
  t.equal(await outputOf(script), 'CapBnd:\t00000080a12c35ff')
  t.equal(await outputOf(script, { user: 'nobody' }), 'CapBnd:\t00000080a1ac35ff')
  t.equal(await outputOf(`${PROGRAM} clock`), 'Operation not permitted')
  t.equal(await outputOf(`${PROGRAM} lock`, CONTAINER), 'Cannot allocate memory')
})

t.test('a health check has no process limit of its user, and not the OOM protection of the daemon', async t => {
  const check = 'echo $(ulimit -p; cat /proc/self/oom_score_adj) >/run/checked'
  const health = { command: ['sh', '-c', check], intervalMs: 1000 }
  t.equal(await outputOf('until grep -s . /run/checked; do sleep 0.3; done', { health }), 'unlimited 0')
})

t.test(`${PEERS} tasks all talk to each other`, async t => {
  for (let index = 0; index < PEERS; index += 1) {
    await node.start(`exec ${PROGRAM} peer ${index} ${PEERS}`,
      { name: `peer${index}`, workdir: DIRECTORY, networks: [{ network: NETWORK, address: `10.50.0.${100 + index}` }] })
  }
  await guest.sh(`cd ${DIRECTORY}; until set -- heard/*; (( $# == ${PEERS} )); do sleep 1; done; touch go`)
  t.equal(await problemsOfPeers(), '')
  t.same(await limitFindings(), [])
})

t.test('a container gets the capabilities that it requests', async t => {
  t.equal(await outputOf(`${PROGRAM} lock`, { ...CONTAINER, capAdd: ['IPC_LOCK'] }), 'done')
  t.equal(await outputOf(`${PROGRAM} clock`, { ...CONTAINER, capAdd: ['SYS_TIME'] }), 'done')
})

t.test('with MKNOD, a container opens only the devices that it was given', async t => {
  const script = `exec 2>&1; cd /dev; busybox mknod a c 1 5; busybox mknod b c 10 200
    true <a && echo zero; true <b && echo tun`
  const options = { ...CONTAINER, capAdd: ['MKNOD'] }
  t.match(await outputOf(script, options), /^zero\n.*b: Operation not permitted$/)
  t.equal(await outputOf(script, { ...options, devices: ['/dev/net/tun'] }), 'zero\ntun')
})

t.test('a task that leaks threads reaches only its own limit', async t => {
  await node.start(`exec ${PROGRAM} leak`, { name: 'leaker', workdir: DIRECTORY })
  t.comment(`${await guest.sh(`cd ${DIRECTORY}; until [ -s leaked ]; do sleep 1; done; cat leaked`)} threads`)
  t.equal(await problemsOfPeers(), '')
  t.equal(await outputOf('echo started'), 'started')
  t.match(await limitFindings(), [/task leaker/])
})

t.test('after an update of the C library, needrestart restarts the daemon and no task', async t => {
  // The agent runs this command.
  await guest.write('/etc/needrestart/conf.d/guest.conf', '$nrconf{override_rc}{qr(^guest-agent)} = 0;\n')
  await guest.sh('echo 4000000 >/proc/sys/net/ipv6/neigh/default/gc_thresh3')
  // The manual of 0.3.0 suggests this drop-in, which must not remove the other capabilities.
  await guest.write('/etc/systemd/system/tapmesh.service.d/override.conf',
    '[Service]\nCapabilityBoundingSet=CAP_MKNOD\n')
  await guest.out('systemctl', 'daemon-reload')
  const before = await daemonPid()
  const output = await guest.sh(`${APT_INSTALL} --reinstall /var/cache/libc6.deb 2>&1 | tr -d '\\r'`)
  t.match(output, /being deferred:[^]*tapmesh-tasks\.service/)
  t.not(await daemonPid(), before)
  t.equal(await runningPeers(), PEERS)
  t.equal(await problemsOfPeers(), '')
  t.equal(await readSetting('net/ipv6/neigh/default/gc_thresh3'), '4000000', 'the new daemon lowers no setting')
})

t.test('doctor reports a neighbor table that is nearly full', async t => {
  await guest.sh(`echo ${PEERS * PEERS + 100} >/proc/sys/net/ipv4/neigh/default/gc_thresh3`)
  t.match((await limitFindings()).join('\n'), /IPv4 neighbor table/)
})
