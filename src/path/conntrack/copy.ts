// Copies the flows that a packet may match, in order to simulate it: see daemon/diagnostics/trace/simulator.ts. The
// workers keep changing their own flows meanwhile.
import { makeCounters } from '../counters.ts'
import {
  FLOW_BACKEND, FLOW_CLIENT, FLOW_KIND, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_SOURCE, FLOW_VIRTUAL, makeFlowMemory,
  type Shard, SHARD_DIRECT_SECONDS, SHARD_FRESH, SHARD_HOLD_SECONDS, SHARD_NOW_SECONDS,
} from './memory.ts'
import { copyRow, type RowCopy } from './rows.ts'
import { enterCopy, type FlowShards, makeFlows } from './table.ts'

/** Free rows for the flows that the packet itself creates. */
const SPARE = 64
const ENDS = [FLOW_CLIENT, FLOW_VIRTUAL, FLOW_BACKEND, FLOW_SOURCE]

/**
 * Copies the flows of all workers that have one of these addresses at either end, with the round-robin positions and
 * each backend's load.
 * @param seed the hash seed of the copies
 * @param mine the worker that handles the packet
 * @param addresses 32-bit numbers, as rows have them; see addresses.ts for IPv6
 */
export function copyFlows(shards: readonly Shard[], seed: number, mine: number,
  addresses: ReadonlySet<number>): FlowShards {
  const kept = shards.map(shard => rowsWith(shard, addresses))
  const capacity = Math.max(...kept.map(({ length }) => length)) + SPARE
  const memories = shards.map(() => makeFlowMemory(capacity))
  const counters = makeCounters()
  shards.forEach((shard, worker) => {
    const copy = makeFlows(seed, counters, { memories, mine: worker, capacity })
    for (const row of kept[worker]!) enterCopy(copy, row, 0, row.rows[FLOW_SEEN_SECONDS]!)
    copy.own.head[SHARD_NOW_SECONDS] = shard.head[SHARD_NOW_SECONDS]!
    copy.own.head[SHARD_HOLD_SECONDS] = shard.head[SHARD_HOLD_SECONDS]!
    copy.own.head[SHARD_DIRECT_SECONDS] = shard.head[SHARD_DIRECT_SECONDS]!
    copy.own.direct.set(shard.direct)
    copy.own.active.set(shard.active)
    copy.own.inactive.set(shard.inactive)
    copy.own.cursors.set(shard.cursors)
    copy.own.cursorMarks.set(shard.cursorMarks)
  })
  return { memories, mine, capacity }
}

function rowsWith(shard: Shard, addresses: ReadonlySet<number>): RowCopy[] {
  const { head, rows } = shard
  const found: RowCopy[] = []
  for (let row = 1; row <= head[SHARD_FRESH]!; row++) {
    const at = row << FLOW_SHIFT
    if (rows[at + FLOW_KIND] === 0 || !ENDS.some(end => addresses.has(rows[at + end]!))) continue
    const copy = copyRow(shard, at)
    if (copy !== undefined) found.push(copy)
  }
  return found
}
