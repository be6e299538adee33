// Distinguishes a silent peer from this node's own backlog. On a busy machine, replies wait in the socket while their
// deadline passes. So the socket's owner is asked to report when everything that has arrived so far has been read. Only
// a peer that has not been heard from by then was really silent.
import type { SwimContext } from './context.ts'

/** The longest wait for the backlog to be read. */
export const BACKLOG_MAX_MS = 10_000
/** A longer wait means that this node is slow, which worsens Lifeguard's local health. */
const PROMPT_MS = 250

export class Backlog {
  readonly #context: SwimContext
  readonly #waiting = new Map<number, () => void>()
  #id = 0
  /** Whether the socket's owner has ever responded. If not, there is no socket to wait for. */
  #works = false

  constructor(context: SwimContext) {
    this.#context = context
  }

  /** Tests whether the socket's owner responds. */
  start(): void {
    const { nowMs, timers } = this.#context
    timers.set('backlog', nowMs, () => this.#ask(() => {}))
  }

  /** Reports that everything that had arrived at the time of request `id` has been read. */
  read(id: number): void {
    this.#works = true
    const then = this.#waiting.get(id)
    this.#waiting.delete(id)
    then?.()
  }

  /**
   * Calls `then` when everything that has arrived so far has been read, or with false after BACKLOG_MAX_MS.
   * @param what identifies the wait; there is one at a time for each value
   */
  whenRead(what: string, then: (isRead: boolean) => void): void {
    if (!this.#works) return then(true)
    const { nowMs, timers } = this.#context
    const key = `backlog ${what}`
    const id = this.#ask(() => {
      timers.delete(key)
      if (this.#context.nowMs - nowMs > PROMPT_MS) this.#isSlow()
      then(true)
    })
    timers.set(key, nowMs + BACKLOG_MAX_MS, () => {
      this.#waiting.delete(id)
      this.#isSlow()
      then(false)
    })
  }

  #isSlow(): void {
    const { awareness, counters } = this.#context
    counters.backlogs += 1
    awareness.apply(1)
  }

  #ask(onRead: () => void): number {
    const id = ++this.#id
    this.#waiting.set(id, onRead)
    this.#context.effects.push({ type: 'read-all', id })
    return id
  }
}
