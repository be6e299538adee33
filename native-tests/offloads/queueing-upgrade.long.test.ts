// Queueing across upgrades, beside a node of release 0.3.0 (node3), and behind NAT (node2).
import { peersOf } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { lacking } from '../harness/needs.ts'
import { PREVIOUS_RELEASE, RELEASE_0_3_0, useRelease } from '../harness/release.ts'
import { until } from '../harness/wait.ts'
import { BACKLOG_BYTES_MAX, checkQueueing, pathOf, setUp, startStream, TOOLS, transfer } from './queueing-lab.ts'

/** On the lab's link, this gives a queue target of about 190 kB. */
const ROUND_TRIP_MS_MAX = 80

const needs = { tools: [...TOOLS, 'git', 'tar', 'nft'], commit: PREVIOUS_RELEASE }
const options = { nodes: 3, peers: 'cluster', nat: '2', timers: { restartSeconds: 600 }, needs } as const
const canRun = lacking(needs) === false
const previous = new Lab({ ...options, tree: useRelease(canRun, 1, PREVIOUS_RELEASE) })
const current = new Lab(options)
const lab = useLab({ ...options, tree: useRelease(canRun, 1, RELEASE_0_3_0) })

lab.test('streams survive an upgrade, a downgrade and another upgrade of both ends', async t => {
  const nodes = ['node1', 'node2']
  for (const node of nodes) await previous.daemon(node, 'planned-restart')
  await setUp(lab)
  const streams = [await startStream(lab, pathOf('plain', 1, 2)), await startStream(lab, pathOf('encrypted', 2, 1))]
  for (const release of [current, previous, current]) {
    for (const node of nodes) {
      const { length } = await lab.log(node)
      await release.daemon(node, 'planned-restart')
      await Promise.all(streams.map(stream => stream.carry(4)))
      t.match((await lab.log(node)).slice(length), '"from":"standby"', `${node} took over from its standby`)
    }
  }
  // A daemon that starts on a busy machine measures long round trips at first, and soon raises its queue target for them.
  for (const node of nodes) {
    await until(`${node} measures short round trips`,
      async () => (await peersOf(lab, node)).every(({ rttMs }) => rttMs !== null && rttMs < ROUND_TRIP_MS_MAX))
  }
  for (const stream of streams) {
    await until('the queue is short', async () => await stream.carry(4) < BACKLOG_BYTES_MAX)
  }
  for (const stream of streams) await stream.finish(t)
})

lab.test('from and to a node behind NAT', async t => {
  await checkQueueing(t, lab, pathOf('encrypted', 2, 1))
  await checkQueueing(t, lab, pathOf('plain', 1, 2))
})

lab.test('to and from a node of release 0.3.0', async t => {
  await checkQueueing(t, lab, pathOf('encrypted', 1, 3))
  await transfer(t, lab, pathOf('encrypted', 3, 1))
})
