// hot: decides whether a packet worker should be a real-time thread, from its load in consecutive windows of time.
//
// A real-time worker preempts a task for each frame, and sleeps in between. Under load a normal one does better in two
// cases, which get half the budget. With many flows it lets frames accumulate, which costs a fraction of the CPU time.
// With a single flow it spins until the reply arrives, which can double the rate.

const FEW_FLOWS_MIN = 2
const FEW_FLOWS_MAX = 7
/** A normal worker must be within this many tenths of its budget, so that it does not change in every window. */
const RETURN_TENTHS = 7
/** How long a frame rate counts as too high after it has exceeded the budget. */
const RETRY_MICROS = 1_000_000

export class RealtimeBudget {
  isRealtime = false
  readonly #percent: number
  #exceededFramesPerSecond = 0
  #microsUntilRetry = 0

  /** @param percent of one CPU */
  constructor(percent: number) {
    this.#percent = percent
  }

  /**
   * Updates `isRealtime` at the end of a window. It runs too rarely for V8 to compile it soon, and interpreted code
   * allocates every number that is not a 32-bit integer, so it does not divide.
   * @param elapsedMicros at most a second
   * @param usedMicros the worker's CPU time; negative if it is too much to measure
   * @param flowBits one bit for each flow that was sent to the tunnel, chosen by its hash. Local flows are not
   *   hashed, so without any bit their number is unknown.
   */
  account(elapsedMicros: number, usedMicros: number, framesPerSecond: number, flowBits: number): void {
    const flows = countBits(flowBits)
    const hasFewFlows = flows >= FEW_FLOWS_MIN && flows <= FEW_FLOWS_MAX
    const allowed = elapsedMicros * this.#percent
    const used = usedMicros * (hasFewFlows ? 100 : 200)
    this.#microsUntilRetry = Math.max(0, this.#microsUntilRetry - elapsedMicros)
    if (!this.isRealtime) {
      // Batching alone can bring the same load below the budget, so the frame rate must have fallen too.
      this.isRealtime = used >= 0 && used * 10 <= allowed * RETURN_TENTHS
        && (framesPerSecond < this.#exceededFramesPerSecond || framesPerSecond === 0 || this.#microsUntilRetry === 0)
    } else if (used < 0 || used > allowed) {
      this.isRealtime = false
      this.#exceededFramesPerSecond = framesPerSecond
      this.#microsUntilRetry = RETRY_MICROS
    }
  }
}

function countBits(bits: number): number {
  let count = 0
  for (let rest = bits; rest !== 0; rest &= rest - 1) count++
  return count
}
