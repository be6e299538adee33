// Lets days and months pass for simulated daemons. It skips most of that time, and runs them between the skips for long
// enough to hear each other, rotate keys and renew certificates.
import { setTimeout as delay } from 'node:timers/promises'
import type { Host } from './host.test-kit.ts'
import { loseLargeDatagrams } from './network.test-kit.ts'
import { skipTime } from './time.test-kit.ts'

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
/** Below a day, so that connected nodes never seem to have been away. */
const SKIP_MS_MAX = 23 * HOUR_MS
/** Daemons check their keys and certificates every two seconds. */
const RUN_MS = 2500
/** More than any clock gains in a day. */
const DRIFT_MS_MAX = 4000
/** Digests are smaller, and batches of rows are larger. */
const DIGEST_BYTES_MAX = 750

export class Calendar {
  /** How many milliseconds a host's monotonic clock gains in a day. */
  readonly drifts = new Map<Host, number>()
  readonly #hosts: readonly Host[]
  /** When the last fault started, and when all nodes had noticed it. */
  #fault: { readonly startMs: number; noticedMs?: number } = { startMs: -Infinity }

  constructor(hosts: readonly Host[]) {
    this.#hosts = hosts
  }

  /** A node has become unreachable. */
  noteFault(): void {
    this.#fault = { startMs: performance.now() }
  }

  /**
   * Call it once the nodes have noticed all faults, because they take a skip for a stall of their own and suspect no peer.
   *
   * A day after the last fault, the timers that it has started expire on one node after the other. A skip would make them
   * simultaneous and hide their races, so the daemons run through those seconds.
   * @param isLossy large datagrams are lost in those seconds, which prolongs the races
   */
  async pass(ms: number, isLossy: boolean): Promise<void> {
    const noticedMs = this.#fault.noticedMs ??= performance.now()
    if (!this.#hosts.some(({ isUp }) => isUp)) return skipTime(ms)
    const endMs = performance.now() + ms
    const expiryMs = this.#fault.startMs + DAY_MS - DRIFT_MS_MAX
    if (expiryMs > performance.now() && expiryMs < endMs) {
      await this.#skipTo(expiryMs - RUN_MS)
      const windowMs = noticedMs + DAY_MS + RUN_MS - expiryMs
      if (isLossy) { for (const { address } of this.#hosts) loseLargeDatagrams(address, windowMs, DIGEST_BYTES_MAX) }
      await delay(windowMs)
    }
    await this.#skipTo(endMs)
  }

  async #skipTo(endMs: number): Promise<void> {
    while (performance.now() < endMs) {
      const ms = Math.min(SKIP_MS_MAX, endMs - performance.now())
      skipTime(ms)
      for (const [host, gainMs] of this.drifts) host.driftMs += Math.round(gainMs * ms / DAY_MS)
      await delay(RUN_MS)
    }
  }
}
