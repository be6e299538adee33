// hot: what an injected fault does to one datagram. In the order of tc-netem(8), and mostly by its rules: loss,
// duplication, then delay. All randomness depends on how many datagrams the fault has seen, so the same seed has the
// same effect on the same traffic, whichever worker handles it.
import { numberAt } from '../../base/prng.ts'

/** A fault as one writer applies it; makeFault() in rules.ts creates it. */
export type Fault = Readonly<{
  seed: number
  /** Each effect applies if a signed random number is below its threshold. */
  lostBelow: number
  doubledBelow: number
  reorderedBelow: number
  delayMicros: number
  jitterMicros: number
  /** 0 for no rate limit. */
  microsPerOctet: number
  /** MET and FREE_AT, which all writers share. */
  shared: Int32Array
  /** This writer's counters, indexed by the constants below. */
  counts: Float64Array
  /** The fraction of a microsecond for which the link is still busy. */
  rest: Float64Array
}>

// The counters of a fault: indices into FAULT_COUNTS.
export const PASSED = 0
export const LOST = 1
export const DELAYED = 2
export const DOUBLED = 3
export const REORDERED = 4
/** Dropped because the queue was full: the rate was exceeded for too long, or too much is delayed. */
export const FULL = 5

/** The number of datagrams seen, and when the link is free again, in microseconds. */
export const MET = 0
export const FREE_AT = 1

/** No signed number is below it. */
export const NEVER = -(2 ** 31)

/** The result of waitMicros() if the queue has no space for the datagram. */
export const NO_ROOM = -1
/** A reordered datagram skips the delay. If the fault has no delay, it waits this long instead. */
export const REORDER_MICROS = 1000
/** The link's queue holds this much time, or this many bytes if those take longer. */
export const QUEUE_MICROS = 200_000
const QUEUE_OCTETS_MIN = 16_384

/** How many random numbers one datagram may need. */
const DRAWS = 4
const DRAW_LOSS = 1
const DRAW_DUPLICATE = 2
const DRAW_REORDER = 3
const DRAW_JITTER = 4

/** Counts one more datagram. Returns its position in the random sequence, which the functions below take. */
export function countMet(fault: Fault): number {
  return Math.imul(Atomics.add(fault.shared, MET, 1), DRAWS)
}

/** Whether the fault may delay datagrams. */
export function canHold(fault: Fault): boolean {
  return fault.delayMicros !== 0 || fault.microsPerOctet !== 0 || fault.reorderedBelow !== NEVER
}

export function isLost(fault: Fault, met: number): boolean {
  return numberAt(fault.seed, met + DRAW_LOSS) < fault.lostBelow
}

export function isDoubled(fault: Fault, met: number): boolean {
  return numberAt(fault.seed, met + DRAW_DUPLICATE) < fault.doubledBelow
}

/**
 * How long the datagram must wait, or NO_ROOM.
 * @param nowMicros from a clock that all writers share; only differences matter
 * @param octets its size on the underlay's wire
 */
export function waitMicros(fault: Fault, met: number, nowMicros: number, octets: number): number {
  const delay = fault.delayMicros
  if (numberAt(fault.seed, met + DRAW_REORDER) < fault.reorderedBelow) {
    fault.counts[REORDERED]! += 1
    return delay === 0 ? REORDER_MICROS : 0
  }
  const jitter = fault.jitterMicros
  const wait = jitter === 0 ? delay
    : delay + Math.round(numberAt(fault.seed, met + DRAW_JITTER) / 2 ** 31 * jitter)
  if (fault.microsPerOctet === 0) return wait
  const line = lineMicros(fault, nowMicros + wait | 0, octets)
  return line < 0 ? NO_ROOM : wait + line
}

/**
 * Models a link of the fault's rate that sends one datagram after another. Returns the time until it has sent this one,
 * or -1 if its queue is full.
 */
function lineMicros(fault: Fault, fromMicros: number, octets: number): number {
  const exact = octets * fault.microsPerOctet + fault.rest[0]!
  const busy = Math.floor(exact)
  const least = QUEUE_OCTETS_MIN * fault.microsPerOctet
  const most = (least > QUEUE_MICROS ? least : QUEUE_MICROS) + 2 * fault.jitterMicros
  for (;;) {
    const freeAt = Atomics.load(fault.shared, FREE_AT)
    const ahead = freeAt - fromMicros | 0
    if (ahead > most) return -1
    const queued = ahead > 0 ? ahead : 0
    const next = fromMicros + queued + busy | 0
    if (Atomics.compareExchange(fault.shared, FREE_AT, freeAt, next) !== freeAt) continue
    fault.rest[0] = exact - busy
    return queued + busy
  }
}
