// All tasks of services that this node has or had, with their rows.
import { WatchedMap } from '../../../base/watched-map.ts'
import type { Write } from '../../tables/events.ts'
import { lastOf } from '../placement/claims.ts'
import type { TaskFact } from '../facts.ts'
import { isJob, JOB_LOGS_MAX } from '../jobs.ts'
import type { LocalEvent, Now, RestoredTask } from '../orders.ts'
import { OwnTask } from './own-task.ts'
import { HISTORY_TASKS } from '../placement/restarts.ts'
import { type ServiceTaskRow, TABLE_TASK, taskKey } from '../rows.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { isCurrent } from '../templates.ts'
import { volumeTaskOf } from '../placement/volume-homes.ts'

const INTERRUPTED = 'stopped by a shutdown of the host or of tapmesh-tasks.service'

export class OwnTasks {
  /** By task id, as of the last publish() of each. */
  readonly facts = new WatchedMap<TaskFact>()
  readonly #node: string
  readonly #tasks = new Map<string, OwnTask>()
  /** By service id: the exited tasks of a job that still have their logs. */
  readonly #jobLogs = new Map<string, Set<OwnTask>>()
  #serial = 0

  constructor(node: string, restored: readonly RestoredTask[], now: Now) {
    this.#node = node
    for (const one of restored) this.#restore(one, now)
    for (const id of this.#tasks.keys()) this.publish(id)
  }

  [Symbol.iterator](): Iterator<OwnTask> {
    return this.#tasks.values()
  }

  get(id: string): OwnTask | undefined {
    return this.#tasks.get(id)
  }

  add(id: string, row: ServiceTaskRow, nowMs: number): OwnTask {
    const own = new OwnTask({ id, node: this.#node, serial: this.#serial += 1 }, row, nowMs)
    this.#tasks.set(id, own)
    return own
  }

  /** Updates `facts` after a task may have changed. */
  publish(id: string): void {
    const own = this.#tasks.get(id)
    const last = this.facts.get(id)
    if (own === undefined) return void this.facts.delete(id)
    const keys = Object.keys(own.row) as (keyof ServiceTaskRow)[]
    if (last === undefined || keys.some(key => last[key] !== own.row[key])) this.facts.set(id, own.fact)
  }

  hear(event: LocalEvent, { nowMs, wallMs }: Now): void {
    const own = this.#tasks.get(event.task)
    if (own === undefined || !own.isLive) return
    switch (event.type) {
      case 'prepared':
        own.row.standby = 'ready'
        return
      case 'started':
        own.container = event.container
        if (own.row.state === 'preparing') own.enter('starting', wallMs)
        if (own.row.desired === 'shutdown') own.stopAtOnce(nowMs)
        return
      case 'late':
        if (own.row.state === 'starting') own.row.error = event.error
        return
      case 'unhealthy':
        if (own.row.desired === 'shutdown') return
        own.illness = event.error
        own.leave(nowMs, wallMs, event.error)
        return
      case 'running':
        if (own.row.state === 'running' || own.row.state === 'draining') return
        own.row.container = event.container
        if (event.listens !== undefined) own.row.listens = event.listens
        own.enter('running', wallMs)
        if (own.row.desired === 'running') return
        own.enter('draining', wallMs)
        return own.stopAtOnce(nowMs)
      case 'listening':
        own.row.listens = event.listens
        return
      case 'refused':
        if (own.row.desired === 'shutdown') return own.enter('shutdown', wallMs)
        return own.enter(event.isForGood ? 'rejected' : 'failed', wallMs, event.error)
      case 'ended': {
        own.row.exitCode = event.exitCode
        own.row.container ??= own.container
        if (event.isInterrupted === true) {
          const error = own.row.desired === 'running' ? INTERRUPTED : own.row.error
          own.row.desired = 'shutdown'
          return own.enter('shutdown', wallMs, error)
        }
        if (own.illness !== null) return own.enter('failed', wallMs, own.illness)
        // A task of a job that finishes before it gets the stop signal has done its work.
        const hasFinished = own.row.isJob === true && event.exitCode === 0 && !own.isStopped
        if (own.row.desired === 'shutdown' && !hasFinished) return own.enter('shutdown', wallMs, own.row.error)
        if (event.exitCode === 0) return own.enter('complete', wallMs, event.error ?? '')
        return own.enter('failed', wallMs, `task: non-zero exit (${event.exitCode ?? 'killed'})${
          event.error == null ? '' : `: ${event.error}`}`)
      }
    }
  }

  /**
   * Of each slot that is wanted the last ended tasks are kept, of others where the last one was.
   * @returns whether what is left of the task on this node is to be removed now
   */
  forget(own: OwnTask, plan: SlotPlan | undefined): boolean {
    if (own.isLive) return false
    if (plan !== undefined && isJob(plan.service) ? this.#keepsOfJob(own, plan) : isHistory(own, plan)) return false
    const logs = this.#jobLogs.get(own.row.service)
    if (logs?.delete(own) && logs.size === 0) this.#jobLogs.delete(own.row.service)
    const isNew = !own.isForgotten
    const keepsPlace = plan !== undefined && (isLastOf(plan, own.id) || volumeTaskOf(plan.service, plan)?.id === own.id)
    if (keepsPlace) own.keepPlace()
    else this.#tasks.delete(own.id)
    return isNew
  }

  /** Returns the ids of the oldest tasks of each job over JOB_LOGS_MAX. Only their rows are to remain. */
  takeSurplusLogs(planOf: (own: OwnTask) => SlotPlan | undefined): string[] {
    return [...this.#jobLogs.values()].filter(logs => logs.size > JOB_LOGS_MAX).flatMap(logs => [...logs]
      .sort((a, b) => b.row.stateAt - a.row.stateAt || b.serial - a.serial).slice(JOB_LOGS_MAX).map(own => {
        logs.delete(own)
        own.isForgotten = true
        own.row.container = null
        this.forget(own, planOf(own))
        return own.id
      }))
  }

  /**
   * The rows of the current iteration decide whether a slot runs again, so they stay even while it is not wanted. Those
   * of earlier iterations stay as long as their logs.
   */
  #keepsOfJob(own: OwnTask, plan: SlotPlan): boolean {
    const { container, service, state } = own.row
    const isKept = !isCurrent(own.row, plan.service) ? container !== null && isHistory(own, plan)
      : state === 'complete' || isHistory(own, { ended: plan.ended, isWanted: true })
    if (isKept && container !== null) this.#jobLogs.set(service, (this.#jobLogs.get(service) ?? new Set()).add(own))
    return isKept
  }

  /** Publishes a task, and returns what makes its row match; null if it does. @param rows the task table */
  write(id: string, rows: ReadonlyMap<string, TaskFact>): Write | null {
    this.publish(id)
    const key = taskKey(this.#node, id)
    const own = this.#tasks.get(id)
    if (own === undefined) return rows.has(key) ? { table: TABLE_TASK, key, value: null } : null
    const fact = this.facts.get(id)!
    if (fact === own.written && rows.has(key)) return null
    own.written = fact
    return { table: TABLE_TASK, key, value: new TextEncoder().encode(JSON.stringify(own.row)) }
  }

  /** The claim begins anew: what others took while this node was away is theirs. */
  #restore({ id, row, local, container, error, exitCode, isInterrupted }: RestoredTask, now: Now): void {
    const { nowMs, wallMs } = now
    const own = this.add(id, row, nowMs)
    if (own.isLive && local === 'none' && row.container === null) return void this.#tasks.delete(id)
    own.isStarted = own.isLive || row.container !== null
    if (!own.isLive) return
    own.isApart = true
    const lives = local === 'running' || local === 'starting'
    if (lives) own.row.claimedAt = Math.max(wallMs, row.claimedAt)
    own.container = container
    if (local !== 'starting') own.row.container ??= container
    if (local === 'ended') {
      own.isStopped = row.desired === 'shutdown' // it may have got the signal
      return this.hear({ type: 'ended', task: id, exitCode, error, isInterrupted }, now)
    }
    if (local === 'none') {
      return own.enter('failed', wallMs, 'task was lost while the daemon was not running')
    }
    // Nobody may have heard of it before the daemon ended.
    if (own.row.desired === 'shutdown') own.stopWhenKnown(nowMs)
    else if (local === 'running' && own.row.state !== 'running') own.enter('running', wallMs)
  }
}

function isHistory(own: OwnTask, plan: Pick<SlotPlan, 'ended' | 'isWanted'> | undefined): boolean {
  const isWithdrawn = own.row.state === 'shutdown' && !own.isStarted
  return !isWithdrawn && plan?.isWanted === true && plan.ended.findIndex(task => task.id === own.id) < HISTORY_TASKS
}

/** The slot was taken from a service that was made smaller, and this task was in it last. */
function isLastOf({ ended, isWanted, leaving, service }: SlotPlan, id: string): boolean {
  return !isWanted && service.spec.mode === 'replicated' && !isJob(service) && leaving.length === 0
    && lastOf(ended)?.id === id
}
