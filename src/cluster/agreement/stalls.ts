// Measures how long this node's event loop is blocked, by a slow disk or a lack of CPU time. The silence of another
// manager proves nothing for that time, and failure detection may wrongly regard it as down.
import type { Cancel, Clock } from '../../base/clock.ts'

const TICK_MS = 100
/** Less than this, or than this share of the time, does not explain a timeout. */
const STALLED_MS_MIN = 1000
const STALLED_SHARE_MIN = 0.25

export class StallMeter {
  readonly #clock: Clock
  readonly #startMs: number
  #dueMs = Infinity
  #pastStallsMs = 0
  #cancel: Cancel = () => {}

  constructor(clock: Clock) {
    this.#clock = clock
    this.#startMs = clock.nowMs()
    this.#tick()
  }

  get elapsedMs(): number {
    return this.#clock.nowMs() - this.#startMs
  }

  get stalledMs(): number {
    return this.#pastStallsMs + Math.max(0, this.#clock.nowMs() - this.#dueMs)
  }

  get isStalled(): boolean {
    return this.stalledMs >= Math.max(STALLED_MS_MIN, STALLED_SHARE_MIN * this.elapsedMs)
  }

  close(): void {
    this.#cancel()
  }

  #tick(): void {
    this.#pastStallsMs = this.stalledMs
    this.#dueMs = this.#clock.nowMs() + TICK_MS
    this.#cancel = this.#clock.after(TICK_MS, () => this.#tick())
  }
}

export async function measuringStalls<T>(clock: Clock, run: (stalls: StallMeter) => Promise<T>): Promise<T> {
  const stalls = new StallMeter(clock)
  try {
    return await run(stalls)
  } finally {
    stalls.close()
  }
}
