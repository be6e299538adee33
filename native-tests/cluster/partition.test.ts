// A network that falls apart and heals: with --on-partition continue both sides go on, and are one again soon after.
// job: partitions 1
import { cut, DEATH_DEADLINE_MS, digestsOf, nodesOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { liveTasksOf, untilRunning } from '../harness/services.ts'
import { pingEach, untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { DEADLINE_MS, until } from '../harness/wait.ts'

const lab = useLab({
  nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 3 }, needs: { tools: ['ping'] },
})
/** Longer than memberlist gossips to its dead; PARTITION_SECONDS makes it shorter or longer. */
const SPLIT_MS = Number(process.env['PARTITION_SECONDS'] ?? 60) * 1000
/** Two tasks of a service on each node. */
const TASKS = 6
/** Tasks that run on the side of most nodes, by id. */
let ofMajority: string[] = []

lab.test('a network with a task on each node', async () => {
  await lab.tapmesh('node1', 'cluster', 'update', '--on-partition', 'continue')
  await lab.createNetwork('before', ['node1'])
  await untilEqual(lab)
  for (const [n, node] of lab.nodes.entries()) {
    await lab.bareTask(node, `t${n + 1}`, `before,ip=10.0.1.1${n + 1}`)
  }
  await untilReached(lab, 'node1/t1', '10.0.1.13')
})

lab.test('a service with two tasks on each node', async t => {
  await lab.client('node1').createService({ name: 'web', replicas: TASKS, command: ['sleep', '100000'] })
  const tasks = await untilRunning(lab, 'node1', 'web', TASKS)
  ofMajority = tasks.filter(task => task.node!.name !== 'node3').map(({ id }) => id).sort()
  t.equal(ofMajority.length, TASKS - 2)
  await untilEqual(lab)
})

lab.test('both sides of a split go on', async t => {
  await cut(lab, 'node3', true)
  const endMs = performance.now() + SPLIT_MS
  await until('node1 sees node3 dead', async () => (await nodesOf(lab, 'node1'))
    .some(node => node.name === 'node3' && node.status === 'Down'), DEATH_DEADLINE_MS)
  await until('node3 sees both others dead', async () => (await nodesOf(lab, 'node3'))
    .filter(node => node.status === 'Down').length === 2, DEATH_DEADLINE_MS)
  await lab.createNetwork('both', ['node1'])
  await lab.createNetwork('both', ['node3'])
  await lab.createNetwork('here', ['node1'])
  await lab.createNetwork('there', ['node3'])
  await lab.client('node3').removeNetwork('there')
  t.equal((await pingEach(lab, 'node1/t1', '10.0.1.12', 3)).received, 3)
  for (const node of ['node1', 'node3']) await untilRunning(lab, node, 'web', TASKS)
  await until('the split has lasted', () => performance.now() > endMs, SPLIT_MS + DEADLINE_MS)
})

lab.test('after the split all tables are equal', async t => {
  await cut(lab, 'node3', false)
  await untilWhole(lab)
  await untilEqual(lab)
  const digests = await digestsOf(lab, 'node1')
  t.ok(digests.some(({ table }) => table === 'network'))
})

lab.test('what both sides made alike is one, and nothing that was removed is back', async t => {
  for (const node of lab.nodes) {
    await untilSame(t, node, async () => (await lab.status(node)).networks.map(({ name }) => name).sort(),
      ['before', 'both', 'here'])
  }
  await untilSame(t, 'all nodes have the same "both"', async () => {
    const both = await Promise.all(lab.nodes.map(node => lab.client(node).network('both')))
    return new Set(both.map(({ id, subnet, vni }) => `${id} ${vni} ${subnet}`)).size
  }, 1)
  await untilReached(lab, 'node1/t1', '10.0.1.13')
})

lab.test('tasks that ran among most of the nodes run on, and the others have made room', async t => {
  for (const node of ['node1', 'node3']) {
    await untilSame(t, `${node} sees one task in each slot, and those of the majority among them`, async () => {
      const tasks = await liveTasksOf(lab, node, 'web')
      const kept = tasks.map(({ id }) => id).filter(id => ofMajority.includes(id)).sort()
      return { kept, slots: tasks.map(({ slot }) => slot).sort() }
    }, { kept: ofMajority, slots: ['1', '2', '3', '4', '5', '6'] })
  }
})
