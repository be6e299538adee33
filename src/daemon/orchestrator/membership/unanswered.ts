// Finds nodes that are sent frames but send none back. Their tunnel may be closed, and is worth a probe.
import type { TrafficRow } from '../../../overlay/workers/traffic.ts'

/** The minimum between two polls. A starting task sends a few broadcasts, which get no reply. */
const FRAMES_MIN = 5
/** The number of consecutive polls without a frame back. */
const LOOKS = 2
/** A stream may be one-way for hours, so a reported node is skipped for this many polls. */
const PAUSE_LOOKS = 12

type Seen = { in: number; out: number; silent: number; pause: number }

export class Unanswered {
  /** By address of the VTEP. */
  #seen = new Map<string, Seen>()

  /**
   * Returns the addresses to probe, each only once in a while.
   * @param rows cumulative counters, by network and VTEP
   */
  look(rows: readonly TrafficRow[]): string[] {
    const now = new Map<string, Seen>()
    for (const { address, inFrames, outFrames } of rows) {
      const sum = now.get(address) ?? { in: 0, out: 0, silent: 0, pause: 0 }
      now.set(address, { ...sum, in: sum.in + inFrames, out: sum.out + outFrames })
    }
    const named: string[] = []
    for (const [address, sum] of now) {
      const before = this.#seen.get(address) ?? { ...sum, silent: 0, pause: 0 }
      const isSilent = sum.in === before.in && sum.out - before.out >= FRAMES_MIN
      sum.pause = Math.max(0, before.pause - 1)
      sum.silent = isSilent ? before.silent + 1 : 0
      if (sum.silent < LOOKS || sum.pause > 0) continue
      sum.pause = PAUSE_LOOKS
      named.push(address)
    }
    this.#seen = now
    return named
  }
}
