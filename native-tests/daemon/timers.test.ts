// The settings `timers.reconcileSeconds` and `timers.failureDetectionMultiplier` in running daemons.
// cluster/keys.gate.test.ts covers `timers.keyRotationGapSeconds`.
//
// A shorter interval can only be shown by measuring the machine. These tests lengthen the timers instead, and show
// that nothing has happened when the default interval is over.
import { existsSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { rowsOf, stateOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { until } from '../harness/wait.ts'

/** By default a daemon reconciles every 10 s, a silent node is dead within 8 s, and a start waits 10 s for it. */
const BEYOND_DEFAULTS_MS = 12_000
const ROUTE = '10.99.0.0/24'
const failureDetectionMultiplier = 60

const lab = useLab({
  nodes: 2, peers: 'cluster', timers: { failureDetectionMultiplier, reconcileSeconds: 3600 }, needs: { tools: ['ip'] },
})
/** The same hosts, with daemons that reconcile often. */
const frequent = new Lab({ nodes: 2, timers: { failureDetectionMultiplier, reconcileSeconds: 0.5 } })

const hasNamespaceName = (node: string): boolean => existsSync(lab.path(node, `/run/netns/tm-on-${node}`))
const nodesWithRoute = async (): Promise<string[]> => (await rowsOf(lab, 'node1', 'subnets'))
  .filter(({ value }) => JSON.stringify(value).includes(ROUTE)).map(({ node }) => node)

lab.test('timers.reconcileSeconds decides when a daemon notices changes to its host', async t => {
  await frequent.daemon('node2', 'restart')
  await untilWhole(lab)
  await lab.createNetwork('mynet', ['node1'])
  await untilEqual(lab)
  for (const node of lab.nodes) await lab.bareTask(node, `on-${node}`, 'mynet')
  for (const node of lab.nodes) await lab.shWithDaemonPaused(node, `ip route add blackhole ${ROUTE}; ip netns delete tm-on-${node}`)
  const defaultIsOver = pause(BEYOND_DEFAULTS_MS)
  await until('node2 has restored the name', () => hasNamespaceName('node2'))
  await until('node2 has published the route', async () => (await nodesWithRoute()).includes('node2'))
  await defaultIsOver
  t.notOk(hasNamespaceName('node1'), 'node1 has not restored the name')
  t.same(await nodesWithRoute(), ['node2'], 'node1 has not published the route')
})

lab.test('timers.failureDetectionMultiplier delays the death of a silent node', async t => {
  await lab.daemon('node2', 'kill')
  await pause(BEYOND_DEFAULTS_MS)
  // It is alive for a minute, and then suspect for four more.
  t.match(await stateOf(lab, 'node1', 'node2'), /^(alive|suspect)$/)
})

lab.test('timers.failureDetectionMultiplier lengthens the time for which a starting daemon waits for a silent node', async t => {
  await lab.daemon('node1', 'crash-restart')
  await pause(BEYOND_DEFAULTS_MS)
  t.has((await rowsOf(lab, 'node1', 'node')).find(({ node }) => node === 'node2'), { hidden: false })
})
