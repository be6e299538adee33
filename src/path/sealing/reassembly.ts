// hot: the pieces of encrypted GSO packets wait here until their record is complete. Nothing in it is authenticated
// before that.
import { makeAddressed, makeRoom, type Ring } from '../../kernel/io/ring.ts'
import {
  copySealed, isSameRecord, pieceNumber, pieceOffset, RECORD_PIECES_MAX, recordPieces, SEALED_HEADER_OCTETS,
} from '../../wire/sealed.ts'
import { type Counters, DROP_SEALED_INCOMPLETE, DROP_SEALED_REPLAYED } from '../counters.ts'

/** How many records one worker reassembles at once. A further one evicts the oldest. */
export const REASSEMBLED_MAX = 64
const WAIT_SECONDS = 2
const HEADER_OCTETS = 32
/** The odd stride keeps the slots off the same cache sets. */
const SLOT_OCTETS = 65_536 + 192
const ECN_CONGESTION = 3

export class Reassembly {
  /** The outer TOS byte of each record: marked as congested if any piece was. */
  readonly tos = new Uint8Array(REASSEMBLED_MAX)
  readonly #ring: Ring
  readonly #counters: Counters
  readonly #headers: number
  readonly #records: number
  /** The number of pieces received; 0 if the slot is free. */
  readonly #count = new Int32Array(REASSEMBLED_MAX)
  readonly #has = new Uint8Array(REASSEMBLED_MAX * RECORD_PIECES_MAX)
  readonly #source = new Int32Array(REASSEMBLED_MAX)
  readonly #sinceSeconds = new Int32Array(REASSEMBLED_MAX)
  readonly #order = new Int32Array(REASSEMBLED_MAX)
  #begun = 0
  #latest = 0

  constructor(ring: Ring, counters: Counters) {
    this.#ring = ring
    this.#counters = counters
    this.#headers = makeRoom(ring, REASSEMBLED_MAX * HEADER_OCTETS)
    this.#records = makeRoom(ring, REASSEMBLED_MAX * SLOT_OCTETS)
    for (let slot = 0; slot < REASSEMBLED_MAX; slot++) makeAddressed(ring, this.recordAt(slot))
  }

  /** Whether a record is incomplete. */
  get isWaiting(): boolean {
    for (let slot = 0; slot < REASSEMBLED_MAX; slot++) if (this.#count[slot] !== 0) return true
    return false
  }

  /** The number of incomplete records. */
  get used(): number {
    let used = 0
    for (let slot = 0; slot < REASSEMBLED_MAX; slot++) if (this.#count[slot] !== 0) used += 1
    return used
  }

  recordAt(slot: number): number {
    return this.#records + slot * SLOT_OCTETS
  }

  /** Slot of the record that the datagram at `at` is a piece of, or -1. */
  find(at: number, source: number): number {
    for (let i = 0; i < REASSEMBLED_MAX; i++) {
      const slot = (this.#latest + i) % REASSEMBLED_MAX
      if (this.#count[slot] !== 0 && this.#source[slot] === source
        && isSameRecord(this.#ring.view, at, this.#headers + slot * HEADER_OCTETS)) return slot
    }
    return -1
  }

  /** Takes a slot for the datagram's record: the first free one, which is likely to be in the cache. */
  begin(at: number, source: number, tos: number, nowSeconds: number): number {
    let slot = 0
    for (let other = 1; other < REASSEMBLED_MAX && this.#count[slot] !== 0; other++) {
      if (this.#count[other] === 0 || (this.#order[other]! - this.#order[slot]! | 0) < 0) slot = other
    }
    this.#giveUp(slot)
    copySealed(this.#ring.view, this.#headers + slot * HEADER_OCTETS, at, 0)
    this.#has.fill(0, slot * RECORD_PIECES_MAX, (slot + 1) * RECORD_PIECES_MAX)
    this.#source[slot] = source
    this.#sinceSeconds[slot] = nowSeconds
    this.#order[slot] = this.#begun = this.#begun + 1 | 0
    this.tos[slot] = tos
    return slot
  }

  /** Returns whether the record is now complete. If so, it stays valid until the next `begin()`. */
  add(slot: number, at: number, octets: number, tos: number): boolean {
    const { view } = this.#ring
    const piece = slot * RECORD_PIECES_MAX + pieceNumber(view, at)
    if (this.#has[piece] === 1) {
      this.#counters[DROP_SEALED_REPLAYED]! += 1
      return false
    }
    this.#has[piece] = 1
    this.#latest = slot
    if ((tos & 3) === ECN_CONGESTION) this.tos[slot] = tos
    const from = at + SEALED_HEADER_OCTETS
    this.#ring.octets.copyWithin(this.recordAt(slot) + pieceOffset(view, at), from, from + octets)
    this.#count[slot]! += 1
    if (this.#count[slot]! < recordPieces(view, at)) return false
    this.#count[slot] = 0
    return true
  }

  /** Discards the records that have waited too long. */
  age(nowSeconds: number): void {
    for (let slot = 0; slot < REASSEMBLED_MAX; slot++) {
      if (nowSeconds - this.#sinceSeconds[slot]! >= WAIT_SECONDS) this.#giveUp(slot)
    }
  }

  #giveUp(slot: number): void {
    this.#counters[DROP_SEALED_INCOMPLETE]! += this.#count[slot]!
    this.#count[slot] = 0
  }
}
