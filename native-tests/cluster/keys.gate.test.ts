// The keys of the mesh: nobody reads what the nodes tell each other, and keys are changed without
// losing a node.
// job: cluster 3
import { ConflictError } from '../../src/api/client.ts'
import { QUICK_ROTATION, useClusterLab } from '../harness/cluster-lab.ts'
import { clusterOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { tcpdump } from '../harness/tcpdump.ts'
import { until } from '../harness/wait.ts'

const GAP_MS = QUICK_ROTATION.keyRotationGapSeconds * 1000
const CAPTURED_DATAGRAMS = 8

const lab = useClusterLab({ start: 'cluster', timers: QUICK_ROTATION, needs: { tools: ['tcpdump'] } })

const keysOf = async (node: string) => (await clusterOf(lab, node))!.keys!

lab.test('a key rotation is refused until timers.keyRotationGapSeconds have passed', async t => {
  // On a slow machine the gap may be over already. The rotation then succeeds, and starts the next gap.
  const refusal = await until('a rotation is refused', () =>
    lab.client('node1').rotateKeys().then(() => null, (error: unknown) => error))
  t.type(refusal, ConflictError)
  const waitMs = Number((refusal as ConflictError).facts['waitMs'])
  t.ok(waitMs > 0 && waitMs <= GAP_MS, `the remaining ${waitMs} ms are within the configured gap`)
})

lab.test('gossip is sealed, and a key rotation loses no node', async t => {
  const before = await keysOf('node1')
  await until('the gap is over', () => Date.now() > Date.parse(before.rotatedAt) + GAP_MS)
  await lab.tapmesh('node1', 'cluster', 'rotate-keys')
  for (const node of lab.nodes) {
    await until(`${node} has the new keys`, async () => (await keysOf(node)).generation === before.generation + 1)
  }
  const capture = await tcpdump(lab, 'node2', 'eth1', 'udp port 7946')
  // Failure detection is slow here, so only new rows prove that each node can still read the others.
  for (const node of lab.nodes) {
    await lab.createNetwork(`from-${node}`, [node])
    await untilEqual(lab)
  }
  await untilWhole(lab)
  await capture.atLeast(CAPTURED_DATAGRAMS)
  await capture.stop()
  t.notMatch(capture.file().toString('latin1'), /node1|node3|Incarnation/, 'no word of it can be read')
})
