// Waits for other nodes that do not count the time in which this node lags: what it waits for may be in its own queues,
// and nodes that share a host lag together.
import type { Step } from './step.ts'

/** A node that never stops lagging still acts after this additional time. */
export const LAG_WAIT_MAX_MS = 60_000

/** The start of such a wait. */
export type Moment = Readonly<{ atMs: number; laggedMs: number }>

export function momentOf({ lag, now }: Step): Moment {
  return { atMs: now.nowMs, laggedMs: lag?.totalMs ?? 0 }
}

/** By how much the wait has been extended so far. */
export function lagSince({ laggedMs }: Moment, { lag }: Step): number {
  return Math.min((lag?.totalMs ?? 0) - laggedMs, LAG_WAIT_MAX_MS)
}
