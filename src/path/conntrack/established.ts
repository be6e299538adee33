// The established TCP connections whose backend sees the client's own address, read by the main thread in pages.
import { PROTOCOL_TCP } from '../../wire/ipv4.ts'
import { FLOW_CLIENT, FLOW_HEARD, FLOW_KIND, FLOW_MARK, FLOW_SHIFT, FLOW_SOURCE, FLOW_STATE, PHASE_ESTABLISHED,
  protocolOf, ROW_MASK, type Shard, SHARD_FRESH, SHARD_SHIFT } from './memory.ts'
import { copyRow, type FlowRow, flowRowOf } from './rows.ts'
import { phaseOf } from './tracking.ts'

/** A flow keeps only the upper half of each acknowledgment number, so these are up to 64 KiB behind, and never ahead. */
export type EstablishedFlow = FlowRow & Readonly<{ ackOfClient: number; ackOfBackend: number }>

/** `next` is the `from` of the following page, or null after the last one. */
export type FlowPage = Readonly<{ flows: EstablishedFlow[]; next: number | null }>

/**
 * @param marks of the services
 * @param from 0 for the first page
 */
export function establishedFlows(shards: readonly Shard[], marks: ReadonlySet<number>, from: number,
  most: number): FlowPage {
  const flows: EstablishedFlow[] = []
  for (let n = from >>> SHARD_SHIFT, row = from & ROW_MASK; n < shards.length; n++, row = 0) {
    const shard = shards[n]!
    const { head, rows } = shard
    for (row = Math.max(row, 1); row <= head[SHARD_FRESH]!; row++) {
      const at = row << FLOW_SHIFT
      if (!isEstablished(rows, at) || !marks.has(rows[at + FLOW_MARK]!)) continue
      if (flows.length === most) return { flows, next: n << SHARD_SHIFT | row }
      const copy = copyRow(shard, at)
      if (copy === undefined) continue
      const heard = copy.rows[FLOW_HEARD]!
      flows.push({ ...flowRowOf(shard, copy), ackOfClient: heard << 16, ackOfBackend: heard & ~0xffff })
    }
  }
  return { flows, next: null }
}

function isEstablished(rows: Int32Array, at: number): boolean {
  return protocolOf(rows[at + FLOW_KIND]!) === PROTOCOL_TCP && phaseOf(rows[at + FLOW_STATE]!) === PHASE_ESTABLISHED
    && rows[at + FLOW_SOURCE] === rows[at + FLOW_CLIENT]
}
