// hot: flows that are silent too long, and those whose backend is gone, go: some in each breath
import { COUNT_FLOWS_AGED, COUNT_FLOWS_UNSERVED } from '../counters.ts'
import { findBackendOf, findNetwork, isBackendAbsent, servesStill, type Tables } from '../fib/tables.ts'
import {
  BACKEND_ID_SHIFT, FLOW_BACKEND, FLOW_KIND, FLOW_MARK, FLOW_NEWER, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE,
  LISTS, ORPHAN_SECONDS, PHASE_ESTABLISHED, SHARD_FRESH, SHARD_HOLD_SECONDS, SHARD_NOW_SECONDS, SHARD_USED, STATE_ORPHAN,
} from './memory.ts'
import {
  type Flows, isOwnFlow, NO_FLOW, oldestOf, phaseSeconds, promoteFlow, rebindFlow, removeFlow, renewFlow, ROW_MASK,
  SHARD_SHIFT,
} from './table.ts'
import { phaseOf, settlePhase } from './tracking.ts'

/** Rows that are looked at in one breath for a backend that is gone. */
const SWEPT_PER_BREATH = 4096

/** Results of backendOf(): there is no such flow, or no longer; the flow is an orphan that waits for its backend. */
export const NO_BACKEND = -1
export const BACKEND_AWAITED = -2

/**
 * Remove what was silent for the time of its phase, at most `most` so that a breath stays short.
 * Answers true when `most` was reached, so that there may be more.
 */
export function ageFlows(t: Flows, nowSeconds: number, most: number): boolean {
  const { own } = t
  own.head[SHARD_NOW_SECONDS] = nowSeconds
  if (own.head[SHARD_HOLD_SECONDS] !== 0 && nowSeconds >= own.head[SHARD_HOLD_SECONDS]!) {
    own.head[SHARD_HOLD_SECONDS] = 0
    beginSweep(t)
  }
  let hasMore = false
  for (let list = 0; list < LISTS; list++) {
    const seconds = phaseSeconds(list)
    let left = most
    for (; left > 0; left--) {
      const row = oldestOf(own, list)
      if (row === 0) break
      if (promoteFlow(own, row)) continue
      const seen = own.rows[(row << FLOW_SHIFT) + FLOW_SEEN_SECONDS]!
      if (nowSeconds - seen >= seconds) {
        if (settlePhase(own, row, nowSeconds)) continue
        removeFlow(t, row)
        t.counters[COUNT_FLOWS_AGED]! += 1
      } else if (wasHeardElsewhere(t, row, seen)) renewFlow(own, row, seen)
      else break
    }
    if (left === 0) hasMore = true
  }
  return hasMore
}

/** Whether ageFlows() will have work to do even if no packet arrives. */
export function hasFlowTimers(t: Flows): boolean {
  return (t.own.head[SHARD_USED]! | t.own.head[SHARD_HOLD_SECONDS]!) !== 0
}

/** Another worker notes when it heard of a flow, and cannot move it behind those it comes after. */
function wasHeardElsewhere(t: Flows, row: number, seen: number): boolean {
  const { rows } = t.own
  const newer = rows[(row << FLOW_SHIFT) + FLOW_NEWER]!
  return newer !== 0 && rows[(newer << FLOW_SHIFT) + FLOW_SEEN_SECONDS]! < seen
}

/** Other tables are in use. */
export function followTables(t: Flows, tables: Tables, isWhole: boolean, hasLostBackends: boolean): void {
  if (isWhole) rebindFlows(t, tables)
  else if (hasLostBackends || t.own.head[SHARD_HOLD_SECONDS] !== 0) beginSweep(t)
}

/** Begin to look for flows whose backend the tables do not have. */
function beginSweep(t: Flows): void {
  t.sweep[0] = t.own.head[SHARD_FRESH]!
}

/** Go on with that. Answers whether there is more to do. */
export function sweepFlows(t: Flows, tables: Tables): boolean {
  const { rows } = t.own
  const last = t.sweep[0]! - SWEPT_PER_BREATH
  let row = t.sweep[0]!
  for (; row > 0 && row > last; row--) {
    if (rows[(row << FLOW_SHIFT) + FLOW_KIND] !== 0) backendOf(t, t.mine << SHARD_SHIFT | row, tables)
  }
  t.sweep[0] = row
  return row > 0
}

/**
 * The tables were replaced as a whole, as after a restart, so every backend may have another id. They may also be
 * incomplete: a flow whose backend is missing becomes an orphan, which is neither reset nor moved for ORPHAN_SECONDS.
 */
function rebindFlows(t: Flows, tables: Tables): void {
  const { head, rows } = t.own
  for (let row = head[SHARD_FRESH]!; row > 0; row--) {
    const at = row << FLOW_SHIFT
    if (rows[at + FLOW_KIND] === 0 || confirmBackend(t, tables, at) >= 0) continue
    Atomics.or(rows, at + FLOW_STATE, STATE_ORPHAN)
    head[SHARD_HOLD_SECONDS] = head[SHARD_NOW_SECONDS]! + ORPHAN_SECONDS
  }
}

/** The id of a flow's backend in these tables. A flow that has lost its backend is removed, where this worker may. */
export function backendOf(t: Flows, flow: number, tables: Tables): number {
  if (flow === NO_FLOW) return NO_BACKEND
  const { head, rows } = t.shards[flow >>> SHARD_SHIFT]!
  const at = (flow & ROW_MASK) << FLOW_SHIFT
  const isOwn = isOwnFlow(t, flow)
  const id = isOwn ? confirmBackend(t, tables, at) : locateBackend(tables, rows, at)
  // Only an established connection waits for an absent backend. Any other flow can start again with another one.
  if (id >= 0 && (!isBackendAbsent(tables, id) || phaseOf(rows[at + FLOW_STATE]!) === PHASE_ESTABLISHED)) return id
  if ((rows[at + FLOW_STATE]! & STATE_ORPHAN) !== 0 && head[SHARD_HOLD_SECONDS] !== 0) return BACKEND_AWAITED
  if (isOwn) {
    removeFlow(t, flow & ROW_MASK)
    t.counters[COUNT_FLOWS_UNSERVED]! += 1
  }
  return NO_BACKEND
}

/** As backendOf(), but returns whether there is a flow to go by. */
export function revalidateFlow(t: Flows, flow: number, tables: Tables): boolean {
  return backendOf(t, flow, tables) !== NO_BACKEND
}

/** As locateBackend(), for a row of this worker, which is updated. */
function confirmBackend(t: Flows, tables: Tables, at: number): number {
  const { rows } = t.own
  const id = locateBackend(tables, rows, at)
  const state = rows[at + FLOW_STATE]!
  if (id >= 0 && (id !== state >>> BACKEND_ID_SHIFT || (state & STATE_ORPHAN) !== 0)) rebindFlow(t.own, at, id)
  return id
}

/** The id of the row's backend, or -1. The mark and the address identify it; the id in the row is only a hint. */
function locateBackend(tables: Tables, rows: Int32Array, at: number): number {
  const id = rows[at + FLOW_STATE]! >>> BACKEND_ID_SHIFT
  const address = rows[at + FLOW_BACKEND]!
  const mark = rows[at + FLOW_MARK]!
  return servesStill(tables, id, address, mark) ? id
    : findBackendOf(tables, findNetwork(tables, rows[at + FLOW_KIND]! & 0xffffff), address, mark)
}
