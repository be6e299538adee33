// Work that many callers ask for, each for some time: it runs once, at the earliest of them.
import { type Alarm, makeAlarm } from './alarm.ts'
import type { Clock } from './clock.ts'

export class Throttle {
  readonly #clock: Clock
  readonly #work: () => void
  readonly #alarm: Alarm
  /** When it is done next; Infinity: nobody has asked since it was begun last. */
  #atMs = Infinity
  #isClosed = false

  constructor(clock: Clock, work: () => void) {
    this.#clock = clock
    this.#work = work
    this.#alarm = makeAlarm(clock)
  }

  /**
   * Do it in so many milliseconds, or earlier when that is asked for; never within this call, and
   * after ALARM_MAX_MS at the latest.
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

  /** What was asked for is not done. */
  cancel(): void {
    this.#atMs = Infinity
    this.#alarm.clear()
  }

  /** Nothing is done any more. */
  close(): void {
    this.#isClosed = true
    this.cancel()
  }
}
