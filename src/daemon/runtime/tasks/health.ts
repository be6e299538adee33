// Health checks of tasks: a command in each task, or a port that it must listen on, is checked repeatedly. Load
// balancing, service updates and task views read the result from here.
import { type Alarm, makeAlarm } from '../../../base/alarm.ts'
import type { Clock } from '../../../base/clock.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { Turns } from '../../../base/turns.ts'
import type { HealthCheck } from '../../../cluster/services/rows.ts'

export type HealthStatus = 'starting' | 'healthy' | 'unhealthy'

/** `output` is the check's output, or why it could not run. */
export type Verdict = Readonly<{ isWell: boolean; output: string; exitCode?: number }>

/** A check that has ended, with wall-clock times. As in Docker, the exit code is -1 if its command has none. */
export type CheckResult = Readonly<{ startMs: number; endMs: number; exitCode: number; output: string }>
/** As many as Docker keeps. */
const RESULTS_MAX = 5

export type TaskHealth = Readonly<{
  status: HealthStatus
  /** The failures that count, since the last successful check. */
  failures: number
  /** The output of the last check. */
  output: string
}>

/** Until a task is healthy it is checked more often than later, because others are waiting for it. */
const STARTING_GAP_MS = 250
const STARTING_GAP_MAX_MS = 2000
/** Concurrent checks. Further ones wait, so that a thousand tasks do not overload the host. */
export const CHECKS_AT_ONCE = 16
/** A check that takes longer is taken to be waiting for something, and no longer counts as running. */
export const SLOW_CHECK_MS = 1000

type Watched = {
  readonly spec: HealthCheck
  readonly check: () => Promise<Verdict | null>
  readonly alarm: Alarm
  health: TaskHealth
  results: readonly CheckResult[]
  /** Until it has been healthy, a failure before this time does not count. */
  countsAtMs: number
  gapMs: number
  /** Its last check took longer than SLOW_CHECK_MS. */
  isSlow: boolean
  /** The callers that wait for one of these states. */
  awaited: { statuses: readonly HealthStatus[]; tell: (status: HealthStatus | null) => void }[]
}

export class HealthMonitor {
  /** Called when a task has become healthy or unhealthy. */
  onStatus: (id: string, status: HealthStatus) => void = () => {}
  readonly #clock: Clock
  readonly #watched = new Map<string, Watched>()
  readonly #turns = new Turns(CHECKS_AT_ONCE)
  /** Slow checks have their own queue, so that any number of them delays no other. */
  readonly #slowTurns = new Turns(CHECKS_AT_ONCE)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * @param check does one check, bounded in time; it never rejects. null: the check was skipped
   * @param status what is known from before a restart of the daemon
   */
  watch(id: string, spec: HealthCheck, check: () => Promise<Verdict | null>, status: HealthStatus = 'starting'): void {
    this.end(id)
    const one: Watched = {
      spec, check, alarm: makeAlarm(this.#clock), awaited: [], gapMs: STARTING_GAP_MS, isSlow: false,
      health: { status, failures: 0, output: '' }, results: [],
      countsAtMs: this.#clock.nowMs() + Math.max(spec.startPeriodMs, spec.intervalMs),
    }
    this.#watched.set(id, one)
    this.#next(id, one)
  }

  /** Stops checking the task, and notifies its waiters. */
  end(id: string): void {
    const one = this.#watched.get(id)
    this.#watched.delete(id)
    one?.alarm.clear()
    for (const { tell } of one?.awaited ?? []) tell(null)
  }

  close(): void {
    for (const id of this.#watched.keys()) this.end(id)
  }

  /** Returns null if the task is not being checked. */
  of(id: string): TaskHealth | null {
    return this.#watched.get(id)?.health ?? null
  }

  /** Its latest checks, oldest first. */
  logOf(id: string): readonly CheckResult[] {
    return this.#watched.get(id)?.results ?? []
  }

  /** The first of these states that the task is in, now or later; null if its checks stop. */
  async reaches(id: string, ...statuses: HealthStatus[]): Promise<HealthStatus | null> {
    const one = this.#watched.get(id)
    if (one === undefined) return null
    if (statuses.includes(one.health.status)) return one.health.status
    return new Promise(tell => one.awaited.push({ statuses, tell }))
  }

  #next(id: string, one: Watched): void {
    const isStarting = one.health.status === 'starting'
    const gapMs = isStarting ? Math.min(one.gapMs, one.spec.intervalMs) : one.spec.intervalMs
    this.#lookAt(this.#clock.nowMs() + gapMs, id, one)
    if (isStarting) one.gapMs = Math.min(STARTING_GAP_MAX_MS, one.gapMs * 2)
  }

  /** An alarm fires early if it is set for more than a minute. */
  #lookAt(dueMs: number, id: string, one: Watched): void {
    one.alarm.set(dueMs - this.#clock.nowMs(), () => {
      if (this.#clock.nowMs() < dueMs) this.#lookAt(dueMs, id, one)
      else void (one.isSlow ? this.#slowTurns : this.#turns).run(() => this.#takeTurn(id, one))
    })
  }

  /** Settles when the check has ended, or has turned out to be slow. */
  async #takeTurn(id: string, one: Watched): Promise<void> {
    if (this.#watched.get(id) !== one) return
    one.isSlow = false
    if (!await settlesWithin(this.#look(id, one), SLOW_CHECK_MS, this.#clock)) one.isSlow = true
  }

  async #look(id: string, one: Watched): Promise<void> {
    const startMs = this.#clock.wallMs()
    const verdict = await one.check()
    if (this.#watched.get(id) !== one) return
    const before = one.health.status
    if (verdict !== null) {
      const { isWell, exitCode = isWell ? 0 : 1, output } = verdict
      one.results = [...one.results, { startMs, endMs: this.#clock.wallMs(), exitCode, output }].slice(-RESULTS_MAX)
      this.#judge(one, verdict)
    }
    if (one.health.status !== before) this.onStatus(id, one.health.status)
    this.#next(id, one)
  }

  #judge(one: Watched, { isWell, output }: Verdict): void {
    const { status, failures } = one.health
    if (isWell) return this.#enter(one, { status: 'healthy', failures: 0, output })
    const nowMs = this.#clock.nowMs()
    if (status === 'starting' && nowMs < one.countsAtMs) {
      one.health = { status, failures, output }
      return
    }
    one.countsAtMs = nowMs + one.spec.intervalMs
    const isOver = failures + 1 >= one.spec.retries
    this.#enter(one, { status: isOver ? 'unhealthy' : status, failures: failures + 1, output })
  }

  #enter(one: Watched, health: TaskHealth): void {
    one.health = health
    const isTold = one.awaited.filter(({ statuses }) => statuses.includes(health.status))
    one.awaited = one.awaited.filter(waiting => !isTold.includes(waiting))
    for (const { tell } of isTold) tell(health.status)
  }
}
