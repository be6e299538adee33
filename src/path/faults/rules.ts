// What a fault is to the packet path, and the memory that all who apply it share: how many datagrams
// it has met, when its line is free again, and what it did to them.
import { type Fault, FREE_AT } from './fault.ts'

/** What is counted of a fault, by the indices of fault.ts. */
export const FAULT_COUNTS = ['passed', 'lost', 'delayed', 'doubled', 'reordered', 'full'] as const

/** Faults at a time; each is a bit of a word. */
export const FAULTS_MAX = 16

export type FaultRule = Readonly<{
  /** Numbers of the VTEPs that it is for (vtep-numbers.ts); null: all. */
  addresses: readonly number[] | null
  /** Only frames of this network; null: of all. */
  vni: number | null
  /** Nothing comes or goes. */
  isPartition: boolean
  seed: number
  /** 0 to 1. */
  lossShare: number
  duplicateShare: number
  reorderShare: number
  /** 5,000 at most, of all faults together less than 35 minutes. */
  delayMs: number
  /** Each waits up to so much less or more. */
  jitterMs: number
  /** 0: as much as there is; else 64,000 at least, for a full-sized datagram alone takes a fifth of a second then. */
  bitsPerSecond: number
  /** Of makeFaultMemory(). */
  memory: SharedArrayBuffer
}>

export type FaultCounts = Record<(typeof FAULT_COUNTS)[number], number>

const SHARED_OCTETS = 8
/** A line that was free for so long is freed anew, before a clock of 32 bits has gone round. */
const IDLE_MICROS = 60_000_000

/** @param writers who count apart: the packet workers, and the main thread for gossip */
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

/** What all writers together have counted. */
export function faultCounts(memory: SharedArrayBuffer): FaultCounts {
  const all = new Float64Array(memory, SHARED_OCTETS)
  return Object.fromEntries(FAULT_COUNTS.map((name, which) =>
    [name, all.reduce((sum, count, n) => n % FAULT_COUNTS.length === which ? sum + count : sum, 0)],
  )) as FaultCounts
}

/** Now and then, at least each half hour: see IDLE_MICROS. */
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

/** So many of all signed 32-bit numbers are below it. */
function thresholdOf(share: number): number {
  return Math.round(share * 2 ** 32) - 2 ** 31
}
