// DNS latency on a node that starts and removes tasks, while its disk is slow and fast in turns.
import { setTimeout as pause } from 'node:timers/promises'
import { Lab } from '../../native-tests/harness/lab.ts'
import { queryDns, slowDown, withSlowSyncs } from '../../native-tests/harness/slow-disk.ts'
import { quantile } from '../common/statistics.ts'
import { takeTurns } from '../common/turns.ts'
import type { Figures, Measurement } from './measurement.ts'
import { asPackaged } from './start.ts'

const SYNC_MS = 8000
/** Enough for the work on the slow disk, so that both disks get the same work in the same time. */
const TURN_MS = 5 * SYNC_MS
const TURNS = 3
const QUERY_INTERVAL_MS = 10

async function startAndRemove(lab: Lab): Promise<void> {
  await lab.runTask('node1', 'brief', 'app', 'sleep', '9999')
  await lab.client('node1').removeTask('brief', true)
}

async function measure(lab: Lab, turns: number): Promise<Figures> {
  await lab.client('node1').createNetwork({ name: 'app', attachable: true })
  await lab.bareTask('node1', 'resolver', 'app')
  await startAndRemove(lab) // warm-up
  const samples = await takeTurns([false, true], turns, async isSlow => {
    const endQueries = await queryDns(lab, 'node1/resolver', 'resolver', QUERY_INTERVAL_MS)
    const restore = isSlow ? slowDown(lab, 'node1') : null
    await Promise.all([startAndRemove(lab), pause(TURN_MS)])
    restore?.()
    return endQueries()
  })
  const [fast = [], slow = []] = samples.map(times => times.flat())
  return { fastP99Ms: quantile(fast, 0.99), slowP99Ms: quantile(slow, 0.99), fastLongestMs: Math.max(...fast),
    slowLongestMs: Math.max(...slow) }
}

export const slowDiskDns: Measurement = {
  name: 'slow-disk-dns',
  about: `DNS latency while a packaged node starts and removes a task, with syncs of ${SYNC_MS} ms and fast ones`,
  async run(tree, scaled) {
    const lab = new Lab({ nodes: 1, peers: 'cluster', timers: false, tree: await asPackaged(tree) })
    return withSlowSyncs(SYNC_MS, () => lab.up().then(() => measure(lab, scaled(TURNS))).finally(() => lab.down()))
  },
  targets: own => [{ what: 'DNS p99, slow against fast disk', value: own.slowP99Ms! / own.fastP99Ms!, max: 2 }],
}
