// An injected fault as the packet path sees it, and the memory that all its writers share: how many datagrams it has
// seen, when its link is free again, and its counters.
import { type Fault, FREE_AT } from './fault.ts'

/** The names of a fault's counters, by the indices of fault.ts. */
export const FAULT_COUNTS = ['passed', 'lost', 'delayed', 'doubled', 'reordered', 'full'] as const

/** The most concurrent faults; each is one bit of a word. */
export const FAULTS_MAX = 16

export type FaultRule = Readonly<{
  /** The numbers of the VTEPs that it applies to (vtep-numbers.ts); null for all. */
  addresses: readonly number[] | null
  /** It applies only to frames of this network; null for all networks. */
  vni: number | null
  /** Blocks all traffic in both directions. */
  isPartition: boolean
  seed: number
  /** 0 to 1. */
  lossShare: number
  duplicateShare: number
  reorderShare: number
  /** At most 5,000, so that all faults together stay below 35 minutes. */
  delayMs: number
  /** Each datagram's delay varies by up to this much in either direction. */
  jitterMs: number
  /** 0 for no limit; otherwise at least 64,000, at which one full-sized datagram already takes a fifth of a second. */
  bitsPerSecond: number
  /** From makeFaultMemory(). */
  memory: SharedArrayBuffer
}>

export type FaultCounts = Record<(typeof FAULT_COUNTS)[number], number>

const SHARED_OCTETS = 8
/** After a link has been idle for this long, its time is reset, before the 32-bit clock wraps around. */
const IDLE_MICROS = 60_000_000

/** @param writers the threads with their own counters: the packet workers, and the main thread for gossip */
export function makeFaultMemory(writers: number): SharedArrayBuffer {
  return new SharedArrayBuffer(SHARED_OCTETS + writers * FAULT_COUNTS.length * 8)
}

export function makeFault(rule: FaultRule, writer: number): Fault {
  const { bitsPerSecond, memory } = rule
  return {
    seed: rule.seed,
    lostBelow: thresholdOf(rule.isPartition ? 1 : rule.lossShare),
    doubledBelow: thresholdOf(rule.duplicateShare),
    reorderedBelow: thresholdOf(rule.reorderShare),
    delayMicros: Math.round(rule.delayMs * 1000),
    jitterMicros: Math.round(rule.jitterMs * 1000),
    microsPerOctet: bitsPerSecond === 0 ? 0 : 8e6 / bitsPerSecond,
    shared: sharedWords(memory),
    counts: new Float64Array(memory, SHARED_OCTETS + writer * FAULT_COUNTS.length * 8,
      FAULT_COUNTS.length),
    rest: new Float64Array(1),
  }
}

/** The counters, summed over all writers. */
export function faultCounts(memory: SharedArrayBuffer): FaultCounts {
  const all = new Float64Array(memory, SHARED_OCTETS)
  return Object.fromEntries(FAULT_COUNTS.map((name, which) =>
    [name, all.reduce((sum, count, n) => n % FAULT_COUNTS.length === which ? sum + count : sum, 0)],
  )) as FaultCounts
}

/** Call at least every half hour: see IDLE_MICROS. */
export function keepTime(memory: SharedArrayBuffer, nowMicros: number): void {
  const shared = sharedWords(memory)
  const freeAt = Atomics.load(shared, FREE_AT)
  if ((nowMicros - freeAt | 0) > IDLE_MICROS || (freeAt - nowMicros | 0) > IDLE_MICROS) {
    Atomics.compareExchange(shared, FREE_AT, freeAt, nowMicros)
  }
}

function sharedWords(memory: SharedArrayBuffer): Int32Array {
  return new Int32Array(memory, 0, SHARED_OCTETS / 4)
}

/** The threshold below which this share of all signed 32-bit numbers lies. */
function thresholdOf(share: number): number {
  return Math.round(share * 2 ** 32) - 2 ** 31
}
