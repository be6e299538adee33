// hot: delayed datagrams: copies in a fixed-size memory, as chains of blocks, and a heap ordered by due time.
import type { Underlay } from '../../kernel/io/port.ts'
import type { Ring } from '../../kernel/io/ring.ts'

/** The limit for all delayed datagrams of one worker, including the unused ends of blocks. */
export const WAITING_OCTETS_MAX = 8 << 20

const BLOCK_SHIFT = 7
const BLOCK_WORDS = 1 << BLOCK_SHIFT
const BLOCKS = WAITING_OCTETS_MAX / 4 / BLOCK_WORDS

// A chain starts with these words. The head and the body follow, each with up to 3 bytes before and after it, so that
// whole words can be copied.
const DUE = 0
/** Of two datagrams that are due together, the earlier arrival goes first. */
const ORDER = 1
const DESTINATION = 2
const FLOW = 3
const TOS = 4
/** The bytes before the head in its first word; likewise for the body. */
const HEAD_LEAD = 5
const HEAD_OCTETS = 6
const BODY_LEAD = 7
const BODY_OCTETS = 8
/** 1 if it duplicates another datagram, and so must not share a UDP GSO batch with it. */
const IS_COPY = 9
const ROW_WORDS = 10
/** The extra words that the head and the body may need because of their alignment. */
const SPARE_WORDS = 4

const COUNT = 0
const FREE = 1
const FREE_COUNT = 2
const COME = 3
/** Where the next word is read or written. */
const CURSOR = 4

export type Waiting = Readonly<{
  words: Int32Array
  /** For each block, the next one in its chain or in the free list; -1 for none. */
  next: Int32Array
  /** The first block of each chain, by due time. */
  heap: Int32Array
  state: Int32Array
}>

export function makeWaiting(): Waiting {
  const next = Int32Array.from({ length: BLOCKS }, (_, block) => block + 1)
  next[BLOCKS - 1] = -1
  return { words: new Int32Array(BLOCKS * BLOCK_WORDS), next, heap: new Int32Array(BLOCKS),
    state: Int32Array.of(0, 0, BLOCKS, 0, 0) }
}

export function waitingCount(waiting: Waiting): number {
  return waiting.state[COUNT]!
}

/** Whether this many copies of a datagram would fit. */
export function hasRoom(waiting: Waiting, octets: number, copies: number): boolean {
  const words = ROW_WORDS + (octets >> 2) + SPARE_WORDS
  return Math.ceil(words / BLOCK_WORDS) * copies <= waiting.state[FREE_COUNT]!
}

/** Keeps a copy until `dueMicros`. The caller has checked hasRoom(). */
export function hold(waiting: Waiting, ring: Ring, dueMicros: number, destination: number,
  flow: number, tos: number, headAt: number, headOctets: number, bodyAt: number,
  bodyOctets: number, isCopy: number): void {
  const { heap, next, state, words } = waiting
  const headWords = wordsOf(headAt & 3, headOctets)
  const bodyWords = wordsOf(bodyAt & 3, bodyOctets)
  const first = state[FREE]!
  const row = first * BLOCK_WORDS
  words[row + DUE] = dueMicros
  words[row + ORDER] = state[COME]!
  words[row + DESTINATION] = destination
  words[row + FLOW] = flow
  words[row + TOS] = tos
  words[row + HEAD_LEAD] = headAt & 3
  words[row + HEAD_OCTETS] = headOctets
  words[row + BODY_LEAD] = bodyAt & 3
  words[row + BODY_OCTETS] = bodyOctets
  words[row + IS_COPY] = isCopy
  state[COME] = state[COME]! + 1 | 0
  state[CURSOR] = row + ROW_WORDS
  copyIn(waiting, ring.words, headAt >> 2, headWords)
  copyIn(waiting, ring.words, bodyAt >> 2, bodyWords)
  const last = (state[CURSOR]! - 1) >> BLOCK_SHIFT
  state[FREE] = next[last]!
  state[FREE_COUNT]! -= Math.ceil((ROW_WORDS + headWords + bodyWords) / BLOCK_WORDS)
  next[last] = -1
  heap[state[COUNT]!] = first
  state[COUNT]! += 1
  rise(waiting, state[COUNT]! - 1)
}

/** When the first datagram is due; there must be one. */
export function firstDueMicros(waiting: Waiting): number {
  return waiting.words[waiting.heap[0]! * BLOCK_WORDS + DUE]!
}

/** Whether the first datagram is a duplicate. If so, the underlay's queue must be sent before it. */
export function isFirstCopy(waiting: Waiting): boolean {
  return waiting.words[waiting.heap[0]! * BLOCK_WORDS + IS_COPY] !== 0
}

/** How many bytes of the ring the first datagram needs in order to be released. */
export function firstOctets(waiting: Waiting): number {
  const { words } = waiting
  const row = waiting.heap[0]! * BLOCK_WORDS
  return 4 * (wordsOf(words[row + HEAD_LEAD]!, words[row + HEAD_OCTETS]!)
    + wordsOf(words[row + BODY_LEAD]!, words[row + BODY_OCTETS]!))
}

/** Releases the first datagram: copies it into the ring at `at`, a multiple of 4, and queues it. */
export function letFirstGo(waiting: Waiting, ring: Ring, at: number, underlay: Underlay): void {
  const { next, state, words } = waiting
  const first = takeFirst(waiting)
  const row = first * BLOCK_WORDS
  const headLead = words[row + HEAD_LEAD]!
  const headOctets = words[row + HEAD_OCTETS]!
  const bodyLead = words[row + BODY_LEAD]!
  const bodyOctets = words[row + BODY_OCTETS]!
  const headWords = wordsOf(headLead, headOctets)
  const bodyWords = wordsOf(bodyLead, bodyOctets)
  state[CURSOR] = row + ROW_WORDS
  copyOut(waiting, ring.words, at >> 2, headWords + bodyWords)
  const destination = words[row + DESTINATION]!
  if (destination >= 0) {
    underlay.queue(destination, words[row + FLOW]!, words[row + TOS]!, at + headLead, headOctets,
      at + headWords * 4 + bodyLead, bodyOctets)
  }
  next[(state[CURSOR]! - 1) >> BLOCK_SHIFT] = state[FREE]!
  state[FREE] = first
  state[FREE_COUNT]! += Math.ceil((ROW_WORDS + headWords + bodyWords) / BLOCK_WORDS)
}

/**
 * Renumbers the destinations. `moved` has the new number of each, or -1 if it is gone; its datagrams are then discarded
 * when they are due.
 */
export function renumber(waiting: Waiting, moved: Int32Array): void {
  for (let n = 0; n < waiting.state[COUNT]!; n++) {
    const at = waiting.heap[n]! * BLOCK_WORDS + DESTINATION
    const before = waiting.words[at]!
    if (before >= 0) waiting.words[at] = moved[before]!
  }
}

/** The words that hold this many bytes after `lead` others. */
function wordsOf(lead: number, octets: number): number {
  return (lead + octets + 3) >> 2
}

/** Copies words from `from` into the chain, at the cursor. */
function copyIn(waiting: Waiting, from: Int32Array, at: number, count: number): void {
  const { state, words } = waiting
  let cursor = state[CURSOR]!
  for (let n = 0; n < count; n++) {
    if ((cursor & BLOCK_WORDS - 1) === 0) cursor = nextBlock(waiting, cursor)
    words[cursor] = from[at + n]!
    cursor += 1
  }
  state[CURSOR] = cursor
}

function copyOut(waiting: Waiting, to: Int32Array, at: number, count: number): void {
  const { state, words } = waiting
  let cursor = state[CURSOR]!
  for (let n = 0; n < count; n++) {
    if ((cursor & BLOCK_WORDS - 1) === 0) cursor = nextBlock(waiting, cursor)
    to[at + n] = words[cursor]!
    cursor += 1
  }
  state[CURSOR] = cursor
}

/** The first word of the block that follows the one which ends before `cursor`. */
function nextBlock(waiting: Waiting, cursor: number): number {
  return waiting.next[(cursor - 1) >> BLOCK_SHIFT]! << BLOCK_SHIFT
}

// ---- the heap ----

function takeFirst(waiting: Waiting): number {
  const { heap, state } = waiting
  const first = heap[0]!
  const last = state[COUNT]! - 1
  state[COUNT] = last
  heap[0] = heap[last]!
  sink(waiting)
  return first
}

function rise(waiting: Waiting, from: number): void {
  const { heap } = waiting
  const block = heap[from]!
  let at = from
  while (at > 0) {
    const parent = (at - 1) >> 1
    if (isBefore(waiting, heap[parent]!, block)) break
    heap[at] = heap[parent]!
    at = parent
  }
  heap[at] = block
}

function sink(waiting: Waiting): void {
  const { heap, state } = waiting
  const count = state[COUNT]!
  const block = heap[0]!
  let at = 0
  for (;;) {
    let child = 2 * at + 1
    if (child >= count) break
    if (child + 1 < count && isBefore(waiting, heap[child + 1]!, heap[child]!)) child += 1
    if (isBefore(waiting, block, heap[child]!)) break
    heap[at] = heap[child]!
    at = child
  }
  heap[at] = block
}

function isBefore(waiting: Waiting, one: number, other: number): boolean {
  const { words } = waiting
  const dues = words[one * BLOCK_WORDS + DUE]! - words[other * BLOCK_WORDS + DUE]! | 0
  if (dues !== 0) return dues < 0
  return (words[one * BLOCK_WORDS + ORDER]! - words[other * BLOCK_WORDS + ORDER]! | 0) < 0
}
