// A token bucket: a steady rate, with unused tokens saved up for a bounded burst.

/** The tolerance for rounding errors when fractions of tokens are added up. */
const ROUNDING = 1e-6

export class TokenBucket {
  readonly #perMs: number
  readonly #size: number
  #tokens: number
  #atMs = -Infinity

  /** @param size the burst: how many tokens may be taken at once after an idle period */
  constructor(perSecond: number, size: number) {
    this.#perMs = perSecond / 1000
    this.#size = size
    this.#tokens = size
  }

  /** Takes `count` tokens if they are available, and returns whether it did. `nowMs` must never decrease. */
  take(nowMs: number, count = 1): boolean {
    this.#tokens = Math.min(this.#size, this.#tokens + (nowMs - this.#atMs) * this.#perMs)
    this.#atMs = nowMs
    if (this.#tokens < count - ROUNDING) return false
    this.#tokens -= count
    return true
  }

  /** When the next token is available; a time in the past if one already is. */
  nextMs(): number {
    return this.#atMs + Math.max(0, 1 - this.#tokens) / this.#perMs
  }
}
