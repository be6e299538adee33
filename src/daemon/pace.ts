// How quickly the daemon makes changes of its own. A thousand starts in a row would keep the thread from gossip and from
// people, the more so where processors are short; so they go on only while the event loop has time left.
import type { Clock } from '../base/clock.ts'

/** The share of the time that the event loop is to have nothing to do. */
const IDLE_SHARE = 0.3
/** Where other work keeps it busy, a rest ends after so many times as long as the change took, or after this. */
const REST_TIMES_MAX = 6
export const REST_MAX_MS = 1000

export class Pace {
  readonly #clock: Clock
  readonly #idleMs: () => number
  #beganMs = 0
  #idleBeforeMs = 0
  #untilMs = -Infinity

  /** @param idleMs how long the event loop has waited, since any one moment */
  constructor(clock: Clock, idleMs = () => performance.nodeTiming.idleTime) {
    this.#clock = clock
    this.#idleMs = idleMs
  }

  /** Make a change that the next one has to rest after. */
  async run(change: () => Promise<void>): Promise<void> {
    this.#beganMs = this.#clock.nowMs()
    this.#idleBeforeMs = this.#idleMs()
    await change()
    const nowMs = this.#clock.nowMs()
    this.#untilMs = nowMs + Math.min(REST_MAX_MS, (nowMs - this.#beganMs) * REST_TIMES_MAX)
  }

  /** Until the next change may begin, if nothing else is done meanwhile. */
  get restMs(): number {
    const nowMs = this.#clock.nowMs()
    const lackMs = (nowMs - this.#beganMs) * IDLE_SHARE - (this.#idleMs() - this.#idleBeforeMs)
    return Math.max(0, Math.min(this.#untilMs - nowMs, lackMs / (1 - IDLE_SHARE)))
  }
}
