// --init, --stop-signal, --cap-add, --cap-drop, --host, --dns, --dns-search, --sysctl, --group and --container-label,
// as a host process, a task with --rootfs and a task of an image observe them.
// job: containers 2
import { join } from 'node:path'
import type { TaskRun } from '../../src/api/client.ts'
import { untilEqual } from '../harness/cluster.ts'
import { loadImage, makeRootfs } from '../harness/images.ts'
import { useLab } from '../harness/lab.ts'
import { taskOutput, untilRunning } from '../harness/services.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'
import { OUTSIDE_ADDRESS, OUTSIDE_NAME } from '../networking/name-server.ts'

const lab = useLab({ nodes: 2, peers: 'cluster',
  needs: { tools: ['crun', 'dig', 'podman', 'tar', 'tini-static'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const ROOT = '/var/lib/options'
const IMAGE = 'localhost/options:1'
const NAME_SERVER = '10.0.1.53'
const KINDS = { process: {}, rootfs: { runtime: 'crun', rootfs: ROOT }, image: { image: IMAGE } } as const
const NAMES = Object.keys(KINDS)
const OPTIONS: Partial<TaskRun> = {
  init: true, stopSignal: 'USR1', capDrop: ['ALL'], capAdd: ['net_admin', 'KILL'], groups: ['adm', '4242'],
  hosts: ['db:192.0.2.5', 'six:2001:db8::5'], dns: [NAME_SERVER], dnsSearch: ['outside.example'],
  sysctls: { 'net.core.somaxconn': '77', 'net.ipv4.ip_unprivileged_port_start': '500' },
  containerLabels: { tier: 'back' },
}
const PROBE = "grep CapEff /proc/self/status; id -G | tr ' ' '\\n' | sort -n | xargs"
const PROBED = 'CapEff:\t0000000000001020\n0 4 4242'
/** Leaves an orphan, and prints the name of the process that adopts it. */
const ADOPTER = 'orphan=$(sleep 1000 >/dev/null & echo $!); cat /proc/$(cut -d" " -f4 /proc/$orphan/stat)/comm'

const client = () => lab.client(NODE)
const inside = (task: string, script: string) => lab.tapmesh(NODE, 'exec', task, 'sh', '-c', script)
const lookUp = async (task: string, ...words: string[]) => (await lab.out(`${NODE}/${task}`,
  'dig', '@127.0.0.11', '+short', '+timeout=30', ...words)).trim()

/** What a script prints as a task with these options. */
async function output(options: Partial<TaskRun>, script: string): Promise<string> {
  await lab.bareTask(NODE, 'once', 'mynet', { ...options, command: ['sh', '-c', script] })
  await client().waitTask('once')
  const text = await taskOutput(lab, NODE, 'once')
  await client().removeTask('once')
  return text
}

lab.test('a name server in the network, and a task of each kind with all options', async () => {
  await lab.createNetwork('mynet', [NODE], { subnet: '10.0.1.0/24' })
  await makeRootfs(lab, NODE, ROOT)
  await lab.sh(NODE, `mkdir ${ROOT}/etc; echo adm:x:4: >${ROOT}/etc/group`)
  await loadImage(lab, NODE, IMAGE, ROOT, { StopSignal: 'SIGQUIT' })
  await lab.runTask(NODE, 'names', `mynet,ip=${NAME_SERVER}`, process.execPath,
    join(import.meta.dirname, '../networking/name-server.ts'), NAME_SERVER)
  for (const [name, kind] of Object.entries(KINDS)) {
    await lab.bareTask(NODE, name, 'mynet', { ...OPTIONS, ...kind, health: { command: ['sh', '-c', PROBE] },
      command: ['sh', '-c', `trap "exit 5" USR1; ${PROBE}; ${ADOPTER}; echo ready; sleep 1000 & wait`] })
  }
  for (const name of ['names', ...NAMES]) {
    await until(`${name} is ready`, async () => (await taskOutput(lab, NODE, name)).endsWith('ready'))
  }
})

lab.test('the command has the capabilities and groups, and its init adopts orphans', async t => {
  for (const name of NAMES) {
    const init = name === 'process' ? 'tini-static' : 'docker-init'
    t.equal(await taskOutput(lab, NODE, name), `${PROBED}\n${init}\nready`)
  }
})

lab.test('after a restart of the daemon, exec and health checks have the options too', async t => {
  await lab.daemon(NODE, 'restart')
  for (const name of NAMES) {
    const seen = await inside(name, `${PROBE}; cd /proc/sys/net; cat core/somaxconn ipv4/ip_unprivileged_port_start
      cat /etc/hosts /etc/resolv.conf`)
    t.ok(seen.startsWith(`${PROBED}\n77\n500\n`), seen)
    t.match(seen, /^192\.0\.2\.5\tdb\n2001:db8::5\tsix$/m)
    t.match(seen, /^nameserver 127\.0\.0\.11\nsearch outside\.example$/m)
    const health = await until(`${name} is healthy`, async () => {
      const now = (await lab.task(NODE, name)).health
      return now?.status === 'healthy' && now
    })
    t.equal(health.output.trim(), PROBED)
    t.match((await lab.task(NODE, name)).labels, { tier: 'back' })
  }
  t.notMatch(await lab.tapmesh(NODE, 'exec', '--privileged', 'process', 'sh', '-c', PROBE), '0000000000001020')
})

lab.test('names of the cluster are resolved as before, and others by the given server', async t => {
  for (const name of NAMES) {
    t.equal(await lookUp(name, 'names'), NAME_SERVER)
    t.equal(await lookUp(name, OUTSIDE_NAME), OUTSIDE_ADDRESS)
  }
  t.equal(await lookUp('process', '+tcp', 'other.example'), '')
  await until('it was asked over TCP', async () =>
    (await taskOutput(lab, NODE, 'names')).includes('other.example A tcp'))
  t.match(await client().dnsWhy({ name: OUTSIDE_NAME, task: 'image' }), { answers: [{ data: OUTSIDE_ADDRESS }] })
})

lab.test('the init forwards the stop signal', async t => {
  for (const name of NAMES) t.match(await client().stopTask(name, DEADLINE_MS), { exitCode: 5 }, name)
})

lab.test('capabilities change the default set, and a container has IPC parameters of its own', async t => {
  const bounding = async (options: Partial<TaskRun>) =>
    BigInt(`0x${await output(options, 'grep CapBnd /proc/self/status | cut -f2')}`)
  const [all, chown, netAdmin, sysNice, mknod] = [await bounding({ capAdd: ['ALL'] }), 1n, 1n << 12n, 1n << 23n, 1n << 27n]
  t.equal(await bounding({}), all & ~sysNice)
  t.equal(await bounding({ capDrop: ['CHOWN'], user: 'nobody' }), all & ~chown)
  t.equal(await bounding({ ...KINDS.rootfs, capAdd: ['NET_ADMIN'], capDrop: ['CHOWN'] }),
    0xa00425fbn & ~chown | netAdmin)
  t.equal(await bounding({ ...KINDS.image, capAdd: ['ALL'], capDrop: ['CHOWN'] }), all & ~chown & ~mknod)
  t.equal(await output({ ...KINDS.image, sysctls: { 'kernel.msgmax': '4321' } }, 'cat /proc/sys/kernel/msgmax'), '4321')
})

lab.test('with MKNOD, a container creates device files, but opens only the devices that it was given', async t => {
  const script = 'cd /dev; busybox mknod a c 1 5; busybox mknod b c 10 200; true <a && echo zero; true <b && echo tun'
  const options = { ...KINDS.image, capAdd: ['MKNOD'] }
  t.match(await output(options, `exec 2>&1; ${script}`), /^zero\n.*b: Operation not permitted$/)
  t.equal(await output({ ...options, devices: ['/dev/net/tun'] }, script), 'zero\ntun')
}, { cgroup2: true })

lab.test('what cannot apply is refused, and leaves no task', async t => {
  const before = (await client().tasks()).length
  const refuses = (options: Partial<TaskRun>, message: RegExp) =>
    t.rejects(lab.bareTask(NODE, 'refused', 'mynet', { command: ['true'], ...options }), message)
  await refuses({ sysctls: { 'kernel.msgmax': '1' } }, /shares the host's IPC namespace/)
  await refuses({ sysctls: { 'net.core.no_such': '1' } }, /net\.core\.no_such: a network namespace has no such/)
  await refuses({ sysctls: { 'net.core.somaxconn': 'many' } }, /rejects the value "many"/)
  await refuses({ sysctls: { 'net.ipv6.conf.eth0.accept_ra': '1' } }, /tapmesh manages it/)
  await refuses({ groups: ['no-such'] }, /unable to find group "no-such"/)
  await refuses({ command: [], init: true }, /--init.* require a command/)
  await lab.sh(NODE, 'mount --bind /dev/null "$(command -v tini-static)"')
  await refuses({ init: true }, /tini-static is not installed.*apt install tini-static \|\| apt install tini`/)
  await lab.sh(NODE, 'umount "$(command -v tini-static)"')
  t.equal((await client().tasks()).length, before)
})

lab.test("a service's tasks get the options", async t => {
  await untilEqual(lab)
  await client().createService({ name: 'web', networks: [{ network: 'mynet' }], command: ['sleep', '1000'], ...OPTIONS,
    constraints: [`node.hostname==${NODE}`] })
  const [{ container } = {}] = await untilRunning(lab, NODE, 'web', 1)
  t.equal(await inside(container!, `${PROBE}; cat /proc/sys/net/core/somaxconn`), `${PROBED}\n77`)
  t.match((await lab.task(NODE, container!)).labels, { tier: 'back' })
  for (const name of NAMES) await client().removeTask(name)
  await client().removeImage(IMAGE)
})
