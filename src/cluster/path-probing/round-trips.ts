// Round trips of one path: how long to wait for a reply, and whether probes were lost recently.

/** A loss is forgotten after this many probes. */
export const ROUND_TRIP_SAMPLES = 64
/** RFC 6298 section 2: each new round trip moves the smoothed one by an eighth. */
const SMOOTHING = 1 / 8
/** RFC 3550 section 6.4.1: jitter moves by a sixteenth. */
const JITTER_SMOOTHING = 1 / 16

export class RoundTrips {
  /** Replies and losses so far. */
  samples = 0
  #lostAt = -Infinity
  #last: number | null = null
  #smooth: number | null = null
  #jitter = 0

  add(rttMs: number): void {
    this.samples += 1
    if (this.#last !== null) {
      this.#jitter += (Math.abs(rttMs - this.#last) - this.#jitter) * JITTER_SMOOTHING
    }
    this.#smooth = this.#smooth === null ? rttMs
      : this.#smooth + (rttMs - this.#smooth) * SMOOTHING
    this.#last = rttMs
  }

  addLost(): void {
    this.samples += 1
    this.#lostAt = this.samples
  }

  get hasLoss(): boolean {
    return this.samples - this.#lostAt < ROUND_TRIP_SAMPLES
  }

  /** How long an answer may take: three round trips and four times the jitter, within bounds. */
  timeoutMs(leastMs: number, mostMs: number): number {
    if (this.#smooth === null) return mostMs
    return Math.min(mostMs, Math.max(leastMs, 3 * this.#smooth + 4 * this.#jitter))
  }
}
