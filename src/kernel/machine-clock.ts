// The clocks that all processes of this machine share, with sub-millisecond resolution. JavaScript's clocks start with
// their process, and two processes disagree by milliseconds about when that was.
import { CLOCK_MONOTONIC, CLOCK_REALTIME } from './constants.ts'
import { addressOf, clockGettime } from './syscalls.ts'

export interface MachineClock {
  /** CLOCK_MONOTONIC. */
  monotonicMs(): number
  /** What to add to it to get milliseconds since 1970-01-01 UTC. It changes when the clock is set. */
  wallOffsetMs(): number
}

const timespec = new BigInt64Array(2)
const address = addressOf(timespec.buffer)

function read(clock: number): number {
  clockGettime(clock, address)
  return Number(timespec[0]) * 1000 + Number(timespec[1]) / 1e6
}

export const machineClock: MachineClock = {
  monotonicMs: () => read(CLOCK_MONOTONIC),
  wallOffsetMs: () => {
    // Another thread may run between two calls, so the quickest of several samples is the most accurate.
    let bestMs = Infinity
    let offsetMs = 0
    for (let n = 0; n < 5; n++) {
      const before = read(CLOCK_MONOTONIC)
      const wall = read(CLOCK_REALTIME)
      const after = read(CLOCK_MONOTONIC)
      if (after - before >= bestMs) continue
      bestMs = after - before
      offsetMs = wall - (before + after) / 2
    }
    return offsetMs
  },
}
