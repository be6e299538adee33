// A slow disk delays the changes on its node, but not DNS, gossip or connections. Failure detection is as in production.
import { statSync } from 'node:fs'
import t, { type Test } from 'tap'
import { Lab } from '../harness/lab.ts'
import { untilConverged, untilLed } from '../harness/services.ts'
import { queryDns, slowDown, withSlowSyncs } from '../harness/slow-disk.ts'
import { until } from '../harness/wait.ts'

const SYNC_MS = 8000
const SLOW_DEADLINE_MS = 30 * SYNC_MS
const SLEEP = ['sleep', '9999']
const ON_NODE2 = { networks: [{ network: 'app' }], constraints: ['node.hostname==node2'] }
const SERVER = `
import socket
server = socket.create_server(('', 7))
client = server.accept()[0]
while data := client.recv(1): client.send(data)`
const CLIENT = `
import select, socket, sys
server = socket.create_connection((sys.argv[1], 7))
while not select.select([sys.stdin], [], [], 0.2)[0]:
    server.send(b'x')
    assert server.recv(1)
    print(flush=True)`

function inLab(name: string, syncMs: number, body: (t: Test, lab: Lab) => Promise<void>, nodes = 2): void {
  const lab = new Lab({ nodes, peers: 'cluster', timers: false, needs: { tools: ['cc', 'python3'] } })
  void t.test(name, { skip: lab.lacks },
    child => withSlowSyncs(syncMs, () => lab.up().then(() => body(child, lab)).finally(() => lab.down())))
}

inLab('tasks start and are removed on a node whose syncs take eight seconds', SYNC_MS, async (t, lab) => {
  const [node1, node2] = [lab.client('node1'), lab.client('node2')]
  await node1.createNetwork({ name: 'app', attachable: true, subnet: '10.7.0.0/24' })
  await node1.createService({ name: 'echo', command: ['python3', '-c', SERVER], ...ON_NODE2,
    ports: [{ published: 7, target: 7 }] })
  await untilLed(lab, 'echo', 1)
  for (const node of lab.nodes) await lab.bareTask(node, `on-${node}`, 'app')
  const vip = (await node1.service('echo')).vips.find(({ address }) => address.startsWith('10.7.'))!.address
  const connection = lab.start('node1/on-node1', 'python3', '-c', CLIENT, vip.split('/')[0]!)
  await until('the connection to the VIP', () => connection.stdout + connection.stderr !== '')
  t.equal(connection.stderr, '')
  const endQueries = await queryDns(lab, 'node2/on-node2', 'echo', 100)

  const restore = slowDown(lab, 'node2')
  await lab.runTask('node2', 'single', 'app', ...SLEEP)
  const beganMs = performance.now()
  await node2.removeTask('single', true)
  t.ok(performance.now() - beganMs >= SYNC_MS, 'a removal is acknowledged after its sync')
  await node1.createService({ name: 'other', replicas: 2, command: SLEEP, ...ON_NODE2 })
  await untilConverged(lab, 'other', 2, SLOW_DEADLINE_MS)
  await node1.removeService('other')
  await until('its tasks are removed', async () => !(await node2.tasks()).some(({ name }) => name.startsWith('other.')),
    SLOW_DEADLINE_MS)
  t.same(restore(), [], 'the main thread has synced nothing')

  const longestMs = Math.round(Math.max(...await endQueries()))
  t.ok(longestMs < SYNC_MS / 2, `no DNS query has waited for a sync: the slowest took ${longestMs} ms`)
  connection.write('\n')
  t.same([await connection.exited(), connection.stderr], [0, ''], 'the connection has lasted')
  for (const node of lab.nodes) t.notMatch(await lab.log(node), '"change":"failed"', `${node} has marked no node Down`)
})

inLab('a manager with a slow disk uses new gossip keys only after it has announced them', SYNC_MS, async (t, lab) => {
  const [node1, node2] = [lab.client('node1'), lab.client('node2')]
  for (const node of ['node3', 'node2']) await node1.updateNode(node, { role: 'worker' })
  const before = (await node2.cluster())!.keys!.generation
  slowDown(lab, 'node1')
  await node1.removeNode('node3', true)
  await until('node2 has the new keys', async () => (await node2.cluster())!.keys!.generation > before,
    SLOW_DEADLINE_MS)
  const failures = (await lab.log('node2')).split('\n').filter(line => line.includes('"change":"failed"'))
  t.same(failures.filter(line => line.includes('"member":"node1"')), [])
}, 3)

inLab('checkpoints, volumes, secrets, keys and memberships need no sync on the main thread', 0, async (t, lab) => {
  const restores = lab.nodes.map(node => slowDown(lab, node))
  const [node1, node2] = [lab.client('node1'), lab.client('node2')]
  for (const file of ['state.db', 'cluster.db']) {
    const logBytes = (): number => statSync(lab.path('node1', `/var/lib/tapmesh/${file}-wal`)).size
    for (let before = 0; logBytes() >= before;) {
      before = logBytes()
      await node1.createNetwork({ name: 'brief' })
      await node1.removeNetwork('brief')
    }
  }
  await node1.createSecret({ name: 'key', data: 'eA==' })
  await node1.createNetwork({ name: 'app', encrypted: true })
  await node1.createService({ name: 'db', command: SLEEP, ...ON_NODE2, mounts: [{ source: 'data', target: '/mnt' }] })
  await untilConverged(lab, 'db', 1)
  await node1.updateNode('node2', { role: 'worker' })
  await lab.tapmesh('node2', 'leave', '--force')
  await node2.removeVolume('data')
  await node2.joinCluster({ token: (await node1.joinToken('manager')).token, seeds: ['192.168.56.11'] })
  t.same(restores.flatMap(restore => restore()), [])
})
