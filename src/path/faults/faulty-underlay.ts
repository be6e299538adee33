// hot: a substitute for the underlay port, installed only while there are faults. It drops, duplicates and delays
// single outgoing datagrams, and discards those from partitioned peers. It sees single datagrams, because the real port
// builds and splits UDP GSO batches.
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

/** The Ethernet, IPv4 and UDP headers of a datagram: a rate counts the same bytes as the device would. */
const OUTER_OCTETS = 14 + 20 + 8
const OUTER_BYTES_IPV6 = 14 + 40 + 8
/** The buffer for datagrams that are released together, until they are sent. The largest datagram fits. */
const STAGE_OCTETS = 256 << 10
/** The kernel's timeout is in milliseconds, so a datagram that is due within half of one counts as due. */
const EARLY_MICROS = 500

/** Which faults apply to which peers. */
export type Aims = Readonly<{
  faults: readonly Fault[]
  /** By destination: a bit for each of the faults. */
  masks: Int32Array
  /** By destination: 1 if it is an IPv6 VTEP. */
  isIpv6: Uint8Array
  /** The addresses from which nothing is accepted, and the fault that each belongs to. */
  cut: Int32Array
  cutBy: Int32Array
  /** The fault that partitions all peers, or -1. */
  cutsAll: number
}>

type Parts = Readonly<{
  ring: Ring
  underlay: Underlay
  counters: Counters
  /** The time of this poll iteration, at index 0, and its offset to the clock that all writers share. */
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
  /** Datagrams and bytes that were counted as sent, but were not. */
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
   * Sets the faults, between two poll iterations. Delayed datagrams keep waiting.
   * @param moved the new numbers of destinations, if they have changed: see renumber()
   */
  makeAimed(aims: Aims, moved: Int32Array | null): void {
    this.#aims = aims
    if (this.#waiting !== null && moved !== null) renumber(this.#waiting, moved)
    if (this.#waiting === null && aims.faults.some(canHold)) this.#waiting = makeWaiting()
  }

  /** Whether it is no longer needed: there is no fault, and no datagram is delayed. */
  get isIdle(): boolean {
    return this.#aims.faults.length === 0 && this.#count() === 0
  }

  /** Frees the memory for delayed datagrams. */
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
      // In one UDP GSO batch, the copies would appear as one packet in a capture of the device.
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

  /** The time until the next datagram is due, in whole milliseconds, or `idleMs` if that is shorter. */
  waitMs(idleMs: number): number {
    if (this.#count() === 0) return idleMs
    const micros = firstDueMicros(this.#waiting!) - this.#nowMicros() | 0
    if (micros <= EARLY_MICROS) return 0
    const ms = Math.round(micros / 1000)
    return ms < idleMs ? ms : idleMs
  }

  /** Queues all datagrams that are due. Returns how many; the caller flushes. */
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

  /** Removes the datagrams of partitioned peers from a batch. Returns how many are left. */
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
