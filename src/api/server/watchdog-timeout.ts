// Chooses the watchdog timeout for the speed of the host. A blocked event loop cannot ask for more time, so the timeout
// must be long enough before a slow operation starts: it follows from the startup and from earlier delays.

/** No later operation is expected to take this many times as long as the startup, which loads most of the code. */
export const STARTUP_FACTOR = 2
/** The timeout is at least this many times the delay of a keep-alive. */
export const DELAY_FACTOR = 10
/** An idle daemon is punctual even on a slow host, so punctual keep-alives do not shorten the timeout; time does. */
export const HALF_LIFE_MS = 3_600_000
export const WATCHDOG_MS_MAX = 600_000

export type Startup = Readonly<{ elapsedMs: number; cpuMs: number }>

export class WatchdogTimeout {
  readonly #configuredMs: number
  /** Load passes, but a slow or emulated CPU stays slow: this part never decays. */
  readonly #floorMs: number
  #peak: Readonly<{ neededMs: number; atMs: number }>

  constructor(configuredMs: number, { elapsedMs, cpuMs }: Startup, nowMs: number) {
    this.#configuredMs = configuredMs
    // CPU time is the sum of all threads, and can exceed the elapsed time.
    this.#floorMs = STARTUP_FACTOR * Math.min(cpuMs, elapsedMs)
    this.#peak = { neededMs: Math.min(STARTUP_FACTOR * elapsedMs, WATCHDOG_MS_MAX), atMs: nowMs }
  }

  recordDelay(delayMs: number, nowMs: number): void {
    const neededMs = Math.min(DELAY_FACTOR * delayMs, WATCHDOG_MS_MAX)
    if (neededMs > this.#decayedPeakMs(nowMs)) this.#peak = { neededMs, atMs: nowMs }
  }

  /** The configured timeout, doubled as often as needed, so that it rarely changes. */
  timeoutMs(nowMs: number): number {
    const neededMs = Math.max(this.#floorMs, this.#decayedPeakMs(nowMs))
    let timeoutMs = this.#configuredMs
    while (timeoutMs < neededMs) timeoutMs *= 2
    return Math.max(this.#configuredMs, Math.min(timeoutMs, WATCHDOG_MS_MAX))
  }

  #decayedPeakMs(nowMs: number): number {
    return this.#peak.neededMs / 2 ** ((nowMs - this.#peak.atMs) / HALF_LIFE_MS)
  }
}
