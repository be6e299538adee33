import test from 'ava'
import { tunnels } from './tunnels.ts'

const NODES = [
  { name: 'node1', address: '203.0.113.11', port: 4789, meshPort: 7946 },
  { name: 'node2', address: '10.0.0.12', meshAddress: '203.0.113.12', port: 4789, meshPort: 7946 },
]

/** @param steadySinceMs when the last pause of the other node ended */
const run = (steadySinceMs = -Infinity) => tunnels.run({
  clock: { nowMs: () => 60_000 },
  config: { node: { name: 'node1' } },
  state: { link: { records: { nodes: new Map(NODES.entries()) }, contact: id => id === 1 ? { steadySinceMs } : null } },
  cluster: { lookAtTunnels() {},
    tunnelFaults: () => [NODES, NODES.toReversed()].map(([from, to]) => ({ from, to, source: null })) },
})

test('probes that were lost while a daemon paused are no evidence of a blocked port', async t => {
  t.deepEqual(await run(58_000), [])
  t.is((await run(30_000)).length, 2)
})

test('a closed tunnel to a separate data path address names the option', async t => {
  const [toSeparate, toShared] = await run()
  t.regex(toSeparate.mend, /^node1 probably has no route to 10\.0\.0\.12, the --data-path-addr of node2: .*allow UDP/)
  t.is(toShared.mend, 'allow UDP port 4789 from node2 on node1')
})
