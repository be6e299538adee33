// Finds nodes that are sent frames but send none back. Their tunnel may be closed, and is worth a probe.
import type { TrafficRow } from '../../../overlay/workers/traffic.ts'

/** In consecutive polls together. A starting task sends a few broadcasts, which get no reply. */
const FRAMES_MIN = 10
/** The minimum number of consecutive polls with frames to the node, and none back. */
const LOOKS = 2
/** A stream may be one-way for hours, so a reported node is skipped for this many polls, or until it sends a frame. */
const PAUSE_LOOKS = 12

type Seen = { in: number; out: number; silent: number; unanswered: number; pause: number }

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
      const sum = now.get(address) ?? { in: 0, out: 0, silent: 0, unanswered: 0, pause: 0 }
      now.set(address, { ...sum, in: sum.in + inFrames, out: sum.out + outFrames })
    }
    const named: string[] = []
    for (const [address, sum] of now) {
      const before = this.#seen.get(address) ?? { ...sum }
      if (sum.in !== before.in) continue
      sum.pause = Math.max(0, before.pause - 1)
      if (sum.out <= before.out) continue
      sum.silent = before.silent + 1
      sum.unanswered = before.unanswered + sum.out - before.out
      if (sum.silent < LOOKS || sum.unanswered < FRAMES_MIN || sum.pause > 0) continue
      sum.pause = PAUSE_LOOKS
      named.push(address)
    }
    this.#seen = now
    return named
  }
}
