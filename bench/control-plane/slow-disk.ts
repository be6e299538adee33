// Slow disks must make three managers slow, not unavailable, also when clients write through all of them.
import { setTimeout as pause } from 'node:timers/promises'
import { type Lab, SOCKET } from '../../native-tests/harness/lab.ts'
import { slowDown, withSlowSyncs } from '../../native-tests/harness/slow-disk.ts'
import { makeClient } from '../../src/api/client.ts'
import { median } from '../common/statistics.ts'
import { inCluster } from './majority.ts'
import type { Figures, Measurement } from './measurement.ts'

const SYNC_MS = 1000
const CLIENTS_PER_MANAGER = 3
const LOAD_MS = 30_000
const RETRY_MS = 100

type Write = Readonly<{ ms: number; error: string | null }>

/** Updates a label, one request at a time, with the timeout that the CLI has. */
async function writeUntil(lab: Lab, node: string, label: string, endMs: number): Promise<Write[]> {
  const client = makeClient({ socketPath: lab.path(node, SOCKET) })
  const writes: Write[] = []
  while (performance.now() < endMs) {
    const beganMs = performance.now()
    const error = await client.updateNode('node1', { labelsAdd: { [label]: String(writes.length) } })
      .then(() => null, String)
    writes.push({ ms: performance.now() - beganMs, error })
    if (error !== null) await pause(RETRY_MS)
  }
  return writes
}

async function measure(lab: Lab, loadMs: number): Promise<Figures> {
  const restores = lab.nodes.map(node => slowDown(lab, node))
  const beganMs = performance.now()
  const clients = lab.nodes.flatMap(node =>
    Array.from({ length: CLIENTS_PER_MANAGER }, (_, n) => writeUntil(lab, node, `${node}-${n}`, beganMs + loadMs))
  )
  const writes = (await Promise.all(clients)).flat()
  const seconds = (performance.now() - beganMs) / 1000
  for (const restore of restores) restore()
  for (const [error, same] of Map.groupBy(writes, ({ error }) => error)) {
    if (error !== null) console.log(`  ${same.length} × ${error}`)
  }
  const acknowledged = writes.filter(({ error }) => error === null)
  return {
    acknowledgedWrites: acknowledged.length,
    failedWrites: writes.length - acknowledged.length,
    earlyWrites: acknowledged.filter(({ ms }) => ms < SYNC_MS).length,
    writesPerSecond: acknowledged.length / seconds,
    medianMs: median(writes.map(({ ms }) => ms)),
    longestMs: Math.max(...writes.map(({ ms }) => ms)),
  }
}

export const slowDisk: Measurement = {
  name: 'slow-disk',
  about: `writes of ${CLIENTS_PER_MANAGER} clients on each of three packaged managers, whose syncs take ${SYNC_MS} ms`,
  run: (tree, scaled) => withSlowSyncs(SYNC_MS, () => inCluster(tree, lab => measure(lab, scaled(LOAD_MS)))),
  targets: own => [
    { what: 'failed writes', value: own.failedWrites!, max: 0 },
    // Such a write was not durable, or the delay was not in effect.
    { what: 'writes acknowledged in less time than a sync', value: own.earlyWrites!, max: 0 },
  ],
}
