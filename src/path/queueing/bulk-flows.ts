// hot: finds the bulk flows among those that enter the tunnel, with a leaky bucket for each flow hash.
import { elapsedMs, MS_MASK } from './codel.ts'

/** A flow becomes bulk when it is BULK_BYTES ahead of this rate. It is low, because many streams may share a slow link. */
export const LIGHT_BYTES_PER_MS = 25
export const BULK_BYTES = 128 << 10
/** The bucket of a bulk flow leaks more slowly, so that the flow keeps its class between two requests. */
export const BULK_BYTES_PER_MS = 6
/** A flow or socket that has sent nothing for this long, and has no queue, can be given away without reordering. */
export const IDLE_MS = 1000
/** What a flow must send between two signals. It leaves TCP enough segments to detect a loss without a timeout. */
export const SIGNAL_BYTES = 64 << 10
export const TRACKED_FLOWS = 8192
export const LIGHT = -1
export const NO_SOCKET = -1

const LEVEL_MAX = 2 * BULK_BYTES
/** Any bucket is empty after this time. */
export const EMPTY_MS = Math.ceil(LEVEL_MAX / BULK_BYTES_PER_MS)

// The words of a flow. A hash selects a set of four flows, which share a cache line.
const HASH = 0
const LEVEL = 1
const ADDED_MS = 2
/** The bulk socket plus 1, or 0. */
const SOCKET = 3
const WORDS = 4
const SET_WORDS = 4 * WORDS

export interface Backlogs {
  isBacklogged(socket: number, nowMs: number): boolean
}

export class BulkFlows {
  readonly #words = new Int32Array(TRACKED_FLOWS * WORDS)
  /** By flow: the time of its last signal. */
  readonly #signaledMs = new Int32Array(TRACKED_FLOWS)
  readonly #sockets: Backlogs

  constructor(sockets: Backlogs) {
    this.#sockets = sockets
  }

  /** Adds `bytes`, which may be 0, to the flow's bucket. Returns LIGHT, or the row of a bulk flow, which needs a socket. */
  add(hash: number, bytes: number, nowMs: number): number {
    const words = this.#words
    const set = hash >> 8 & TRACKED_FLOWS * WORDS - SET_WORDS
    let row = set
    while (row < set + SET_WORDS && words[row + HASH] !== hash) row += WORDS
    if (row === set + SET_WORDS) row = bytes === 0 ? -1 : this.#replace(set, hash, nowMs)
    if (row < 0) return LIGHT
    const level = this.#levelOf(row, nowMs)
    if (level === 0) words[row + SOCKET] = 0
    if (bytes > 0) {
      words[row + LEVEL] = Math.min(level + bytes, LEVEL_MAX)
      words[row + ADDED_MS] = nowMs
    }
    return level >= BULK_BYTES || words[row + SOCKET] !== 0 ? row : LIGHT
  }

  /** NO_SOCKET for a flow that has just become bulk. */
  socketOf(row: number): number {
    return this.#words[row + SOCKET]! - 1
  }

  setSocket(row: number, socket: number): void {
    this.#words[row + SOCKET] = socket + 1
  }

  /**
   * Records a signal and returns true, unless the flow has sent too little since its last one to have caused the queue,
   * or has not had `reactionMs` to respond to it.
   */
  takeSignal(row: number, reactionMs: number, nowMs: number): boolean {
    const flow = row >> 2
    if (this.#words[row + LEVEL]! < BULK_BYTES || elapsedMs(this.#signaledMs[flow]!, nowMs) < reactionMs) return false
    this.#words[row + LEVEL] = BULK_BYTES - SIGNAL_BYTES
    this.#signaledMs[flow] = nowMs
    return true
  }

  #levelOf(row: number, nowMs: number): number {
    const level = this.#words[row + LEVEL]!
    const idleMs = Math.min(elapsedMs(this.#words[row + ADDED_MS]!, nowMs), EMPTY_MS)
    const socket = this.socketOf(row)
    if (socket === NO_SOCKET) return Math.max(0, level - idleMs * LIGHT_BYTES_PER_MS)
    // A flow that waits for its own queue only seems slow.
    if (idleMs < EMPTY_MS && this.#sockets.isBacklogged(socket, nowMs)) return level
    return Math.max(0, level - idleMs * BULK_BYTES_PER_MS)
  }

  /** Takes the emptiest row of the set, but never that of an active bulk flow, which would be reordered. Returns it, or -1. */
  #replace(set: number, hash: number, nowMs: number): number {
    const words = this.#words
    let best = -1
    let lowest = LEVEL_MAX + 1
    for (let row = set; row < set + SET_WORDS && lowest > 0; row += WORDS) {
      const level = this.#levelOf(row, nowMs)
      const isBulk = level >= BULK_BYTES || (level > 0 && words[row + SOCKET] !== 0)
      if (level >= lowest || (isBulk && elapsedMs(words[row + ADDED_MS]!, nowMs) < IDLE_MS)) continue
      best = row
      lowest = level
    }
    if (best < 0) return -1
    words[best + HASH] = hash
    words[best + LEVEL] = 0
    this.#signaledMs[best >> 2] = nowMs - EMPTY_MS & MS_MASK
    return best
  }
}
