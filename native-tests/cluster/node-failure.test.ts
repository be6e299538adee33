// A node that dies without a word, and comes back: what it had is hidden, and then there again.
import { DEATH_DEADLINE_MS, nodesOf, peersOf, rowsOf, stateOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { pingEach, untilReached } from '../harness/traffic.ts'
import { untilSame } from '../harness/until-same.ts'
import { until } from '../harness/wait.ts'
import { pingDuringRejoin } from './rejoin.ts'

const lab = useLab({
  nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 2 }, needs: { tools: ['ping'] },
})

const endpointRows = async () => (await rowsOf(lab, 'node1', 'endpoint')).filter(row => !row.deleted)
const networksOf = async (node: string) =>
  (await lab.status(node)).networks.map(({ id, name, vni, subnet }) => ({ id, name, vni, subnet }))

lab.test('a network with a task on each node', async () => {
  await lab.createNetwork('mynet', ['node1'])
  await untilEqual(lab)
  for (const [n, node] of lab.nodes.entries()) {
    await lab.bareTask(node, `t${n + 1}`, `mynet,ip=10.0.1.1${n + 1}`)
  }
  await untilEqual(lab)
  await untilReached(lab, 'node1/t1', '10.0.1.13')
})

lab.test('kill -9 of a node: it is doubted, then dead, and its endpoints are hidden', async t => {
  await lab.daemon('node3', 'kill')
  await until('node1 doubts node3', async () => (await peersOf(lab, 'node1'))
    .some(peer => peer.name === 'node3' && (peer.doubtful || peer.state !== 'alive')))
  for (const node of ['node1', 'node2']) {
    await until(`node3 is dead for ${node}`, async () => await stateOf(lab, node, 'node3') === 'dead',
      DEATH_DEADLINE_MS)
  }
  await untilSame(t, 'only its endpoint is hidden', async () =>
    (await endpointRows()).filter(row => row.hidden).map(row => row.node), ['node3'])
  t.same((await nodesOf(lab, 'node1')).find(node => node.name === 'node3')?.status, 'Down')
  t.equal((await pingEach(lab, 'node1/t1', '10.0.1.12', 3)).received, 3, 'the others go on')
})

lab.test('it is back after its start, and nothing of it is stale', async t => {
  await lab.daemon('node3', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  await untilSame(t, 'three endpoints, none of them hidden', async () =>
    (await endpointRows()).map(row => row.hidden), [false, false, false])
  await untilReached(lab, 'node1/t1', '10.0.1.13')
})

lab.test('traffic flows all the while a node rejoins', async t => {
  const { lost } = await pingDuringRejoin(lab, 'node1/t1', '10.0.1.12', 'node3')
  t.same(lost, [], 'not one ping between the others was lost')
})

lab.test('all lose power at once: the same networks, keys and addresses', async t => {
  const before = await Promise.all(lab.nodes.map(networksOf))
  const ids = (await nodesOf(lab, 'node1')).map(node => node.id).sort()
  await Promise.all(lab.nodes.map(node => lab.daemon(node, 'kill')))
  for (const node of lab.nodes) await lab.daemon(node, 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  for (const [n, node] of lab.nodes.entries()) {
    await untilSame(t, `${node} has its networks`, () => networksOf(node), before[n]!)
    await untilSame(t, `the task of ${node} has its address`, async () =>
      (await lab.task(node, `t${n + 1}`)).endpoints[0]?.address, `10.0.1.1${n + 1}`)
  }
  t.same((await nodesOf(lab, 'node2')).map(node => node.id).sort(), ids)
  await untilReached(lab, 'node1/t1', '10.0.1.13')
})

lab.test('a node that leaves is not waited for', async t => {
  await lab.client('node3').removeTask('t3', true)
  await lab.client('node3').leaveCluster()
  await untilSame(t, 'it has left, and was not declared dead', () => stateOf(lab, 'node1', 'node3'), 'left')
  await untilSame(t, 'its endpoint is gone', async () => (await endpointRows()).length, 2)
})
