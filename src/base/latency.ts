// How long an operation takes: totals for metrics, and a recent median for people.
import type { Clock } from './clock.ts'

const SAMPLES_MAX = 5
/** Fewer predict the next operation poorly. */
const SAMPLES_MIN = 3
const RECENT_MS = 300_000

export class Latency {
  count = 0
  totalMs = 0
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #samples: Readonly<{ endMs: number; tookMs: number }>[] = []

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock
  }

  /** Of the last operations within five minutes; null if there were too few. */
  get medianMs(): number | null {
    const sinceMs = this.#clock.nowMs() - RECENT_MS
    const times = this.#samples.filter(({ endMs }) => endMs >= sinceMs).map(({ tookMs }) => tookMs).sort((a, b) =>
      a - b
    )
    return times.length < SAMPLES_MIN ? null : times[times.length >> 1]!
  }

  /** Records an operation that started at `startMs` and has just ended. */
  add(startMs: number): void {
    const endMs = this.#clock.nowMs()
    this.count += 1
    this.totalMs += endMs - startMs
    if (this.#samples.push({ endMs, tookMs: endMs - startMs }) > SAMPLES_MAX) this.#samples.shift()
  }
}
