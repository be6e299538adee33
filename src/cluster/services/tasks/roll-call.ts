// Chooses the nodes to ping when this one must hear from a majority. That is quicker than their keepalives, and reaches
// those that send none. It starts with the sample of placement/majority.ts, and pings the others only if that fails.
import type { Majority } from '../placement/majority.ts'

/** The least time between two calls of the sample. */
export const CALL_MS = 500
/** How long the sample has to reply. A claim waits as long for its competitors, so this delays no start. */
export const REPLY_MS = 100

export class RollCall {
  /** Of the current step, if it has a request. */
  #majority: Majority | null = null
  /** The latest of all requests. Replies after it serve the others too. */
  #sinceMs = -Infinity
  #calledMs = -Infinity
  /** This step has a request that the last call should have served. */
  #hasFailed = false
  #isWidened = false

  /** Repeat it until the majority has been heard since that time. */
  request(majority: Majority, sinceMs: number): void {
    this.#majority = majority
    this.#sinceMs = Math.max(this.#sinceMs, sinceMs)
    this.#hasFailed ||= sinceMs <= this.#calledMs
  }

  /** Ends a step. Returns the IDs of the nodes to ping. */
  take(nowMs: number): string[] {
    const majority = this.#majority
    const hasFailed = this.#hasFailed
    this.#majority = null
    this.#hasFailed = false
    if (majority === null) return []
    if (nowMs >= this.#calledMs + CALL_MS) {
      this.#calledMs = nowMs
      this.#isWidened = false
      return majority.unheardSince(this.#sinceMs, 'sample')
    }
    if (!hasFailed || this.#isWidened || nowMs < this.#calledMs + REPLY_MS) return []
    this.#isWidened = true
    return majority.unheardSince(this.#sinceMs, 'all')
  }
}
