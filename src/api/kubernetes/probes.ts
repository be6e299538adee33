// The files that the kubelet's probes check. An HTTP port would be shared by the two pods of a rolling update.
import { rmSync, writeFileSync } from 'node:fs'
import { type Clock, sleep } from '../../base/clock.ts'

/** Well below the period of the liveness probe, which removes the file. */
export const HEARTBEAT_MS = 2000
/** Neither is on the host. `alive` is in memory, so that a full disk restarts nothing. */
const PATHS = { ready: '/run/tapmesh-ready', alive: '/dev/shm/tapmesh-alive' }

export class Probes {
  readonly #paths: typeof PATHS
  /** Null while this pod runs no daemon. It is then alive, because it may hold the standby that forwards packets. */
  daemonResponds: (() => Promise<boolean>) | null = null

  constructor(paths = PATHS) {
    this.#paths = paths
  }

  setReady(isReady: boolean): void {
    const path = this.#paths.ready
    if (isReady) writeFileSync(path, '')
    else rmSync(path, { force: true })
  }

  /** Liveness depends on nothing outside this pod, because a restart would fix nothing there. */
  async beat(clock: Clock, stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      try {
        if (await this.daemonResponds?.() ?? true) writeFileSync(this.#paths.alive, '')
      } catch {
        // The kubelet reports the missing file.
      }
      await sleep(clock, HEARTBEAT_MS, stop)
    }
  }
}
