// The daemon's words to the service manager that started it: that its start goes on, ready, reloading,
// stopping, and again and again that it lives. Who is slow is given more time, who is stuck is not.
// Without a service manager nothing is said.
import { NotifySocket } from '../../kernel/process/notify-socket.ts'

/** Between two looks at a start that is under way. */
const START_LOOK_MS = 5000
/** From one word to the next: on a slow machine whole minutes pass in which modules are loaded. */
export const START_SILENCE_MS = 300_000
/** Processor time between two looks, below which a start does nothing but wait. */
const START_STEP_MS = 10
/** Processor time in which a start comes to its end on any machine. */
export const START_PROCESSOR_MS_MAX = 300_000
/** Signs of life in each interval of the watchdog. */
const SIGNS = 6
/** The interval is at least so many times as long as a sign of life takes. */
const PATIENCE = 10
export const WATCHDOG_MS_MAX = 600_000
const MICROS_PER_MS = 1000

export type Watched = Readonly<{
  /** Settles when the packet workers have answered; rejects when one does not. */
  alive(): Promise<void>
  /** One line of how it is; "": well. */
  statusText?(): string
}>

export type ServiceLifeOptions = Readonly<{
  env?: Record<string, string | undefined>
  nowMs?: () => number
  /** Processor time of this process. */
  processorMs?: () => number
  startLookMs?: number
}>

type Warn = (facts: object, message: string) => void

export class ServiceLife {
  /** Where to tell what is wrong; a log, as soon as there is one. */
  warn: Warn = () => {}
  readonly #socket: NotifySocket | null
  readonly #nowMs: () => number
  readonly #processorMs: () => number
  readonly #startLookMs: number
  #timer: NodeJS.Timeout | undefined
  #status = ''
  #watchdogMs: number
  #slowestMs = 0

  constructor({ env = process.env, nowMs = () => performance.now(), processorMs = processorTimeMs,
    startLookMs = START_LOOK_MS }: ServiceLifeOptions = {}) {
    this.#socket = NotifySocket.find(env)
    this.#nowMs = nowMs
    this.#processorMs = processorMs
    this.#startLookMs = startLookMs
    this.#watchdogMs = this.#socket?.watchdogMs ?? 0
  }

  /**
   * From now on the start is given more time for as long as it gets on, however slowly: by the
   * processor time that it uses. One that only waits, or never comes to an end, is not.
   */
  starting(): void {
    if (this.#socket === null) return
    const extend = `EXTEND_TIMEOUT_USEC=${START_SILENCE_MS * MICROS_PER_MS}`
    this.tell(extend)
    let usedMs = this.#processorMs()
    this.#timer = setInterval(() => {
      const beforeMs = usedMs
      usedMs = this.#processorMs()
      const getsOn = usedMs - beforeMs >= START_STEP_MS && usedMs < START_PROCESSOR_MS_MAX
      if (getsOn) this.tell(extend)
    }, this.#startLookMs)
    this.#timer.unref()
  }

  /**
   * From now on signs of life are given, each when `daemon` has answered for all of itself. One that
   * hangs falls silent, and is started anew.
   */
  ready(daemon: Watched): void {
    clearInterval(this.#timer)
    this.tell('READY=1')
    this.#tellStatus(daemon.statusText?.())
    const everyMs = (this.#socket?.watchdogMs ?? 0) / SIGNS
    if (everyMs === 0) return
    let dueMs = this.#nowMs() + everyMs
    let isAsked = false
    this.#timer = setInterval(() => {
      this.#tellStatus(daemon.statusText?.())
      if (isAsked) return
      isAsked = true
      const beganMs = Math.min(dueMs, this.#nowMs())
      daemon.alive().then(() => this.#lives(this.#nowMs() - beganMs),
        error => this.warn({ err: error }, 'liveness check failed; watchdog not notified'))
        .finally(() => {
          isAsked = false
          dueMs = this.#nowMs() + everyMs
        })
    }, everyMs)
  }

  stopping(): void {
    clearInterval(this.#timer)
    this.tell('STOPPING=1')
  }

  /** That it is not heard is no reason to end: who watches over us will decide. */
  tell(...lines: string[]): void {
    try {
      this.#socket?.tell(...lines)
    } catch (error) {
      this.warn({ err: error, word: lines.join(' ') }, 'cannot notify the service manager')
    }
  }

  close(): void {
    clearInterval(this.#timer)
    this.#socket?.close()
  }

  /** @param tookMs from when the sign was due until it was there */
  #lives(tookMs: number): void {
    this.tell('WATCHDOG=1')
    // A machine that is slow once is so again: what it had is forgotten by halves.
    this.#slowestMs = Math.max(tookMs, this.#slowestMs / 2)
    let wantedMs = this.#socket?.watchdogMs ?? 0
    while (wantedMs < this.#slowestMs * PATIENCE && wantedMs < WATCHDOG_MS_MAX) wantedMs *= 2
    if (wantedMs === this.#watchdogMs) return
    this.#watchdogMs = wantedMs
    this.tell(`WATCHDOG_USEC=${Math.round(wantedMs * MICROS_PER_MS)}`)
    this.warn({ tookMs: Math.round(tookMs), watchdogMs: wantedMs },
      'liveness check latency changed; watchdog timeout adjusted')
  }

  /** What `systemctl status` shows. */
  #tellStatus(text = ''): void {
    if (text === this.#status) return
    this.#status = text
    this.tell(`STATUS=${text.replaceAll(/\s+/g, ' ')}`)
  }
}

function processorTimeMs(): number {
  const { system, user } = process.cpuUsage()
  return (system + user) / MICROS_PER_MS
}
