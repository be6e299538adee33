// hot: TAP reads and writes that share a system call. For one or two frames io_uring costs more than plain calls, so
// the first frames of a batch do not use it.
import { EIO } from '../constants.ts'
import { IOVEC_OCTETS, writeGather, writePointer } from './message-header.ts'
import type { PortWrites } from './port.ts'
import {
  makeAddressed, makeRoom, type Ring, TAP_SLOT_OCTETS, VNET_HEADER_OCTETS,
} from './ring.ts'
import { type Uring, URING_ENTRIES } from './uring.ts'

/** How many writes of a batch use plain calls. */
const PLAIN_FRAMES = 2
/**
 * A longer frame is a GSO packet: a call is cheap compared with copying it, and it is best handled while it is in the
 * cache.
 */
export const BATCHED_OCTETS_MAX = 9216
/** The number of reads in the first run; each further run has twice as many. */
const FIRST_READS = 4
/** Each read needs space for the largest frame, but a small frame touches only one page of it. */
const READ_SLOTS = 64
/** The virtio header and the longest headers of a GRO packet. */
const HEAD_OCTETS_MAX = 192
const VECTORS_MAX = 1024

export class BatchedReads {
  readonly #ring: Ring
  readonly #uring: Uring
  readonly #slots: number
  #used = 0

  constructor(ring: Ring, uring: Uring) {
    this.#ring = ring
    this.#uring = uring
    this.#slots = makeRoom(ring, READ_SLOTS * TAP_SLOT_OCTETS)
    for (let slot = 0; slot < READ_SLOTS; slot++) makeAddressed(ring, this.#slots + slot * TAP_SLOT_OCTETS)
  }

  get hasRoom(): boolean {
    return this.#used < READ_SLOTS
  }

  /** Call when no frame that was read is needed any more. */
  release(): void {
    this.#used = 0
  }

  /** Continues a batch that has `count` frames, as FramePort.receive() does. Returns how many it has now. */
  read(fd: number, count: number, countMax: number): number {
    const ring = this.#ring
    const uring = this.#uring
    for (let wanted = FIRST_READS; count < countMax && this.hasRoom; wanted *= 2) {
      const first = this.#used
      const reads = Math.min(wanted, countMax - count, READ_SLOTS - first)
      for (let i = 0; i < reads; i++) uring.queueRead(fd, this.#slots + (first + i) * TAP_SLOT_OCTETS, TAP_SLOT_OCTETS)
      uring.run()
      let isLast = false
      // A read may have found a frame even if an earlier one found nothing.
      for (let i = 0; i < reads; i++) {
        const octets = uring.results[i]!
        if (octets < 0 || octets > BATCHED_OCTETS_MAX) isLast = true
        if (octets < 0) {
          ring.isFullRead[0] = 0
          continue
        }
        ring.at[count] = this.#slots + (first + i) * TAP_SLOT_OCTETS + VNET_HEADER_OCTETS
        ring.length[count] = Math.max(0, octets - VNET_HEADER_OCTETS)
        ring.taken[0]! += (octets + 63) & ~63
        count += 1
        this.#used = first + i + 1
      }
      if (isLast) break
    }
    return count
  }
}

export class BatchedWrites implements PortWrites {
  onRefused: PortWrites['onRefused'] = null
  readonly #ring: Ring
  readonly #uring: Uring
  readonly #low: number
  readonly #heads: number
  readonly #vectors: number
  /** For each queued write: its number of pieces, and the bytes of its head and of all pieces. */
  readonly #pieces = new Int32Array(URING_ENTRIES)
  readonly #headOctets = new Int32Array(URING_ENTRIES)
  readonly #bodyOctets = new Int32Array(URING_ENTRIES)
  #waiting = 0
  #vectorsUsed = 0
  #plainLeft = PLAIN_FRAMES

  constructor(ring: Ring, uring: Uring) {
    this.#ring = ring
    this.#uring = uring
    this.#low = (ring.base % 2 ** 32) | 0
    this.#heads = makeRoom(ring, URING_ENTRIES * HEAD_OCTETS_MAX)
    this.#vectors = makeRoom(ring, VECTORS_MAX * IOVEC_OCTETS)
    for (let i = 0; i < VECTORS_MAX; i++) writePointer(ring, this.#vectors + i * IOVEC_OCTETS, 0)
  }

  /**
   * Queues a write of FramePort.gather(). If it returns false, the caller must write it now, and nothing is queued
   * before it.
   */
  queue(fd: number, headAt: number, headOctets: number, pieceAt: Int32Array, pieceOctets: Int32Array,
    first: number, count: number): boolean {
    if (this.#plainLeft > 0) {
      this.#plainLeft -= 1
      return false
    }
    if (headOctets > HEAD_OCTETS_MAX || count * pieceOctets[first]! > BATCHED_OCTETS_MAX) {
      this.drain()
      return false
    }
    if (this.#waiting === URING_ENTRIES || this.#vectorsUsed + 1 + count > VECTORS_MAX) this.drain()
    const n = this.#waiting
    const { octets, view } = this.#ring
    // The caller writes its next head to the same place.
    const head = this.#heads + n * HEAD_OCTETS_MAX
    for (let i = 0; i < headOctets; i++) octets[head + i] = octets[headAt + i]!
    const vectors = this.#vectors + this.#vectorsUsed * IOVEC_OCTETS
    this.#bodyOctets[n] = writeGather(view, vectors, this.#low, head, headOctets, pieceAt, pieceOctets, first, count)
    this.#headOctets[n] = headOctets
    this.#pieces[n] = count
    this.#uring.queueWrite(fd, vectors, 1 + count)
    this.#vectorsUsed += 1 + count
    this.#waiting = n + 1
    return true
  }

  flush(): void {
    this.drain()
    this.#plainLeft = PLAIN_FRAMES
  }

  /** Writes what is queued. The batch continues. */
  drain(): void {
    if (this.#waiting === 0) return
    this.#uring.run()
    for (let n = 0; n < this.#waiting; n++) {
      const result = this.#uring.results[n]!
      const headOctets = this.#headOctets[n]!
      if (result === headOctets + this.#bodyOctets[n]!) continue
      const frames = this.#pieces[n]!
      this.onRefused?.(result < 0 ? -result : EIO, frames,
        frames * (headOctets - VNET_HEADER_OCTETS) + this.#bodyOctets[n]!)
    }
    this.#waiting = 0
    this.#vectorsUsed = 0
  }
}
