// Sends notices and results to the program's thread, in order. The notices of one change share a message, so a listener
// never sees half of it. That thread may be blocked for any time, so once it is far behind, only the latest notice about
// each subject is kept for it.
import type { Clock } from '../../base/clock.ts'
import { type FromThread, type Notice, type Result, subjectOf, WORD_UNREAD } from './messages.ts'

export const UNREAD_MAX = 16_384
export const RETRY_MS = 50

export class Outbox {
  readonly #words: Int32Array
  readonly #clock: Clock
  readonly #post: (message: FromThread) => void
  readonly #batch: Notice[] = []
  /** By subject. They are newer than the batch. */
  readonly #held = new Map<string, Notice>()
  #isRetryDue = false

  constructor(words: Int32Array, clock: Clock, post: (message: FromThread) => void) {
    this.#words = words
    this.#clock = clock
    this.#post = post
  }

  notify(notice: Notice): void {
    if (this.#held.size === 0 && !this.#isBehind()) {
      if (this.#batch.push(notice) === 1) queueMicrotask(() => this.#flush())
      return
    }
    const subject = subjectOf(notice)
    const merged = merge(this.#held.get(subject), notice)
    this.#held.delete(subject)
    if (merged !== null) this.#held.set(subject, merged)
    this.#flushLater()
  }

  /** The notices go first, so the program's getters show a change when its promise resolves. */
  resolve(result: Result): void {
    this.#flush()
    this.#post(result)
  }

  #isBehind(): boolean {
    return Atomics.load(this.#words, WORD_UNREAD) >= UNREAD_MAX
  }

  #flushLater(): void {
    if (this.#isRetryDue) return
    this.#isRetryDue = true
    this.#clock.after(RETRY_MS, () => {
      this.#isRetryDue = false
      if (this.#isBehind()) this.#flushLater()
      else this.#flush()
    })
  }

  #flush(): void {
    const notices = [...this.#batch.splice(0), ...this.#held.values()]
    if (notices.length === 0) return
    this.#held.clear()
    Atomics.add(this.#words, WORD_UNREAD, notices.length)
    this.#post({ type: 'notices', notices })
  }
}

/** One notice with the effect of both; null if they cancel each other. */
function merge(earlier: Notice | undefined, later: Notice): Notice | null {
  if (earlier === undefined || !('action' in earlier) || !('action' in later)) return later
  if (later.action === 'remove') return earlier.action === 'add' ? null : later
  return { ...later, action: earlier.action === 'add' ? 'add' : 'update' }
}
