// hot: a stand-in for the underlay port, which is there only while there are faults: it loses,
// doubles and holds back single datagrams on their way out, and hears nothing from where the cable is
// pulled. Trains are put together behind it, and taken apart before it.
import { DESTINATIONS_MAX, type Underlay } from '../../kernel/io/port.ts'
import { makeRoom, type Ring } from '../../kernel/io/ring.ts'
import { VXLAN_HEADER_OCTETS } from '../../wire/vxlan.ts'
import {
  COUNT_UNDERLAY_OUT, type Counters, DROP_FAULT_LOST, DROP_FAULT_QUEUE_FULL,
} from '../counters.ts'
import {
  canHold, countMet, DELAYED, DOUBLED, type Fault, FULL, isDoubled, isLost, LOST, NO_ROOM, PASSED,
  waitMicros,
} from './fault.ts'
import {
  firstDueMicros, firstOctets, hasRoom, hold, isFirstCopy, letFirstGo, makeWaiting, renumber, type Waiting, waitingCount,
} from './waiting.ts'

/** Ethernet, IPv4 and UDP in front of a datagram: a rate counts what the device would. */
const OUTER_OCTETS = 14 + 20 + 8
const OUTER_BYTES_IPV6 = 14 + 40 + 8
/** What is let go together lies here until it is sent; the largest datagram fits. */
const STAGE_OCTETS = 256 << 10
/** The kernel's timeout counts milliseconds: who is due within half of one is. */
const EARLY_MICROS = 500

/** Which faults are for whom. */
export type Aims = Readonly<{
  faults: readonly Fault[]
  /** By destination: a bit for each of the faults. */
  masks: Int32Array
  /** By destination: 1 if it is an IPv6 VTEP. */
  isIpv6: Uint8Array
  /** Addresses from which nothing arrives, and the fault that each belongs to. */
  cut: Int32Array
  cutBy: Int32Array
  /** The fault that cuts all others, or -1. */
  cutsAll: number
}>

type Parts = Readonly<{
  ring: Ring
  underlay: Underlay
  counters: Counters
  /** Time of this breath, at index 0, and from there to a clock that all writers share. */
  nowMicros: Int32Array
  offsetMicros: number
}>

export class FaultyUnderlay implements Underlay {
  readonly refused: Float64Array
  readonly refusedOctets: Float64Array
  readonly refusedTrains: Float64Array
  readonly lateErrors: Float64Array
  readonly #parts: Parts
  readonly #stage: number
  #waiting: Waiting | null = null
  #aims: Aims = { faults: [], masks: new Int32Array(DESTINATIONS_MAX), isIpv6: new Uint8Array(DESTINATIONS_MAX),
    cut: new Int32Array(0), cutBy: new Int32Array(0), cutsAll: -1 }
  /** Datagrams and octets that were counted as sent, and were not. */
  readonly #dropped = new Float64Array(2)

  constructor(parts: Parts) {
    const { ring, underlay } = parts
    this.#parts = parts
    this.#stage = makeRoom(ring, STAGE_OCTETS)
    this.refused = underlay.refused
    this.refusedOctets = underlay.refusedOctets
    this.refusedTrains = underlay.refusedTrains
    this.lateErrors = underlay.lateErrors
  }

  /**
   * Between two breaths: what is to be done from now on. What waits goes on to wait.
   * @param moved where destinations have got other numbers: see renumber()
   */
  makeAimed(aims: Aims, moved: Int32Array | null): void {
    this.#aims = aims
    if (this.#waiting !== null && moved !== null) renumber(this.#waiting, moved)
    if (this.#waiting === null && aims.faults.some(canHold)) this.#waiting = makeWaiting()
  }

  /** Nobody needs it: there is no fault, and nothing waits. */
  get isIdle(): boolean {
    return this.#aims.faults.length === 0 && this.#count() === 0
  }

  /** Give the memory for what waits back. */
  makeEmpty(): void {
    this.#waiting = null
  }

  receive(isSecond?: boolean, isBulk?: boolean): number {
    const count = this.#parts.underlay.receive(isSecond, isBulk)
    const { cut, cutsAll } = this.#aims
    return cut.length === 0 && cutsAll < 0 ? count : this.#sieve(count)
  }

  sourcePortOf(source: number, at: number): number {
    return this.#parts.underlay.sourcePortOf?.(source, at) ?? 0
  }

  queuedBytes(destination: number, flow: number): number {
    return this.#parts.underlay.queuedBytes?.(destination, flow) ?? 0
  }

  setDestination(destination: number, address: number, port: number): void {
    this.#parts.underlay.setDestination(destination, address, port)
  }

  queue(destination: number, flow: number, tos: number, headAt: number, headOctets: number,
    bodyAt: number, bodyOctets: number): void {
    const { underlay } = this.#parts
    const { faults, isIpv6, masks } = this.#aims
    const mask = masks[destination]!
    const octets = headOctets + bodyOctets
    let copies = 1
    let wait = 0
    for (let n = 0; n < faults.length; n++) {
      if ((mask >> n & 1) === 0) continue
      const fault = faults[n]!
      const met = countMet(fault)
      if (isLost(fault, met)) return this.#drop(fault, LOST, DROP_FAULT_LOST, octets)
      const isTwice = isDoubled(fault, met)
      if (isTwice) copies += 1
      const more = waitMicros(fault, met, this.#nowMicros() + wait | 0,
        (octets + (isIpv6[destination] === 0 ? OUTER_OCTETS : OUTER_BYTES_IPV6)) * copies)
      wait += more
      if (more === NO_ROOM || (wait > 0 && !hasRoom(this.#waiting!, octets, copies))) {
        return this.#drop(fault, FULL, DROP_FAULT_QUEUE_FULL, octets)
      }
      if (isTwice) fault.counts[DOUBLED]! += 1
      if (more > 0) fault.counts[DELAYED]! += 1
      fault.counts[PASSED]! += 1
    }
    for (let copy = 0; copy < copies; copy++) {
      if (wait > 0) {
        hold(this.#waiting!, this.#parts.ring, this.#nowMicros() + wait | 0, destination, flow, tos,
          headAt, headOctets, bodyAt, bodyOctets, copy)
        continue
      }
      // In one train they would be one packet to whoever looks at the device.
      if (copy > 0) underlay.flush()
      underlay.queue(destination, flow, tos, headAt, headOctets, bodyAt, bodyOctets)
    }
  }

  flush(): void {
    this.#parts.underlay.flush()
    const { counters } = this.#parts
    counters[COUNT_UNDERLAY_OUT]! -= this.#dropped[0]!
    counters[COUNT_UNDERLAY_OUT + 1]! -= this.#dropped[1]!
    this.#dropped[0] = 0
    this.#dropped[1] = 0
  }

  /** Until the next datagram is due, in whole milliseconds, or `idleMs` when that is sooner. */
  waitMs(idleMs: number): number {
    if (this.#count() === 0) return idleMs
    const micros = firstDueMicros(this.#waiting!) - this.#nowMicros() | 0
    if (micros <= EARLY_MICROS) return 0
    const ms = Math.round(micros / 1000)
    return ms < idleMs ? ms : idleMs
  }

  /** Queue all that are due. Answers how many; the caller flushes. */
  letGo(): number {
    const count = this.#count()
    if (count === 0) return 0
    const { ring, underlay } = this.#parts
    const waiting = this.#waiting!
    const now = this.#nowMicros()
    let at = this.#stage
    let gone = 0
    while (gone < count && (firstDueMicros(waiting) - now | 0) <= EARLY_MICROS) {
      const octets = firstOctets(waiting)
      if (isFirstCopy(waiting) || at + octets > this.#stage + STAGE_OCTETS) {
        underlay.flush()
        at = this.#stage
      }
      letFirstGo(waiting, ring, at, underlay)
      at += octets
      gone += 1
    }
    return gone
  }

  close(): void {
    this.#parts.underlay.close()
  }

  #drop(fault: Fault, what: number, reason: number, octets: number): void {
    fault.counts[what]! += 1
    this.#parts.counters[reason]! += 1
    this.#dropped[0]! += 1
    this.#dropped[1]! += octets - VXLAN_HEADER_OCTETS
  }

  /** Leave out of a batch what came from beyond a cut. Answers how many are left. */
  #sieve(count: number): number {
    const { cut, cutBy, cutsAll, faults } = this.#aims
    const { at, length, source, tos } = this.#parts.ring
    let kept = 0
    for (let n = 0; n < count; n++) {
      const found = cutsAll < 0 ? cut.indexOf(source[n]!) : -1
      const by = cutsAll < 0 && found >= 0 ? cutBy[found]! : cutsAll
      if (by >= 0) {
        faults[by]!.counts[LOST]! += 1
        this.#parts.counters[DROP_FAULT_LOST]! += 1
        continue
      }
      at[kept] = at[n]!
      length[kept] = length[n]!
      source[kept] = source[n]!
      tos[kept] = tos[n]!
      kept += 1
    }
    return kept
  }

  #count(): number {
    return this.#waiting === null ? 0 : waitingCount(this.#waiting)
  }

  #nowMicros(): number {
    return this.#parts.nowMicros[0]! + this.#parts.offsetMicros | 0
  }
}
