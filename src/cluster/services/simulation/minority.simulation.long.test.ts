// What each side of a partition starts, with the real failure detection.
import test from 'ava'
import { decide } from '../placement/decide.ts'
import { type ClusterOptions, RecordedCluster } from './recorded-cluster.test-kit.ts'
import type { ServiceHost } from './service-host.test-kit.ts'

/** Enough to detect a failure, and for every node to have its turn at a vacant slot. */
const SETTLE_MS = 30_000

/** Each node runs one task of `web`. */
function clusterOf(nodes: number, options: Partial<ClusterOptions> = {}): RecordedCluster {
  const cluster = new RecordedCluster({ seed: 1, nodes, isChecked: nodes <= 5, ...options })
  cluster.deploy(cluster.hosts[0]!, 'web', nodes)
  cluster.until(() => cluster.running('web').length === nodes)
  cluster.world.runFor(2000)
  return cluster
}

const idsOf = (cluster: RecordedCluster, hosts: readonly ServiceHost[], service = 'web'): string[] =>
  cluster.running(service, hosts).map(({ id }) => id)
const slotsOf = (cluster: RecordedCluster, hosts: readonly ServiceHost[], service = 'web'): string[] =>
  cluster.running(service, hosts).map(({ slot }) => slot).sort()
const failAll = (host: ServiceHost): void => host.local.forEach(task => host.end(task, 1))

type Cut = (cluster: RecordedCluster, minority: ServiceHost[], rest: ServiceHost[]) => void
const CUTS: Record<string, Cut> = {
  'is cut off': (cluster, minority) => cluster.split(minority),
  'cannot send': (cluster, minority, rest) => cluster.cut(minority, rest),
  'cannot receive': (cluster, minority, rest) => cluster.cut(rest, minority),
}

for (const [name, cut] of Object.entries(CUTS)) {
  for (const [nodes, part] of [[3, 1], [5, 2]] as const) {
    test(`a minority of ${part} of ${nodes} that ${name} keeps and restarts only its own tasks`, t => {
      const cluster = clusterOf(nodes)
      const [minority, rest] = [cluster.hosts.slice(-part), cluster.hosts.slice(0, -part)]
      const [ids, slots] = [idsOf(cluster, minority), slotsOf(cluster, minority)]
      cut(cluster, minority, rest)
      cluster.world.runFor(SETTLE_MS)
      t.deepEqual(idsOf(cluster, minority), ids)
      t.is(slotsOf(cluster, rest).length, nodes)
      // Failures that would otherwise move a slot to another node.
      for (let n = 0; n < 7; n += 1) {
        minority.forEach(failAll)
        cluster.world.runFor(1000)
        t.deepEqual(slotsOf(cluster, minority), slots)
      }
      const replacements = idsOf(cluster, rest)
      cluster.heal()
      cluster.world.runFor(SETTLE_MS)
      t.deepEqual(idsOf(cluster, cluster.hosts), replacements)
    })
  }
}

test('a waiting slot reports why, and what to do', t => {
  const cluster = clusterOf(3)
  const [first] = cluster.hosts as [ServiceHost]
  cluster.split([first])
  cluster.world.runFor(SETTLE_MS)
  const reason = 'only 1 of 3 nodes is reachable, so the slot may be running elsewhere; reconnect node1, node2, '
    + 'or remove nodes that are gone for good with `tapmesh node rm`'
  t.deepEqual(decide(first.facts).get('web')!.map(plan => plan.reason).sort(), ['', reason, reason])
  cluster.removeNode(first, cluster.hosts[2]!)
  cluster.world.runFor(SETTLE_MS)
  t.deepEqual(slotsOf(cluster, [first]), ['1', '2', '3'], 'of two nodes, the survivor takes over')
})

test('with continue, each side runs everything', t => {
  const cluster = clusterOf(3, { onPartition: 'continue' })
  cluster.split(cluster.hosts.slice(2))
  cluster.world.runFor(SETTLE_MS)
  t.is(cluster.running('web').length, 6)
})

test('neither half of an even split takes over', t => {
  const cluster = clusterOf(4)
  const ids = idsOf(cluster, cluster.hosts)
  cluster.split(cluster.hosts.slice(2))
  cluster.world.runFor(SETTLE_MS)
  t.deepEqual(idsOf(cluster, cluster.hosts), ids)
})

test('a node that hears only one of four others leaves its new slots to them', t => {
  const cluster = clusterOf(5)
  const leaf = cluster.hosts.slice(4)
  cluster.split(leaf, cluster.hosts.slice(1, 4))
  cluster.world.runFor(2000)
  cluster.deploy(cluster.hosts[0]!, 'new', 5)
  cluster.world.runFor(SETTLE_MS)
  t.deepEqual([cluster.running('new').length, cluster.running('new', leaf).length], [5, 0])
})

for (const [what, task] of [['service', {}], ['job', { job: { startedAt: 0 } }]] as const) {
  test(`a node that is cut off as it learns of a ${what} does not start it`, t => {
    const cluster = clusterOf(3)
    const last = cluster.hosts[2]!
    cluster.deploy(cluster.hosts[0]!, 'new', 3, task)
    while (!last.facts.rows.has('new')) cluster.world.runFor(1)
    cluster.split([last])
    cluster.world.runFor(SETTLE_MS)
    t.deepEqual([cluster.running('new').length, cluster.running('new', [last]).length], [3, 0])
  })
}

test('a node that is paused after its claim does not start the task when it resumes alone', t => {
  const cluster = clusterOf(3)
  const last = cluster.hosts[2]!
  cluster.deploy(cluster.hosts[0]!, 'new', 3)
  while (!last.facts.tasks.some(({ node, service }) => service === 'new' && node === last.node.id))
    cluster.world.runFor(1)
  cluster.world.runFor(90) // it has heard a majority since its claim, and waits for competing claims
  cluster.pause(last)
  cluster.world.runFor(SETTLE_MS)
  cluster.split([last])
  cluster.resume(last)
  cluster.world.runFor(SETTLE_MS)
  t.deepEqual(cluster.runs.filter(({ node, slot }) => node === 'node2' && slot.startsWith('new')), [])
})

test('a node that boots while it is cut off starts its own and global tasks', t => {
  const cluster = clusterOf(3)
  const last = cluster.hosts[2]!
  const slots = slotsOf(cluster, [last])
  cluster.split([last])
  cluster.deploy(last, 'agent', null)
  cluster.kill(last, true)
  cluster.boot(last)
  cluster.world.runFor(2 * SETTLE_MS)
  t.deepEqual([slotsOf(cluster, [last]), slotsOf(cluster, [last], 'agent')], [slots, [last.node.id]])
})

test('a minority updates its own task, but does not start a slot again that was scaled away', t => {
  const cluster = clusterOf(3)
  const host = cluster.hosts.find(one => slotsOf(cluster, [one])[0] === '1')!
  const [before] = idsOf(cluster, [host])
  cluster.deploy(host, 'web', 1)
  cluster.world.runFor(5000)
  cluster.split([host])
  cluster.deploy(host, 'web', 1, { force: 1 })
  cluster.world.runFor(SETTLE_MS)
  t.deepEqual(slotsOf(cluster, [host]), ['1'])
  t.not(idsOf(cluster, [host])[0], before)
  for (const replicas of [0, 1]) {
    cluster.deploy(host, 'web', replicas, { force: 1 })
    cluster.world.runFor(SETTLE_MS)
    t.deepEqual(slotsOf(cluster, [host]), [])
  }
})

test('the slots that waited are spread over a majority that forms again', t => {
  const cluster = clusterOf(3)
  const [first, second, third] = cluster.hosts as [ServiceHost, ServiceHost, ServiceHost]
  cluster.split([first])
  cluster.kill(third, true)
  cluster.world.runFor(SETTLE_MS)
  cluster.deploy(first, 'new', 6)
  cluster.world.runFor(SETTLE_MS)
  cluster.heal()
  cluster.world.runFor(SETTLE_MS)
  t.deepEqual([first, second].map(host => cluster.running('new', [host]).length), [3, 3])
})

for (const nodes of [3, 20]) {
  test(`${nodes} nodes start a new service without waiting for keepalives`, t => {
    const cluster = clusterOf(nodes)
    const fromMs = cluster.world.nowMs
    cluster.deploy(cluster.hosts[0]!, 'new', 3)
    t.true(cluster.until(() => cluster.running('new').length === 3))
    t.deepEqual(cluster.runs.filter(({ orderedMs }) => orderedMs > fromMs + 150), [])
  })

  test(`${nodes} nodes replace the task of the only manager as soon as with continue`, t => {
    const [strict, plain] = (['majority', 'continue'] as const).map(onPartition => {
      const cluster = clusterOf(nodes, { onPartition })
      const [manager, ...workers] = cluster.hosts as [ServiceHost, ...ServiceHost[]]
      for (const host of workers) host.setRole(false)
      cluster.kill(manager, true)
      // Failure detection takes a random time, so count from its end.
      cluster.until(() => workers.every(({ facts }) => facts.nodes.some(({ isAlive }) => !isAlive)))
      const fromMs = cluster.world.nowMs
      t.true(cluster.until(() => cluster.running('web').length === nodes))
      return cluster.runs.at(-1)!.orderedMs - fromMs
    })
    // Keepalives are 300 ms apart, and the two histories differ in their phase.
    t.true(strict! <= plain! + 300, `${strict} ms against ${plain} ms`)
  })
}
