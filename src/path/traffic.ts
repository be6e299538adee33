// hot: frames and bytes by network and VTEP: rows in shared memory, one table for each packet worker
import { MEMBERS_MAX } from './fib/image.ts'

export const TRAFFIC_IN_FRAMES = 0
export const TRAFFIC_IN_OCTETS = 1
export const TRAFFIC_OUT_FRAMES = 2
export const TRAFFIC_OUT_OCTETS = 3
export const TRAFFIC_WORDS = 4
/** Row 0 is for members that have none of their own. */
export const TRAFFIC_ROWS = MEMBERS_MAX + 1

/** Doubles, like the counters: exact up to 2^53, and read in one piece while the worker writes. */
export type Traffic = Float64Array

export function makeTraffic(): Traffic {
  return new Float64Array(new SharedArrayBuffer(TRAFFIC_ROWS * TRAFFIC_WORDS * 8))
}

/** @param which TRAFFIC_IN_FRAMES or TRAFFIC_OUT_FRAMES; the byte count follows it */
export function countTraffic(traffic: Traffic, row: number, which: number, frames: number, octets: number): void {
  const at = row * TRAFFIC_WORDS + which
  traffic[at]! += frames
  traffic[at + 1]! += octets
}
