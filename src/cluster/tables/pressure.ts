// How much redundancy this node needs and can afford. Relays, repeats and quick comparisons make up for lost datagrams, and
// cost far more than the updates themselves. So a node saves them while it sees no loss, during a flood of updates, and
// while it lags.

/** So many rows, at once or faster than so many in FLOOD_MS, are a flood. It ends FLOOD_MS after the last of them. */
export const FLOOD_ROWS = 32
export const FLOOD_MS = 1000

export type PressureLevel = 'calm' | 'flooded' | 'lagging'

export class Pressure {
  readonly #isLagging: () => boolean
  readonly #isLossless: () => boolean
  /** A leaky bucket, as of `#notedMs`. */
  #rows = 0
  #notedMs = -Infinity
  #floodUntilMs = -Infinity

  constructor(isLagging: () => boolean = () => false, isLossless: () => boolean = () => false) {
    this.#isLossless = isLossless
    this.#isLagging = isLagging
  }

  /** So many rows are new, from this node or from others. */
  note(nowMs: number, rows: number): void {
    const left = Math.max(0, this.#rows - FLOOD_ROWS * (nowMs - this.#notedMs) / FLOOD_MS)
    this.#rows = Math.min(left + rows, FLOOD_ROWS)
    this.#notedMs = nowMs
    if (this.#rows >= FLOOD_ROWS) this.#floodUntilMs = nowMs + FLOOD_MS
  }

  levelAt(nowMs: number): PressureLevel {
    if (this.#isLagging()) return 'lagging'
    return nowMs < this.#floodUntilMs ? 'flooded' : 'calm'
  }

  /** Few rows change, and datagrams arrive. */
  isQuietAt(nowMs: number): boolean {
    return this.levelAt(nowMs) === 'calm' && this.#isLossless()
  }

  /** Whether a row that its writer sends to all nodes is also passed on by them. */
  isRedundantAt(nowMs: number): boolean {
    return this.levelAt(nowMs) === 'calm' && !this.#isLossless()
  }
}
