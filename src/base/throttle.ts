// Coalesces requests for the same work, each with its own deadline: it runs once, at the earliest.
import { type Alarm, makeAlarm } from './alarm.ts'
import type { Clock } from './clock.ts'

export class Throttle {
  readonly #clock: Clock
  readonly #work: () => void
  readonly #alarm: Alarm
  /** When the work runs next; Infinity if it has not been requested since it last started. */
  #atMs = Infinity
  #isClosed = false

  constructor(clock: Clock, work: () => void) {
    this.#clock = clock
    this.#work = work
    this.#alarm = makeAlarm(clock)
  }

  /**
   * Schedules the work in `inMs`, unless it is already due earlier. It never runs within this call, and runs after
   * ALARM_MAX_MS at the latest.
   */
  callIn(inMs: number): void {
    const atMs = this.#clock.nowMs() + inMs
    if (this.#isClosed || atMs >= this.#atMs) return
    this.#atMs = atMs
    this.#alarm.set(inMs, () => {
      this.#atMs = Infinity
      this.#work()
    })
  }

  /** Cancels the pending run. */
  cancel(): void {
    this.#atMs = Infinity
    this.#alarm.clear()
  }

  /** Cancels the pending run, and ignores further requests. */
  close(): void {
    this.#isClosed = true
    this.cancel()
  }
}
