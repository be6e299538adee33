// Numbers that have come already: a sliding window as in IPsec (RFC 4303 section 3.4.3), so that
// what was recorded and is sent again has no effect, and what was overtaken still has.

/** Numbers back from the highest that are told apart; older ones are refused. */
export const REPLAY_WINDOW = 1024

export class ReplayWindow {
  /** Allocated on first use: a large cluster has windows for many peers that never send anything. */
  #seen: Uint8Array | undefined
  #epoch = -1
  #highest = -1

  /** The newest epoch; -1 for none. */
  get epoch(): number {
    return this.#epoch
  }

  /** The highest number of that epoch. */
  get highest(): number {
    return this.#highest
  }

  /** True once for each number of the newest epoch. */
  accept(epoch: number, number: number): boolean {
    if (epoch < this.#epoch) return false
    if (epoch > this.#epoch) {
      this.#epoch = epoch
      this.#highest = -1
    }
    if (number <= this.#highest - REPLAY_WINDOW) return false
    const seen = this.#seen ??= new Uint8Array(REPLAY_WINDOW)
    if (number > this.#highest) this.#moveTo(seen, number)
    else if (seen[number % REPLAY_WINDOW] === 1) return false
    seen[number % REPLAY_WINDOW] = 1
    return true
  }

  #moveTo(seen: Uint8Array, number: number): void {
    const from = (this.#highest + 1) % REPLAY_WINDOW
    const end = number % REPLAY_WINDOW + 1
    if (number - this.#highest >= REPLAY_WINDOW) seen.fill(0)
    else if (from < end) seen.fill(0, from, end)
    else {
      seen.fill(0, from)
      seen.fill(0, 0, end)
    }
    this.#highest = number
  }
}
