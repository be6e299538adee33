// hot: which sequence numbers have been seen: RFC 6479, with a window for each lane of a sender
//
// All workers share the windows, because an attacker who replays a datagram chooses its source port, and so the worker.
// Otherwise a lane normally reaches one worker, so its lock is not contended.
import { sealedLane, SEQUENCE_HIGH, SEQUENCE_LOW } from '../../wire/sealed.ts'
import { LEDGER_FACTOR, LEDGER_OFFSET } from './ledger.ts'

const BLOCKS = 128
const BLOCK_BITS = 32
/** By how many records one may be overtaken in its lane. */
export const REPLAY_WINDOW_RECORDS = (BLOCKS - 1) * BLOCK_BITS
/** Words of a lane: the number of its newest block, as a double; its lock; its blocks. */
const LOCK = 2
const FIRST_BLOCK = 4
const LANE_WORDS = FIRST_BLOCK + BLOCKS

export type ReplayWindows = Readonly<{
  lanes: number
  words: Int32Array
  doubles: Float64Array
  /** Index of the first lane's mark in the ledger, or -1. */
  markAt: number
  /** By lane. A worker replaces them with its view of the ledger. */
  marks: Float64Array
}>

export function makeReplayWindows(lanes: number, markAt = -1): ReplayWindows {
  const memory = new SharedArrayBuffer(lanes * LANE_WORDS * 4)
  return { lanes, words: new Int32Array(memory), doubles: new Float64Array(memory), markAt,
    marks: new Float64Array(lanes) }
}

/** In unused windows, treats every number below `mark` as seen: an earlier process may have accepted it. */
export function skipBelow(windows: ReplayWindows, lane: number, mark: number): void {
  const { doubles, words } = windows
  const row = lane * LANE_WORDS
  const block = Math.floor(mark / BLOCK_BITS)
  doubles[row >> 1] = block
  words.fill(-1, row + FIRST_BLOCK, row + LANE_WORDS)
  words[row + FIRST_BLOCK + block % BLOCKS] = ~(-1 << mark % BLOCK_BITS)
}

/** Whether the record with this header was seen, or is too old to be checked. Its lane must be one of `windows`. */
export function isReplayed(windows: ReplayWindows, view: DataView, headerAt: number): boolean {
  const { doubles, words } = windows
  const row = sealedLane(view, headerAt) * LANE_WORDS
  const low = view.getInt32(headerAt + SEQUENCE_LOW)
  const behind = doubles[row >> 1]! - (view.getUint16(headerAt + SEQUENCE_HIGH) * 2 ** 27 + (low >>> 5))
  return behind >= BLOCKS || (behind >= 0 && (words[row + FIRST_BLOCK + (low >>> 5 & BLOCKS - 1)]! >> (low & 31) & 1) === 1)
}

/** Records an authenticated record. Returns false if it is a replay. */
export function admit(windows: ReplayWindows, view: DataView, headerAt: number): boolean {
  const { doubles, marks, words } = windows
  const lane = sealedLane(view, headerAt)
  const row = lane * LANE_WORDS
  while (Atomics.exchange(words, row + LOCK, 1) === 1) Atomics.wait(words, row + LOCK, 1, 0.05)
  const isNew = !isReplayed(windows, view, headerAt)
  if (isNew) {
    const low = view.getInt32(headerAt + SEQUENCE_LOW)
    const ahead = view.getUint16(headerAt + SEQUENCE_HIGH) * 2 ** 27 + (low >>> 5) - doubles[row >> 1]!
    for (let i = 0; i < ahead && i < BLOCKS; i++) words[row + FIRST_BLOCK + ((low >>> 5) - i & BLOCKS - 1)] = 0
    if (ahead > 0) doubles[row >> 1]! += ahead
    words[row + FIRST_BLOCK + (low >>> 5 & BLOCKS - 1)]! |= 1 << (low & 31)
    const mark = (view.getUint16(headerAt + SEQUENCE_HIGH) * 2 ** 32 + (low >>> 0) + 1) * LEDGER_FACTOR + LEDGER_OFFSET
    if (mark > marks[lane]!) marks[lane] = mark
  }
  Atomics.store(words, row + LOCK, 0)
  return isNew
}
