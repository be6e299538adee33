// hot: storm control: limits the heaviest senders of flooded frames while a packet worker cannot keep up with them
//
// The cost of a copy depends on the machine and on the receivers, so no fixed rate both protects a slow node and
// delivers what a fast one can. The worker measures the time that it spends on copies instead.
import { PORTS_MAX } from '../fib/image.ts'

export const STORM_WINDOW_MS = 100
/** A storm starts when flooding takes this part of STORM_WINDOWS consecutive windows, and the worker is never idle. */
export const STORM_LOAD = 0.6
export const STORM_WINDOWS = 5
/** It ends when all offered frames would take less than this part. */
const CALM_LOAD = 0.9
/** During a storm, the part of the time that one sender gets, and that all get together. */
export const SENDER_LOAD = 0.5
export const TOTAL_LOAD = 0.7
/** A frame with fewer copies costs about as much as unicast, and is not measured. */
export const STORM_COPIES_MIN = 4
/** How far a limited sender may be ahead of its rate. */
const BURST_MS = 2
/** Senders are the slots of local ports, followed by this many hashes of remote ones. */
export const REMOTE_SENDERS = 1024
const SENDERS = PORTS_MAX + REMOTE_SENDERS

// Indices of `values`. Fractions are kept in an array, because passing them to functions can allocate.
/** The caller stores the time before admitFlood() and before chargeFlood(). */
export const FLOOD_START_MS = 0
export const FLOOD_END_MS = 1
const WINDOW_START_MS = 2
const BUSY_MS = 3
const COPIES = 4
/** Copies per millisecond: what the worker achieved when the storm started, and what a sender gets. */
const FULL_RATE = 5
const SENDER_RATE = 6
const VALUES = 7

export type Storm = {
  readonly values: Float64Array
  /** By sender: the copies of its last frame, and those that it asked for in this window. */
  readonly fanOut: Int32Array
  readonly offered: Float64Array
  /** By sender: 1 if it exceeded its rate in the last window, and when its next frame is due. */
  readonly isLimited: Uint8Array
  readonly dueMs: Float64Array
  /** Copies for VTEPs may be waiting for the flush. */
  hasUnsent: boolean
  /** STORM_WINDOWS during a storm. */
  busyWindows: number
  /** The sender with the most copies in the last window of a storm. */
  heaviest: number
  /** For diagnostics, of its last dropped frame: the network, the slot or -1, the VTEP, and its address or 0. */
  readonly culprit: { vni: number; slot: number; vtep: number; address: number; atSeconds: number }
}

export function makeStorm(): Storm {
  return {
    values: new Float64Array(VALUES),
    fanOut: new Int32Array(SENDERS),
    offered: new Float64Array(SENDERS),
    isLimited: new Uint8Array(SENDERS),
    dueMs: new Float64Array(SENDERS),
    hasUnsent: false,
    busyWindows: 0,
    heaviest: -1,
    culprit: { vni: 0, slot: -1, vtep: 0, address: 0, atSeconds: 0 },
  }
}

/** If so, the worker must poll without sleeping, and call noteIdle() when nothing is ready. */
export function isStormSuspected(storm: Storm): boolean {
  return storm.busyWindows > 0 && storm.busyWindows < STORM_WINDOWS
}

/** A worker that empties all its queues keeps up, however busy it is. */
export function noteIdle(storm: Storm): void {
  if (isStormSuspected(storm)) storm.busyWindows = 0
}

/** Whether the sender may flood a frame now. If so, call chargeFlood() afterwards. */
export function admitFlood(storm: Storm, sender: number): boolean {
  const { dueMs, fanOut, offered, values } = storm
  const nowMs = values[FLOOD_START_MS]!
  if (nowMs - values[WINDOW_START_MS]! >= STORM_WINDOW_MS) endWindow(storm)
  if (storm.busyWindows < STORM_WINDOWS) return true
  if (storm.isLimited[sender] === 0 && offered[sender]! <= values[SENDER_RATE]! * STORM_WINDOW_MS) return true
  if (dueMs[sender]! > nowMs + BURST_MS) {
    offered[sender]! += fanOut[sender]!
    return false
  }
  dueMs[sender] = Math.max(dueMs[sender]!, nowMs) + fanOut[sender]! / values[SENDER_RATE]!
  return true
}

export function chargeFlood(storm: Storm, sender: number, copies: number): void {
  const { values } = storm
  storm.fanOut[sender] = copies
  storm.offered[sender]! += copies
  values[COPIES]! += copies
  values[BUSY_MS]! += values[FLOOD_END_MS]! - values[FLOOD_START_MS]!
}

/** Adds the time of the flush that has sent copies to VTEPs. */
export function chargeFlush(storm: Storm): void {
  storm.hasUnsent = false
  storm.values[BUSY_MS]! += storm.values[FLOOD_END_MS]! - storm.values[FLOOD_START_MS]!
}

function endWindow(storm: Storm): void {
  const { values } = storm
  const windowMs = values[FLOOD_START_MS]! - values[WINDOW_START_MS]!
  if (storm.busyWindows < STORM_WINDOWS) {
    const rate = values[COPIES]! / windowMs
    values[FULL_RATE] = storm.busyWindows === 0 ? rate : Math.max(rate, values[FULL_RATE]!)
    storm.busyWindows = values[BUSY_MS]! >= STORM_LOAD * windowMs ? storm.busyWindows + 1 : 0
  } else if (isCalm(storm)) storm.busyWindows = 0
  if (storm.busyWindows === STORM_WINDOWS) divideTime(storm)
  storm.offered.fill(0)
  values[WINDOW_START_MS] = values[FLOOD_START_MS]!
  values[BUSY_MS] = 0
  values[COPIES] = 0
}

/** Copies are cheaper in large batches, so a rate that the worker has already achieved also ends the storm. */
function isCalm(storm: Storm): boolean {
  const { offered, values } = storm
  let total = 0
  for (let sender = 0; sender < SENDERS; sender++) total += offered[sender]!
  const rate = total / (values[FLOOD_START_MS]! - values[WINDOW_START_MS]!)
  return rate <= values[FULL_RATE]! || rate * values[BUSY_MS]! < CALM_LOAD * values[COPIES]!
}

/** Max-min fairness: lowers the limit of each sender until all fit. Those below it lose nothing. */
function divideTime(storm: Storm): void {
  const { isLimited, offered, values } = storm
  if (values[BUSY_MS] === 0) return
  const windowMs = values[FLOOD_START_MS]! - values[WINDOW_START_MS]!
  const capacity = (values[COPIES]! / values[BUSY_MS]!) * windowMs
  let limit = SENDER_LOAD * capacity
  for (;;) {
    let total = 0
    for (let sender = 0; sender < SENDERS; sender++) total += Math.min(offered[sender]!, limit)
    if (total <= TOTAL_LOAD * capacity) break
    limit *= 0.75
  }
  values[SENDER_RATE] = limit / windowMs
  storm.heaviest = 0
  for (let sender = 0; sender < SENDERS; sender++) {
    isLimited[sender] = offered[sender]! > limit ? 1 : 0
    if (offered[sender]! > offered[storm.heaviest]!) storm.heaviest = sender
  }
}
