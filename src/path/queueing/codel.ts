// hot: CoDel's control law (RFC 8289): when to signal congestion to the senders of a queue that does not drain.
//
// The queues are the kernel's, so the caller cannot see how long a packet has waited. It only reports whether a queue
// is above its target. The first signal is due after one interval above it, and the n-th an interval / √n later.

/** Times are whole milliseconds that wrap around, because larger numbers would be allocated. */
export const MS_MASK = 0x3fff_ffff

const SIGNALS_MAX = 255
const ROOT_SCALE = 1024
/** By the number of signals so far: its square root, times ROOT_SCALE. */
const ROOTS = makeRoots()
/** Congestion that returns within this many intervals continues at half the earlier count. */
const MEMORY_INTERVALS = 16

// The words of a queue.
const OBSERVED_MS = 0
/** The time above the target since the last signal, or -1 while the queue is below it. */
const WAITED_MS = 1
const SIGNALS = 2
const SIGNALED_MS = 3
/** 1 from the first signal until the queue is below its target. */
const IS_SIGNALING = 4
const INTERVAL_MS = 5
const WORDS = 6

function makeRoots(): Int32Array {
  return Int32Array.from({ length: SIGNALS_MAX + 1 }, (_, signals) => Math.round(ROOT_SCALE * Math.sqrt(signals || 1)))
}

export function elapsedMs(sinceMs: number, nowMs: number): number {
  return nowMs - sinceMs & MS_MASK
}

export class Codel {
  readonly #words: Int32Array
  readonly #stepMsMax: number

  /** @param stepMsMax the most that the time between two observations counts for */
  constructor(queues: number, intervalMs: number, stepMsMax = intervalMs) {
    this.#words = new Int32Array(queues * WORDS)
    this.#stepMsMax = stepMsMax
    for (let queue = 0; queue < queues; queue++) {
      this.setInterval(queue, intervalMs)
      this.observeBelow(queue)
    }
  }

  setInterval(queue: number, intervalMs: number): void {
    this.#words[queue * WORDS + INTERVAL_MS] = intervalMs
  }

  observeBelow(queue: number): void {
    this.#words[queue * WORDS + WAITED_MS] = -1
    this.#words[queue * WORDS + IS_SIGNALING] = 0
  }

  observeAbove(queue: number, nowMs: number): void {
    const words = this.#words
    const row = queue * WORDS
    const waitedMs = words[row + WAITED_MS]!
    const stepMs = Math.min(elapsedMs(words[row + OBSERVED_MS]!, nowMs), this.#stepMsMax)
    words[row + WAITED_MS] = waitedMs < 0 ? 0 : Math.min(waitedMs + stepMs, words[row + INTERVAL_MS]!)
    words[row + OBSERVED_MS] = nowMs
  }

  #isSignaling(queue: number): boolean {
    return this.#words[queue * WORDS + IS_SIGNALING] === 1
  }

  isDue(queue: number): boolean {
    const words = this.#words
    const row = queue * WORDS
    const signals = this.#isSignaling(queue) ? words[row + SIGNALS]! : 0
    return words[row + WAITED_MS]! * ROOTS[signals]! >= words[row + INTERVAL_MS]! * ROOT_SCALE
  }

  noteSignal(queue: number): void {
    const words = this.#words
    const row = queue * WORDS
    const nowMs = words[row + OBSERVED_MS]!
    const isRecent = elapsedMs(words[row + SIGNALED_MS]!, nowMs) < MEMORY_INTERVALS * words[row + INTERVAL_MS]!
    const earlier = this.#isSignaling(queue) ? words[row + SIGNALS]! : isRecent ? words[row + SIGNALS]! >> 1 : 0
    words[row + SIGNALS] = Math.min(earlier + 1, SIGNALS_MAX)
    words[row + SIGNALED_MS] = nowMs
    words[row + WAITED_MS] = 0
    words[row + IS_SIGNALING] = 1
  }
}
