// Whether this node is behind with its own work, and for how long it has been in total. Such a node must not take its own
// delay for a fault of others, and must not add to the work of a cluster that may share its CPU.

/** Work that runs later than this after it was due shows lag. */
export const LAG_MS = 250
/** A node lags until no work has been that late for so long. */
export const RECOVERY_MS = 1000

export type LagState = Readonly<{
  isLagging: boolean
  /** Since the daemon started. It never decreases. */
  totalMs: number
}>

export class Lag {
  #totalMs = 0
  #lateMs = -Infinity

  /** Reports work that runs now, and was due `delayMs` ago. */
  note(nowMs: number, delayMs: number): void {
    if (delayMs <= LAG_MS) return
    const gapMs = Math.max(0, nowMs - this.#lateMs)
    // A single delay counts only for its own length.
    this.#totalMs += gapMs < RECOVERY_MS ? gapMs : Math.min(gapMs, delayMs)
    this.#lateMs = Math.max(this.#lateMs, nowMs)
  }

  isLagging(nowMs: number): boolean {
    return nowMs - this.#lateMs < RECOVERY_MS
  }

  stateAt(nowMs: number): LagState {
    return { isLagging: this.isLagging(nowMs), totalMs: this.#totalMs }
  }
}
