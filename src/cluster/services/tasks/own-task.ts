// A task of a service on this node: its row, and what has been done for it.
import { DRAIN_LEAST_MS, DRAIN_MOST_MS, type StoppingTask, type StopTime } from './drains.ts'
import type { TaskFact } from '../facts.ts'
import { ENDED_STATES, type ServiceTaskRow, type ServiceTaskState } from '../rows.ts'

/** 128 + SIGKILL: of one whose end nobody saw. */
const LOST_EXIT_CODE = 137

type TaskRowValue = { -readonly [K in keyof ServiceTaskRow]: ServiceTaskRow[K] }

export class OwnTask implements StoppingTask {
  readonly id: string
  readonly node: string
  /** Counts the tasks of this daemon: they are handled in this order. */
  readonly serial: number
  readonly row: TaskRowValue
  /** Claimed, or taken up after a restart; by the clock that does not jump. */
  readonly sinceMs: number
  /** Its row as it was written last. */
  written: TaskFact | null = null
  /** Shared by the tasks that were claimed together: when one of them last got its addresses. */
  batch: { servedMs: number }
  /** It has been told to the one who starts processes. */
  isStarted = false
  /** Of a standby task: the task that it replaces is gone, and it has been told to start. */
  isReleased = false
  /** Since when the node of the task that it replaces has been out of sight; null: it is not. */
  orphanedMs: number | null = null
  isStopped = false
  /** The local task, from its beginning on: its row names it when others may be led to it. */
  container: string | null = null
  /** Why it is stopped although it is wanted; null: it is well as far as is known. */
  illness: string | null = null
  /** Nothing but its row is left. */
  isForgotten = false
  /** Claimed or taken up while somebody was missing, who may do the same: see terms.ts. */
  isApart = false
  /** Since when a majority is waited for, to raise its term; null: it is not. */
  trialMs: number | null = null
  /** Since when its node is drained while it goes on; null: it is not. */
  drainedMs: number | null = null
  /** Another task was started to take over then. */
  hasSuccessor = false
  /** It is draining, and is not stopped because a restarting node still sends it connections. */
  isSpared = false
  /** Not to be started before that. */
  isHeldBack = false
  /** Ids of tasks whose claims it has outbidden, so that no two nodes do that for ever. */
  readonly outbid = new Set<string>()
  readonly knownBy = new Set<string>()
  askedMs = -Infinity
  #stop: StopTime | null = null

  constructor({ id, node, serial }: Pick<OwnTask, 'id' | 'node' | 'serial'>, row: ServiceTaskRow, sinceMs: number) {
    this.id = id
    this.node = node
    this.serial = serial
    this.row = { ...row }
    this.sinceMs = sinceMs
    this.batch = { servedMs: sinceMs }
  }

  /** A copy of its row as it is now. */
  get fact(): TaskFact {
    return { ...this.row, id: this.id, node: this.node, isHidden: false }
  }

  get isLive(): boolean {
    return !ENDED_STATES.includes(this.row.state)
  }

  get waits(): StopTime | null {
    return this.isLive && !this.isStopped ? this.#stop : null
  }

  /** Only upward, so that nobody who hears of two states at once is misled. */
  enter(state: ServiceTaskState, wallMs: number, error = ''): void {
    this.row.state = state
    this.row.stateAt = wallMs
    this.row.error = error
  }

  /** Let go of the slot: at once where nothing runs yet, else after a while for its connections. */
  leave(nowMs: number, wallMs: number, error: string, isAtOnce = false): void {
    if (this.row.desired === 'shutdown') return
    this.row.desired = 'shutdown'
    if (!this.isStarted || this.row.state === 'preparing') return this.enter('shutdown', wallMs, error)
    if (this.row.state !== 'running') {
      // Nobody has been led to it, and it may be long before it is ready.
      if (this.container !== null) this.stopAtOnce(nowMs)
      return
    }
    this.enter('draining', wallMs, error)
    if (isAtOnce) return this.stopAtOnce(nowMs)
    this.stopWhenKnown(nowMs)
  }

  /** Its row stays, to say where the slot was when it is wanted again; it begins anew then. */
  keepPlace(): void {
    this.isForgotten = true
    this.row.state = 'shutdown'
    this.row.attempt = 0
    if (this.row.container !== null) this.row.exitCode ??= LOST_EXIT_CODE // it has run: see volume-homes.ts
    this.row.container = null
  }

  stopWhenKnown(nowMs: number): void {
    this.#stop = { soonestMs: nowMs + DRAIN_LEAST_MS, latestMs: nowMs + DRAIN_MOST_MS }
  }

  stopAtOnce(nowMs: number): void {
    this.#stop = { soonestMs: nowMs, latestMs: nowMs }
  }
}
