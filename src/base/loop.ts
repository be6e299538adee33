// Background work, under one rule: passes never overlap, a request during a pass causes one more, an error is logged
// once and retried with backoff, and nothing starts after stop(). `Loops` knows which loops are failing or stuck.
import type { Cancel, Clock } from './clock.ts'
import { messageOf, TapmeshError } from './errors.ts'
import type { Log } from './log.ts'
import { Throttle } from './throttle.ts'

export type Backoff = Readonly<{ firstMs: number; maxMs: number }>

export const DEFAULT_BACKOFF: Backoff = { firstMs: 1000, maxMs: 8000 }
/** For work that tasks or commands wait for. */
export const EVERY_SECOND: Backoff = { firstMs: 1000, maxMs: 1000 }
/** After a failure, requests wait this long, or until the first retry if that is sooner. */
export const FAILURE_PAUSE_MS = 1000
export const STUCK_MS = 90_000
/** For a pass that may wait behind a command such as `image load`. */
export const LONG_STUCK_MS = 30 * 60_000
/** Other nodes restart, and rows arrive late. */
export const PEER_PATIENCE_MS = 15_000

export type LoopSpec = Readonly<{
  /** Completes "failed to …". */
  what: string
  /** `warning`: tasks and traffic do not depend on it at once. The default is `error`. */
  severity?: 'error' | 'warning'
  /** The interval from start() on. It skips a pass while one runs or waits for its retry. */
  everyMs?: number
  /** The delay of retries. It doubles after each failure, but never exceeds `everyMs`. */
  backoff?: Backoff
  /** The least time between the end of a pass and the next one. */
  pauseMs?: (tookMs: number) => number
  /** Its TapmeshErrors are logged and reported only once they have lasted for PEER_PATIENCE_MS. */
  callsPeers?: boolean
  /** Stops the loop. */
  signal?: AbortSignal
}>

/** It must be harmless when there is nothing to do. `signal` aborts when the loop stops. */
export type Pass = (signal: AbortSignal) => Promise<unknown> | void

export type LoopFault =
  & Readonly<{ what: string; severity: 'error' | 'warning'; forMs: number }>
  & Readonly<{ kind: 'failed'; error: unknown } | { kind: 'stuck' }>

/** `slowness` multiplies the times after which a loop is reported. */
type Parts = Readonly<{ clock: Clock; log: Log; slowness?: number }>
type Failure = Readonly<{ error: unknown; sinceMs: number }>
type Running = { readonly beganMs: number; progressMs: number; stuckMs: number; isRepeated: boolean; errors: unknown[] }

/** The loops of one daemon. */
export class Loops {
  readonly #parts: Parts
  readonly #all = new Set<Loop>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** No pass runs before start(), run() or request(). */
  add(spec: LoopSpec, pass: Pass): Loop {
    const loop: Loop = new Loop(this.#parts, spec, pass, () => this.#all.delete(loop))
    this.#all.add(loop)
    if (spec.signal?.aborted === true) loop.stop()
    return loop
  }

  faults(): LoopFault[] {
    return [...this.#all].flatMap(loop => loop.fault ?? [])
  }
}

class Loop {
  readonly #parts: Parts
  readonly #spec: LoopSpec
  readonly #pass: Pass
  readonly #onStop: () => void
  readonly #timer: Throttle
  readonly #stopping = new AbortController()
  #cancelInterval: Cancel | undefined
  #running: Running | null = null
  #ended: Promise<void> = Promise.resolve()
  #pausedUntilMs = -Infinity
  /** Since the last pass that succeeded. */
  #failure: Failure | null = null
  #retryMs = 0
  #loggedMessage: string | null = null

  constructor(parts: Parts, spec: LoopSpec, pass: Pass, onStop: () => void) {
    this.#parts = parts
    this.#spec = spec
    this.#pass = pass
    this.#onStop = onStop
    this.#timer = new Throttle(parts.clock, () => this.run())
    spec.signal?.addEventListener('abort', this.stop)
  }

  get fault(): LoopFault | null {
    const { clock, slowness = 1 } = this.#parts
    const { severity = 'error', what } = this.#spec
    if (this.#running !== null) {
      const forMs = clock.nowMs() - this.#running.progressMs
      if (forMs >= this.#running.stuckMs * slowness) return { kind: 'stuck', what, severity, forMs }
    }
    if (this.#failure === null || this.#isExcused(this.#failure)) return null
    return { kind: 'failed', what, severity, forMs: clock.nowMs() - this.#failure.sinceMs, error: this.#failure.error }
  }

  /** Starts the interval, unless it runs already. */
  start(): void {
    const { everyMs } = this.#spec
    if (everyMs === undefined || this.#stopping.signal.aborted) return
    this.#cancelInterval ??= this.#parts.clock.every(everyMs, () => {
      if (this.#running === null && this.#failure === null) this.run()
    })
  }

  /** Until the next start(). Requests and retries still cause passes. */
  stopInterval(): void {
    this.#cancelInterval?.()
    this.#cancelInterval = undefined
  }

  /** Asks for a pass in `inMs`, unless one is due earlier. It never starts within this call. */
  request(inMs = 0): void {
    this.#timer.callIn(inMs)
  }

  /** Starts a pass within this call, unless it has to wait for the current one or for a pause. It never throws. */
  run(): void {
    if (this.#stopping.signal.aborted) return
    if (this.#running !== null) {
      this.#running.isRepeated = true
      return
    }
    const nowMs = this.#parts.clock.nowMs()
    if (nowMs < this.#pausedUntilMs) return this.request(this.#pausedUntilMs - nowMs)
    const running: Running = { beganMs: nowMs, progressMs: nowMs, stuckMs: STUCK_MS, isRepeated: false, errors: [] }
    this.#running = running
    try {
      const result = this.#pass(this.#stopping.signal)
      if (result instanceof Promise) {
        this.#ended = result.catch(error => running.errors.push(error)).then(() => this.#end(running))
        return
      }
    } catch (error) {
      running.errors.push(error)
    }
    this.#end(running)
  }

  /** Makes the current pass count as failed, although it goes on. Between passes, it makes the last one count so. */
  fail(error: unknown): void {
    if (this.#running !== null) this.#running.errors.push(error)
    else if (this.#failure === null && !this.#stopping.signal.aborted) this.#failed(error)
  }

  /** The work has changed, so that its next failure is retried as soon as a first one. */
  resetBackoff(): void {
    this.#retryMs = 0
  }

  /** A long pass calls it before each step. It is stuck if that step takes `stuckMs`. */
  noteProgress(stuckMs = STUCK_MS): void {
    if (this.#running === null) return
    this.#running.progressMs = this.#parts.clock.nowMs()
    this.#running.stuckMs = stuckMs
  }

  /** Resolves when the current pass, if any, has ended. */
  settled(): Promise<void> {
    return this.#ended
  }

  /** The current pass goes on, but its errors are ignored. */
  readonly stop = (): void => {
    this.#spec.signal?.removeEventListener('abort', this.stop)
    this.#timer.close()
    this.stopInterval()
    this.#onStop()
    this.#stopping.abort()
  }

  #end({ beganMs, errors, isRepeated }: Running): void {
    this.#running = null
    if (this.#stopping.signal.aborted) return
    if (this.#spec.pauseMs !== undefined) {
      const nowMs = this.#parts.clock.nowMs()
      this.#pausedUntilMs = nowMs + this.#spec.pauseMs(nowMs - beganMs)
    }
    if (errors.length > 0) this.#failed(errors[0])
    else this.#succeeded()
    if (isRepeated) this.request()
  }

  #succeeded(): void {
    if (this.#loggedMessage !== null) this.#parts.log.info({ work: this.#spec.what }, 'background work has recovered')
    this.#failure = null
    this.#retryMs = 0
    this.#loggedMessage = null
  }

  #failed(error: unknown): void {
    const { clock, log } = this.#parts
    const { backoff = DEFAULT_BACKOFF, everyMs = Infinity, severity, what } = this.#spec
    const nowMs = clock.nowMs()
    this.#retryMs = Math.min(Math.max(backoff.firstMs, 2 * this.#retryMs), backoff.maxMs, everyMs)
    this.#failure = { error, sinceMs: this.#failure?.sinceMs ?? nowMs }
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, nowMs + Math.min(backoff.firstMs, everyMs, FAILURE_PAUSE_MS))
    this.request(this.#retryMs)
    if (this.#isExcused(this.#failure) || messageOf(error) === this.#loggedMessage) return
    this.#loggedMessage = messageOf(error)
    log[severity === 'warning' ? 'warn' : 'error']({ err: error }, `failed to ${what}; retrying`)
  }

  #isExcused({ error, sinceMs }: Failure): boolean {
    const { clock, slowness = 1 } = this.#parts
    return this.#spec.callsPeers === true && error instanceof TapmeshError
      && clock.nowMs() - sinceMs < PEER_PATIENCE_MS * slowness
  }
}

export type { Loop }
