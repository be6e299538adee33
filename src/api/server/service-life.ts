// Notifies the service manager, as sd_notify(3) describes: startup progress, readiness, status and watchdog
// keep-alives. A slow daemon gets more time, and a hung one does not. Without a service manager it does nothing.
import { type Cancel, type Clock, systemClock } from '../../base/clock.ts'
import { NotifySocket } from '../../kernel/process/notify-socket.ts'
import { WatchdogTimeout } from './watchdog-timeout.ts'

const START_POLL_MS = 5000
/** The length of one extension of the start timeout. On a slow host, loading modules blocks for minutes. */
export const START_SILENCE_MS = 300_000
/** A startup that uses less CPU time than this between two polls is only waiting. */
const START_PROGRESS_MS = 10
/** A startup that uses more CPU time than this is taken for an endless loop. */
export const START_PROCESSOR_MS_MAX = 300_000
const CHECKS_PER_TIMEOUT = 6
const MICROS_PER_MS = 1000

export type Watched = Readonly<{
  /** Resolves when all packet workers have responded, and rejects if one does not. */
  alive(): Promise<void>
  /** One line for `systemctl status`; empty if all is well. */
  statusText?(): string
}>

export type ServiceManager = Pick<NotifySocket, 'watchdogMs' | 'tell' | 'close'>

export type ServiceLifeOptions = Readonly<{
  /** Default: the one that NOTIFY_SOCKET names, if any. */
  manager?: ServiceManager | null
  /** Its `nowMs` counts from the start of the process. */
  clock?: Clock
  /** CPU time of this process. */
  cpuMs?: () => number
}>

export class ServiceLife {
  /** Replaced by the log as soon as there is one. */
  warn: (facts: object, message: string) => void = () => {}
  readonly #manager: ServiceManager | null
  readonly #clock: Clock
  readonly #cpuMs: () => number
  #cancelTimer: Cancel = () => {}
  #isStopping = false
  #status = ''
  /** The timeout that the service manager applies now; 0 without a watchdog. */
  #watchdogMs: number

  constructor(options: ServiceLifeOptions = {}) {
    const { manager = NotifySocket.find(process.env), clock = systemClock, cpuMs = processCpuMs } = options
    this.#manager = manager
    this.#clock = clock
    this.#cpuMs = cpuMs
    this.#watchdogMs = manager?.watchdogMs ?? 0
  }

  /** Extends the start timeout for as long as the startup uses CPU time, up to a limit. */
  starting(): void {
    if (this.#manager === null) return
    const extend = `EXTEND_TIMEOUT_USEC=${START_SILENCE_MS * MICROS_PER_MS}`
    this.tell(extend)
    let usedMs = this.#cpuMs()
    this.#cancelTimer = this.#clock.every(START_POLL_MS, () => {
      const beforeMs = usedMs
      usedMs = this.#cpuMs()
      if (usedMs - beforeMs >= START_PROGRESS_MS && usedMs < START_PROCESSOR_MS_MAX) this.tell(extend)
    })
  }

  /** Reports readiness, and from then on sends a keep-alive whenever `daemon` passes a liveness check. */
  ready(daemon: Watched): void {
    this.#cancelTimer()
    this.tell('READY=1')
    this.#tellStatus(daemon.statusText?.())
    if (this.#watchdogMs > 0) this.#watch(daemon)
  }

  stopping(): void {
    this.#isStopping = true
    this.#cancelTimer()
    this.tell('STOPPING=1')
  }

  /** A failure is only logged: the service manager decides what follows from a missing notification. */
  tell(...lines: string[]): boolean {
    try {
      this.#manager?.tell(...lines)
      return true
    } catch (error) {
      this.warn({ err: error, word: lines.join(' ') }, 'cannot notify the service manager')
      return false
    }
  }

  close(): void {
    this.#isStopping = true
    this.#cancelTimer()
    this.#manager?.close()
  }

  #watch(daemon: Watched): void {
    const clock = this.#clock
    const intervalMs = this.#watchdogMs / CHECKS_PER_TIMEOUT
    const readyMs = clock.nowMs()
    const timeout = new WatchdogTimeout(this.#watchdogMs, { elapsedMs: readyMs, cpuMs: this.#cpuMs() }, readyMs)
    this.#setTimeout(timeout.timeoutMs(readyMs))
    let tickMs = readyMs
    let keepAliveMs = readyMs
    let isChecking = false
    const keepAlive = (): void => {
      if (this.#isStopping) return
      const nowMs = clock.nowMs()
      // Measured from the previous keep-alive, so that failed checks count too.
      timeout.recordDelay(nowMs - keepAliveMs - intervalMs, nowMs)
      keepAliveMs = nowMs
      this.tell('WATCHDOG=1')
      this.#setTimeout(timeout.timeoutMs(nowMs))
    }
    this.#cancelTimer = clock.every(intervalMs, () => {
      const nowMs = clock.nowMs()
      timeout.recordDelay(nowMs - tickMs - intervalMs, nowMs)
      tickMs = nowMs
      // After a late tick, the check may not finish in the time that is left. A new timeout restarts the watchdog, so
      // without a keep-alive it may only grow: that gives a hung packet worker a limited number of restarts.
      this.#setTimeout(Math.max(this.#watchdogMs, timeout.timeoutMs(nowMs)))
      this.#tellStatus(daemon.statusText?.())
      if (isChecking) return
      isChecking = true
      daemon.alive()
        .then(keepAlive, error => this.warn({ err: error }, 'liveness check failed; watchdog not notified'))
        .finally(() => isChecking = false)
    })
  }

  #setTimeout(watchdogMs: number): void {
    if (watchdogMs === this.#watchdogMs) return
    if (!this.tell(`WATCHDOG_USEC=${Math.round(watchdogMs * MICROS_PER_MS)}`)) return
    this.warn({ previousMs: this.#watchdogMs, watchdogMs }, 'watchdog timeout adjusted to the speed of the host')
    this.#watchdogMs = watchdogMs
  }

  #tellStatus(text = ''): void {
    if (text === this.#status) return
    this.#status = text
    this.tell(`STATUS=${text.replaceAll(/\s+/g, ' ')}`)
  }
}

function processCpuMs(): number {
  const { system, user } = process.cpuUsage()
  return (system + user) / MICROS_PER_MS
}
