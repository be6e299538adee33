// How quickly a real cluster with production timers forms, spreads changes and lets a node rejoin.
import { untilAddressesDiffer, watchNewEndpoints } from '../../native-tests/cluster/endpoint-changes.ts'
import { pingDuringRejoin } from '../../native-tests/cluster/rejoin.ts'
import { stateOf, tokenOf, untilEqual, untilWhole } from '../../native-tests/harness/cluster.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { untilReached } from '../../native-tests/harness/traffic.ts'
import { until } from '../../native-tests/harness/wait.ts'
import { median } from '../common/statistics.ts'
import { checkBound, durationMs } from './bound.ts'

const ROUNDS = 3
const CHANGES = 20

const lab = useLab({ nodes: 3, peers: 'none', timers: false, needs: { tools: ['ping'] } })

lab.test('two nodes join', async t => {
  await lab.client('node1').initCluster({})
  const tokens = { node2: await tokenOf(lab, 'node1', 'manager'), node3: await tokenOf(lab, 'node1', 'worker') }
  const tookMs = await durationMs(async () => {
    await Promise.all(Object.entries(tokens).map(([node, token]) =>
      lab.tapmesh(node, 'join', '--token', token, '192.168.56.11')))
    await untilWhole(lab)
  })
  checkBound(t, 'two join commands, until all nodes see each other', tookMs, { max: 2000, unit: 'ms' })
})

lab.test('all nodes start a task at once', async t => {
  await lab.createNetwork('quick', ['node1'])
  await untilEqual(lab)
  const tookMs: number[] = []
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(lab.nodes.map(node => lab.bareTask(node, `r${round}-${node}`, 'quick')))
    tookMs.push(await durationMs(() => untilAddressesDiffer(lab, (round + 1) * lab.nodes.length)))
  }
  checkBound(t, 'until all addresses differ, slowest round', Math.max(...tookMs), { max: 5000, unit: 'ms' })
})

lab.test('a change reaches the other nodes', async t => {
  const delaysMs = await watchNewEndpoints(lab, 'quick', CHANGES)
  // The timestamps are whole milliseconds, so this is "under 20".
  checkBound(t, 'from the write of an endpoint to another node, median', median(delaysMs), { max: 19, unit: 'ms' })
})

lab.test('a node rejoins', async t => {
  const { address } = (await lab.task('node2', 'r0-node2')).endpoints[0]!
  await untilReached(lab, 'node1/r0-node1', address)
  const { lost, slowestMs } = await pingDuringRejoin(lab, 'node1/r0-node1', address, 'node3')
  t.same(lost, [])
  checkBound(t, 'slowest ping between the other nodes', slowestMs, { max: 100, unit: 'ms' })
})

lab.test('a node dies and returns', async t => {
  const deadMs = await durationMs(async () => {
    await lab.daemon('node3', 'kill')
    for (const node of ['node1', 'node2']) {
      await until(`node3 is dead for ${node}`, async () => await stateOf(lab, node, 'node3') === 'dead')
    }
  })
  checkBound(t, 'from kill -9 until the node is dead everywhere', deadMs, { max: 8000, unit: 'ms' })
  await lab.daemon('node3', 'start')
  checkBound(t, 'from its first API response until all see it', await durationMs(() => untilWhole(lab)),
    { max: 5000, unit: 'ms' })
})
