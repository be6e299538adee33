// hot: the priority of a packet worker. Like a softirq it preempts tasks, as a real-time thread. Like ksoftirqd it
// competes with them as a normal thread while it is very busy.
import { getPriority, setPriority } from 'node:os'
import { KernelError } from '../../base/errors.ts'
import { type GuardedThread, realtimeHazard, realtimeRefusal } from '../process/realtime-guard.ts'
import { normalSchedule, realtimeSchedule, type Schedule, takeShortSlice } from '../process/thread-schedule.ts'
import { gettid, schedSetattr } from '../syscalls.ts'
import { CpuAlarm } from './cpu-alarm.ts'
import { RealtimeBudget } from './realtime-budget.ts'

/** The worker's share of a CPU is measured over at least this time. */
const WINDOW_MS = 10
/** Keeps the microseconds of a long sleep within 32 bits. */
const WINDOW_MS_MAX = 1000

export type PrioritySpec = Readonly<{ nice: number; realtimePercent: number; workers: number }>

/** What is in effect. */
export type Scheduling = Readonly<{
  policy: 'realtime' | 'short-slice' | 'normal'
  nice: number
  /** Why real-time scheduling is not in effect, although it is configured. */
  refusal: string | null
}>

export class Priority {
  scheduling: Scheduling
  /** For guardThread(); null if the thread is never real-time. */
  guarded: GuardedThread | null = null
  readonly #budget: RealtimeBudget
  readonly #realtime: Schedule = realtimeSchedule()
  readonly #normal: Schedule
  readonly #windowStartMs = new Float64Array(1)
  readonly #onFallback: (scheduling: Scheduling) => void
  #alarm: CpuAlarm | null = null
  #frames = 0

  /** @param onFallback called if the kernel refuses real-time scheduling after it has allowed it */
  constructor({ nice, realtimePercent, workers }: PrioritySpec, onFallback: (scheduling: Scheduling) => void) {
    try {
      setPriority(nice)
    } catch {
      // It needs CAP_SYS_NICE, and `scheduling` shows the value in effect.
    }
    this.scheduling = { policy: 'normal', nice: getPriority(), refusal: null }
    this.#budget = new RealtimeBudget(realtimePercent)
    this.#normal = normalSchedule(this.scheduling.nice)
    this.#onFallback = onFallback
    if (realtimePercent > 0) this.#makeRealtime(workers)
  }

  get isRealtime(): boolean {
    return this.#budget.isRealtime
  }

  /** Limits a wait, so that a worker whose load has ended is real-time before the next packet arrives. */
  waitMs(longestMs: number): number {
    return this.#alarm === null || this.isRealtime ? longestMs : Math.min(longestMs, WINDOW_MS)
  }

  /**
   * Call it after each batch of frames. The arrays have one element.
   * @param frames the lower 32 bits of a counter of received frames
   */
  update(nowMs: Float64Array, frames: number, flowBits: Int32Array): void {
    const elapsedMs = nowMs[0]! - this.#windowStartMs[0]!
    if (this.#alarm === null || elapsedMs < WINDOW_MS) return
    const wasRealtime = this.isRealtime
    const framesPerSecond = (frames - this.#frames | 0) * 1000 / elapsedMs | 0
    this.#budget.account(Math.min(elapsedMs, WINDOW_MS_MAX) * 1000 | 0, this.#alarm.restart(), framesPerSecond,
      flowBits[0]!)
    this.#windowStartMs[0] = nowMs[0]!
    this.#frames = frames
    flowBits[0] = 0
    if (this.isRealtime === wasRealtime) return
    const result = schedSetattr(0, this.isRealtime ? this.#realtime : this.#normal)
    if (result < 0 && this.isRealtime) this.#onFallback(this.#makeFallback(realtimeRefusal()))
  }

  /** The thread is a normal one afterwards. */
  close(): void {
    if (this.isRealtime) schedSetattr(0, this.#normal)
    this.#budget.isRealtime = false
    this.#alarm?.close()
    this.#alarm = null
  }

  /** Only tests the permission: the thread stays normal until update() has measured a window. */
  #makeRealtime(workers: number): void {
    const hazard = realtimeHazard(workers)
    if (hazard !== null) return void this.#makeFallback(hazard)
    if (schedSetattr(0, this.#realtime) < 0) return void this.#makeFallback(realtimeRefusal())
    schedSetattr(0, this.#normal)
    try {
      this.#alarm = new CpuAlarm()
    } catch (error) {
      if (!(error instanceof KernelError)) throw error
      return void this.#makeFallback(error.message)
    }
    this.guarded = { thread: gettid(), alarm: this.#alarm.id, nice: this.scheduling.nice }
    this.scheduling = { ...this.scheduling, policy: 'realtime' }
  }

  #makeFallback(refusal: string): Scheduling {
    const { nice } = this.scheduling
    this.close()
    return this.scheduling = { policy: takeShortSlice(nice) ? 'short-slice' : 'normal', nice, refusal }
  }
}
