// Tasks on the host network: they see the node's network, and nothing that happens to them changes the node.
// job: containers 6
import { makeRootfs } from '../harness/images.ts'
import { awaitKernelState, type KernelState, kernelState } from '../harness/kernel-state.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, taskOutput, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', needs: { tools: ['crun', 'curl'], files: ['/bin/busybox'] } })
const NODE = 'node1'
const ROOT = '/var/lib/host-box'
const KINDS = { process: { readOnly: true }, rootfs: { runtime: 'crun', rootfs: ROOT }, terminal: { tty: true } } as const
const NAMES = Object.keys(KINDS)
const VIEW = 'readlink /proc/self/ns/net; hostname; ls /sys/class/net | cat; cat /etc/resolv.conf /etc/hosts'
// A new daemon replaces its tables in no fixed order.
const NETWORK = `ip -br link; ip -4 -br address; ip -4 route; ip rule
  nft list tables | sort | while read -r table; do nft -s list $table; done
  cd /proc/sys/net/ipv4; cat ip_unprivileged_port_start ping_group_range`

const client = () => lab.client(NODE)
const inside = (task: string, script: string) => lab.tapmesh(NODE, 'exec', task, 'sh', '-c', script)
const healthOf = async (name: string) => (await lab.task(NODE, name)).health?.status
const serve = (port: number) => ['/bin/busybox', 'httpd', '-f', '-p', String(port), '-h', ROOT]

let before: KernelState
let network: string

lab.test("each kind of task has the node's network and name files, also after the daemon was killed", async t => {
  await makeRootfs(lab, NODE, ROOT)
  // A process of the node with namespaces of its own, as other engines' containers on the host network have.
  await lab.sh(NODE, `echo served >${ROOT}/index.html
    setsid unshare --uts --mount ${serve(7001).join(' ')} </dev/null >/dev/null 2>&1 &
    until curl -so /dev/null 127.0.0.1:7001; do sleep 0.05; done`)
  before = await kernelState(lab, NODE)
  network = await until("the egress rules of the previous file's tasks are gone", async () => {
    const text = await lab.sh(NODE, NETWORK)
    return !text.includes('masquerade egress') && text
  })
  for (const [name, kind] of Object.entries(KINDS)) {
    await lab.bareTask(NODE, name, 'host', { ...kind, command: ['sh', '-c', 'setsid sleep 1000 & echo ready; wait'],
      health: { command: ['sh', '-c', 'busybox wget -qO- 127.0.0.1:7001'], intervalMs: 1000 } })
  }
  for (const name of NAMES) await until(`${name} is ready`, async () => await taskOutput(lab, NODE, name) === 'ready')
  await lab.daemon(NODE, 'kill')
  await lab.daemon(NODE, 'start')
  const expected = (await lab.sh(NODE, VIEW)).trim()
  for (const name of NAMES) {
    t.equal((await inside(name, VIEW)).trim(), expected, name)
    await until(`${name} is healthy`, async () => await healthOf(name) === 'healthy')
    t.match(await taskOutput(lab, NODE, name), /^ready/)
  }
  t.equal(await lab.sh(NODE, NETWORK), network)
  t.same((await kernelState(lab, NODE)).namespaces, before.namespaces)
})

lab.test("--dns and --host change only the task's files, and a port check counts only its own sockets", async t => {
  const check = (tcpPort: number) => ({ tcpPort, intervalMs: 100, retries: 1 })
  await lab.bareTask(NODE, 'own', 'host', { command: serve(7002), health: check(7002), dns: ['192.0.2.53'],
    hosts: ['db:192.0.2.5'] })
  await lab.bareTask(NODE, 'other', 'host', { command: ['sleep', '1000'], health: check(7001) })
  await until('the checks have run', async () =>
    await healthOf('own') === 'healthy' && await healthOf('other') === 'unhealthy')
  t.equal((await inside('own', 'grep ^nameserver /etc/resolv.conf; head -1 /etc/hosts')).trim(),
    'nameserver 192.0.2.53\n192.0.2.5\tdb')
  t.notMatch(await lab.sh(NODE, 'cat /etc/resolv.conf /etc/hosts'), '192.0.2.5')
})

lab.test('removal ends all their processes and none of the node, also of a task that was half made', async t => {
  await lab.bareTask(NODE, 'half', 'host', { command: ['sleep', '1000'] })
  await lab.daemon(NODE, 'kill')
  await lab.out(NODE, process.execPath, '-e', `new (require('node:sqlite').DatabaseSync)('/var/lib/tapmesh/state.db')
    .exec("UPDATE records SET json = json_set(json, '$.complete', json('false'), '$.pid', null) "
      + "WHERE json_extract(json, '$.name') = 'half'")`)
  await lab.daemon(NODE, 'start')
  await until('the half-made task is gone', async () => (await client().tasks()).every(({ name }) => name !== 'half'))
  for (const name of [...NAMES, 'own', 'other']) await client().removeTask(name, true)
  t.same(await awaitKernelState(lab, NODE, before), before)
  t.equal(await lab.sh(NODE, NETWORK), network)
})

lab.test('a service binds its declared port itself, one task on each node, and is updated in place', async t => {
  await client().createService({ name: 'web', replicas: 3, networks: [{ network: 'host' }],
    command: ['sh', '-c', `mkdir -p ${ROOT}; echo $V >${ROOT}/v; exec ${serve(7003).join(' ')}`], env: ['V=1'],
    ports: [{ mode: 'host', published: 7003, target: 7003 }], update: { monitorMs: 0 } })
  await untilRunning(lab, NODE, 'web', 2)
  const tasks = await liveTasksOf(lab, NODE, 'web')
  t.same(tasks.filter(({ state }) => state === 'running').map(({ node }) => node?.name).toSorted(),
    lab.nodes)
  t.match(await lab.tapmesh(NODE, 'service', 'ps', '--no-trunc', 'web'), 'host-mode port already in use on 2 nodes')
  const url = `${(await lab.status('node2')).underlay.address}:7003/v`
  t.equal((await lab.out(NODE, 'curl', '-s', url)).trim(), '1')
  await client().updateService('web', { replicas: 2, envAdd: ['V=2'] })
  await until('node2 serves the new version', async () => (await lab.run(NODE, 'curl', '-s', url)).stdout === '2\n')
  await client().removeService('web')
  t.same(await awaitKernelState(lab, NODE, before), before)
  t.equal(await lab.sh(NODE, NETWORK), network)
  await lab.sh(NODE, `kill $(ss -Hltnp 'sport = 7001' | grep -oP 'pid=\\K\\d+')`)
})
