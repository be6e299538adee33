// hot: finds the bulk flows among those that enter the tunnel, with a leaky bucket for each flow hash.
import { elapsedMs } from './codel.ts'

/** A flow becomes bulk when it is BULK_BYTES ahead of this rate. It is low, because many streams may share a slow link. */
export const LIGHT_BYTES_PER_MS = 25
export const BULK_BYTES = 128 << 10
/** A flow is light again when its bucket is empty, or when it has added nothing for this long. */
export const IDLE_MS = 1000
/** The same while its socket has a queue. */
export const BACKLOG_MS = 10_000
export const TRACKED_FLOWS = 8192
export const LIGHT = -1

// The words of a flow. A hash selects a set of four flows, which share a cache line.
const HASH = 0
const LEVEL = 1
const ADDED_MS = 2
/** The bulk socket plus 1, or 0. */
const SOCKET = 3
const WORDS = 4
const SET_WORDS = 4 * WORDS

export interface SocketSource {
  assign(peer: number, nowMs: number): number
  isBacklogged(socket: number, nowMs: number): boolean
}

export class BulkFlows {
  readonly #words = new Int32Array(TRACKED_FLOWS * WORDS)
  readonly #sockets: SocketSource

  constructor(sockets: SocketSource) {
    this.#sockets = sockets
  }

  /** Adds `bytes`, which may be 0, to the flow's bucket. Returns its bulk socket, or LIGHT. */
  add(hash: number, bytes: number, peer: number, nowMs: number): number {
    const words = this.#words
    const set = hash >> 8 & TRACKED_FLOWS * WORDS - SET_WORDS
    let row = set
    while (row < set + SET_WORDS && words[row + HASH] !== hash) row += WORDS
    if (row === set + SET_WORDS) row = bytes === 0 ? -1 : this.#replace(set, hash, nowMs)
    if (row < 0) return LIGHT
    const level = this.#levelOf(row, nowMs)
    if (level === 0) words[row + SOCKET] = 0
    else if (level >= BULK_BYTES && words[row + SOCKET] === 0) {
      words[row + SOCKET] = this.#sockets.assign(peer, nowMs) + 1
    }
    if (bytes > 0) {
      words[row + LEVEL] = Math.min(level + bytes, 2 * BULK_BYTES)
      words[row + ADDED_MS] = nowMs
    }
    return words[row + SOCKET]! - 1
  }

  #levelOf(row: number, nowMs: number): number {
    const idleMs = elapsedMs(this.#words[row + ADDED_MS]!, nowMs)
    const socket = this.#words[row + SOCKET]! - 1
    // A flow that waits for its own queue only seems slow.
    if (socket >= 0 && idleMs < BACKLOG_MS && this.#sockets.isBacklogged(socket, nowMs))
      return this.#words[row + LEVEL]!
    return idleMs >= IDLE_MS ? 0 : Math.max(0, this.#words[row + LEVEL]! - idleMs * LIGHT_BYTES_PER_MS)
  }

  /** Takes the emptiest row of the set, but never that of a bulk flow, which would be reordered. Returns it, or -1. */
  #replace(set: number, hash: number, nowMs: number): number {
    let best = -1
    let lowest = BULK_BYTES
    for (let row = set; row < set + SET_WORDS && lowest > 0; row += WORDS) {
      const level = this.#levelOf(row, nowMs)
      if (level >= lowest || (level > 0 && this.#words[row + SOCKET] !== 0)) continue
      best = row
      lowest = level
    }
    if (best < 0) return -1
    this.#words[best + HASH] = hash
    this.#words[best + LEVEL] = 0
    return best
  }
}
