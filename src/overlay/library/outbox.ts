// Sends notices and results to the program's thread, in order. That thread may be blocked for any time, so once it is
// far behind, only the latest notice about each subject is kept for it.
import type { Clock } from '../../base/clock.ts'
import { type Notice, type Result, subjectOf, WORD_UNREAD } from './messages.ts'

export const UNREAD_MAX = 16_384
export const RETRY_MS = 50

export class Outbox {
  readonly #words: Int32Array
  readonly #clock: Clock
  readonly #post: (message: Notice | Result) => void
  /** By subject. */
  readonly #held = new Map<string, Notice>()
  #isRetryDue = false

  constructor(words: Int32Array, clock: Clock, post: (message: Notice | Result) => void) {
    this.#words = words
    this.#clock = clock
    this.#post = post
  }

  notify(notice: Notice): void {
    const subject = subjectOf(notice)
    const merged = merge(this.#held.get(subject), notice)
    this.#held.delete(subject)
    if (merged !== null) this.#held.set(subject, merged)
    this.#flushUnlessBehind()
  }

  /** The notices go first, so the program's getters show a change when its promise resolves. */
  resolve(result: Result): void {
    this.#flush()
    this.#post(result)
  }

  #flushUnlessBehind(): void {
    if (Atomics.load(this.#words, WORD_UNREAD) < UNREAD_MAX) return this.#flush()
    if (this.#isRetryDue) return
    this.#isRetryDue = true
    this.#clock.after(RETRY_MS, () => {
      this.#isRetryDue = false
      this.#flushUnlessBehind()
    })
  }

  #flush(): void {
    Atomics.add(this.#words, WORD_UNREAD, this.#held.size)
    for (const notice of this.#held.values()) this.#post(notice)
    this.#held.clear()
  }
}

/** One notice with the effect of both; null if they cancel each other. */
function merge(earlier: Notice | undefined, later: Notice): Notice | null {
  if (earlier === undefined || !('action' in earlier) || !('action' in later)) return later
  if (later.action === 'remove') return earlier.action === 'add' ? null : later
  return { ...later, action: earlier.action === 'add' ? 'add' : 'update' }
}
