// hot: the way of a frame between an endpoint's TAP device and the ring
import { EAGAIN } from '../constants.ts'
import { close, read, write, writev } from '../syscalls.ts'
import { IOVEC_LENGTH, IOVEC_OCTETS, writeGather, writePointer, writePointerLow } from './message-header.ts'
import { type FramePort, PIECES_MAX } from './port.ts'
import {
  ADDRESS_STEP_OCTETS, makeAddressedRoom, type Ring, TAP_SLOT_OCTETS, VNET_HEADER_OCTETS,
} from './ring.ts'
import { BATCHED_OCTETS_MAX, type BatchedReads, type BatchedWrites } from './tap-batches.ts'

/** Frames of one read of a TAP, so that one endpoint cannot keep the others waiting. */
const TAP_BATCH_FRAMES = 64
/** Small frames before io_uring takes over. It reads ahead, which is wasted on the few requests of a light load. */
const PLAIN_READS = 8
/** Four super-frames: what is read is sent before it leaves the second-level cache. */
const AREA_OCTETS = 1 << 18

/** What all TAPs of one worker share: each reads behind what is still needed, see ring.taken. */
type TapArea = {
  readonly frames: number
  /** Vectors of one gathered write. */
  readonly vectors: number
  /** null: each frame has a system call of its own. */
  reads: BatchedReads | null
  writes: BatchedWrites | null
}

/** The room that TAPs are read into. */
export function makeTapFrames(ring: Ring): number {
  return makeAddressedRoom(ring, AREA_OCTETS)
}

export function makeTapArea(ring: Ring, frames = makeTapFrames(ring)): TapArea {
  const area = {
    frames,
    vectors: makeAddressedRoom(ring, (1 + PIECES_MAX) * IOVEC_OCTETS),
    reads: null,
    writes: null,
  }
  for (let i = 0; i <= PIECES_MAX; i++) writePointer(ring, area.vectors + i * IOVEC_OCTETS, 0)
  return area
}

export class TapPort implements FramePort {
  readonly fd: number
  readonly #ring: Ring
  readonly #area: TapArea
  readonly #low: number

  /** @param area from makeTapArea, shared by all TAPs of the ring */
  constructor(ring: Ring, area: TapArea, fd: number) {
    this.#ring = ring
    this.#low = (ring.base % 2 ** 32) | 0
    this.#area = area
    this.fd = fd
  }

  receive(expectsOne = false): number {
    const ring = this.#ring
    const end = this.#area.frames + AREA_OCTETS - TAP_SLOT_OCTETS
    let at = this.#area.frames + ring.taken[0]!
    let count = 0
    let smallFrames = 0
    const { reads, writes } = this.#area
    ring.isFullRead[0] = expectsOne ? 0 : 1
    writes?.drain() // they share one queue
    if (ring.taken[0] === 0) reads?.release()
    while (count < TAP_BATCH_FRAMES && at <= end) {
      if (smallFrames === PLAIN_READS && reads?.hasRoom === true) {
        ring.taken[0] = at - this.#area.frames
        return reads.read(this.fd, count, TAP_BATCH_FRAMES)
      }
      const octets = read(this.fd, ring.addresses[at / ADDRESS_STEP_OCTETS] as number,
        TAP_SLOT_OCTETS)
      if (octets < 0) {
        ring.isFullRead[0] = 0
        if (count === 0 && octets !== -EAGAIN) return octets
        break
      }
      ring.at[count] = at + VNET_HEADER_OCTETS
      ring.length[count] = octets - VNET_HEADER_OCTETS
      count += 1
      smallFrames = octets <= BATCHED_OCTETS_MAX ? smallFrames + 1 : 0
      at = (at + octets + 63) & ~63
      if (expectsOne) break
    }
    ring.taken[0] = at - this.#area.frames
    return count
  }

  send(at: number, lengthOctets: number): number {
    this.#area.writes?.drain()
    const start = at - VNET_HEADER_OCTETS
    const bytes = lengthOctets + VNET_HEADER_OCTETS
    const address = start % ADDRESS_STEP_OCTETS === 0 ? this.#ring.addresses[start / ADDRESS_STEP_OCTETS] : undefined
    const result = typeof address === 'number' ? write(this.fd, address, bytes) : this.#writeVector(start, bytes)
    return result < 0 ? result : 0
  }

  /** For an offset that has no entry in ring.addresses: computing its address would allocate a number. */
  #writeVector(start: number, bytes: number): number {
    const { addresses, view } = this.#ring
    const { vectors } = this.#area
    writePointerLow(view, vectors, this.#low + start)
    view.setInt32(vectors + IOVEC_LENGTH, bytes, true)
    return writev(this.fd, addresses[vectors / ADDRESS_STEP_OCTETS] as number, 1)
  }

  gather(headAt: number, headOctets: number, pieceAt: Int32Array, pieceOctets: Int32Array,
    first: number, count: number): number {
    const ring = this.#ring
    if (this.#area.writes?.queue(this.fd, headAt, headOctets, pieceAt, pieceOctets, first, count) === true) return 0
    writeGather(ring.view, this.#area.vectors, this.#low, headAt, headOctets, pieceAt, pieceOctets, first, count)
    const vectors = ring.addresses[this.#area.vectors / ADDRESS_STEP_OCTETS] as number
    const result = writev(this.fd, vectors, 1 + count)
    return result < 0 ? result : 0
  }

  close(): void {
    this.#area.writes?.drain()
    close(this.fd)
  }
}
