// hot: records for `doctor` whose datagrams are dropped because they overrun a bulk socket.
import type { Frame } from '../frame.ts'

/** A longer time without a drop ends a series. */
export const SERIES_GAP_SECONDS = 5

/** The current or last series of drops on one socket. */
export class Overrun {
  vni = 0
  /** The sender's MAC address. */
  sourceHigh = 0
  sourceLow = 0
  firstSeconds = 0
  lastSeconds = 0
  /** The datagrams that were dropped, and that were sent, since the first drop. They are doubles, so they cannot wrap. */
  readonly counts = new Float64Array(2)
}

export const DROPPED_COUNT = 0
export const SENT_COUNT = 1

export function noteOverrun(overrun: Overrun, vni: number, frame: Frame, nowSeconds: number): void {
  const isSameSender = overrun.vni === vni && overrun.sourceLow === frame.sourceLow
  if (!isSameSender || nowSeconds - overrun.lastSeconds > SERIES_GAP_SECONDS) {
    overrun.vni = vni
    overrun.sourceHigh = frame.sourceHigh
    overrun.sourceLow = frame.sourceLow
    overrun.firstSeconds = nowSeconds
    overrun.counts.fill(0)
  }
  overrun.lastSeconds = nowSeconds
  overrun.counts[DROPPED_COUNT]! += 1
}
