// All tasks of services that this node has or had, with their rows.
import { withFieldTruncated } from '../../../base/json-text.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import type { Write } from '../../tables/events.ts'
import { VALUE_OCTETS_MAX } from '../../tables/rows.ts'
import { lastOf } from '../placement/claims.ts'
import type { ClusterFacts, ServiceFact, TaskFact } from '../facts.ts'
import { isJob, JOB_LOGS_MAX } from '../jobs.ts'
import type { Now, RestoredTask } from '../orders.ts'
import { OwnTask } from './own-task.ts'
import { HISTORY_TASKS, HISTORY_TOTAL_MAX } from '../placement/restarts.ts'
import { ENDED_STATES, type ServiceTaskRow, TABLE_TASK, taskKey } from '../rows.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { claimedState, isLaunched, restoredState, type TaskState } from './task-state.ts'
import { isCurrent } from '../templates.ts'
import { slotKey } from '../placement/vacancies.ts'
import { hasBegun, volumeTaskOf } from '../placement/volume-homes.ts'

export class OwnTasks {
  /** By task id, as of the last publish() of each. */
  readonly facts = new WatchedMap<TaskFact>()
  readonly #bySlot = this.facts.index(({ service, slot }) => slotKey(service, slot))
  readonly #node: string
  readonly #tasks = new Map<string, OwnTask>()
  /** By service id: the exited tasks of a job that still have their logs. */
  readonly #jobLogs = new Map<string, Set<OwnTask>>()
  /** The ended tasks that are kept only to be looked at. */
  readonly #history = new Set<OwnTask>()
  /** The rows as they were last written. */
  #written = new WeakSet<TaskFact>()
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

  /** The published tasks of a slot. @param key its slotKey() */
  inSlot(key: string): OwnTask[] {
    return [...this.#bySlot(key).keys()].flatMap(id => this.#tasks.get(id) ?? [])
  }

  add(id: string, row: ServiceTaskRow, sinceMs: number, state: TaskState = claimedState(row)): OwnTask {
    const own = new OwnTask({ id, node: this.#node, serial: this.#serial += 1, sinceMs }, row, state)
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

  /** The last writes may have failed, so every row is to be written again. */
  doubt(): void {
    this.#written = new WeakSet()
    for (const id of this.#tasks.keys()) this.publish(id)
  }

  /**
   * The last ended tasks are kept of each slot that is wanted, and at 0 replicas of every slot. Of other slots, one
   * row records where the slot was.
   * @returns whether what is left of the task on this node is to be removed now
   */
  forget(own: OwnTask, plan: SlotPlan | undefined, now: Now): boolean {
    const { state } = own
    if (state.phase !== 'ended') return false
    if (plan !== undefined && this.#keeps(own, plan)) {
      if (isOnlyShown(own, plan)) this.#history.add(own)
      else this.#history.delete(own)
      return false
    }
    this.#history.delete(own)
    const logs = this.#jobLogs.get(own.row.service)
    if (logs?.delete(own) && logs.size === 0) this.#jobLogs.delete(own.row.service)
    const keepsPlace = plan !== undefined && (isLastOf(plan, own.id) || volumeTaskOf(plan.service, plan)?.id === own.id)
    if (keepsPlace) own.keepPlace(now)
    else this.#tasks.delete(own.id)
    return !state.isForgotten
  }

  /** Removes the oldest history beyond this node's share, and returns the ids of those tasks. */
  takeSurplusHistory(nodes: number): string[] {
    const share = Math.floor(HISTORY_TOTAL_MAX / nodes)
    if (this.#history.size <= share) return []
    return [...this.#history].sort(newestFirst).slice(share).map(own => {
      this.#history.delete(own)
      this.#tasks.delete(own.id)
      return own.id
    })
  }

  /** Returns the ids of the oldest tasks of each job over JOB_LOGS_MAX. Only their rows are to remain. */
  takeSurplusLogs(planOf: (own: OwnTask) => SlotPlan | undefined, now: Now): string[] {
    return [...this.#jobLogs.values()].filter(logs => logs.size > JOB_LOGS_MAX).flatMap(logs => [...logs]
      .sort(newestFirst).slice(JOB_LOGS_MAX).map(own => {
        logs.delete(own)
        own.apply({ type: 'forgotten', keepsPlace: false }, now)
        this.forget(own, planOf(own), now)
        return own.id
      }))
  }

  #keeps(own: OwnTask, plan: SlotPlan): boolean {
    if (isJob(plan.service)) return this.#keepsOfJob(own, plan)
    if (!isHistoryAtZero(own, plan)) return isHistory(own, plan)
    own.retire()
    return true
  }

  /**
   * The rows of the current iteration decide whether a slot runs again, so they stay even while it is not wanted. Those
   * of earlier iterations stay as long as their logs.
   */
  #keepsOfJob(own: OwnTask, plan: SlotPlan): boolean {
    const { container, service, state } = own.row
    const isKept = !isCurrent(own.row, plan.service) ? container !== null && isHistory(own, plan)
      : state === 'complete' || isHistory(own, { ended: plan.ended, isWanted: true })
    if (isKept && container !== null) this.#jobLogs.getOrInsertComputed(service, () => new Set()).add(own)
    return isKept
  }

  /** Publishes a task, and returns what makes its row match; null if it does. */
  write(id: string, { services, tasks: rows }: Pick<ClusterFacts, 'services' | 'tasks'>): Write | null {
    this.publish(id)
    const key = taskKey(this.#node, id)
    const own = this.#tasks.get(id)
    if (own === undefined) return rows.has(key) ? { table: TABLE_TASK, key, value: null } : null
    const fact = this.facts.get(id)!
    if (this.#written.has(fact) && rows.has(key)) return null
    this.#written.add(fact)
    const row = withFieldTruncated(own.row, 'error', VALUE_OCTETS_MAX)
    const mayWait = isPassing(fact, rows.get(key), services.get(fact.service))
    return { table: TABLE_TASK, key, value: new TextEncoder().encode(JSON.stringify(row)), ...mayWait && { mayWait } }
  }

  /** The claim begins anew: what others took while this node was away is theirs. */
  #restore(task: RestoredTask, now: Now): void {
    const { id, local, row } = task
    const wasLive = !ENDED_STATES.includes(row.state)
    if (wasLive && local === 'none' && row.container === null) return
    const lives = wasLive && (local === 'running' || local === 'starting')
    const claimedAt = lives ? Math.max(now.wallMs, row.claimedAt) : row.claimedAt
    this.add(id, { ...row, claimedAt }, now.nowMs, restoredState(task, now))
  }
}

/** Whether a row only shows that a claim is on its way to running. With mounts, that also shows where data may be. */
function isPassing(after: TaskFact, before: TaskFact | undefined, service: ServiceFact | undefined): boolean {
  if (before === undefined || service === undefined || service.spec.task.mounts?.length) return false
  return ['preparing', 'starting'].includes(after.state)
    && (['claimedAt', 'desired', 'ownsSlot', 'standby', 'template', 'term'] as const).every(key => after[key] === before[key])
}

const newestFirst = (a: OwnTask, b: OwnTask): number => b.row.stateAt - a.row.stateAt || b.serial - a.serial

/** Whether no restart, placement, permit or job depends on an ended task. */
function isOnlyShown({ id, row }: OwnTask, { ended, service }: SlotPlan): boolean {
  if (isJob(service) || row.ownsSlot === true || !ended.some(task => task.id === id)) return false
  return [ended[0], lastOf(ended), lastOf(ended.filter(hasBegun))].every(task => task?.id !== id)
}

function isHistory(own: OwnTask, plan: Pick<SlotPlan, 'ended' | 'isWanted'>): boolean {
  const isWithdrawn = own.row.state === 'shutdown' && !isLaunched(own.state)
  return !isWithdrawn && plan.isWanted && plan.ended.findIndex(task => task.id === own.id) < HISTORY_TASKS
}

/** As in Docker, the task that the scaling itself has stopped is no part of the history. */
function isHistoryAtZero(own: OwnTask, plan: SlotPlan): boolean {
  const { ended, holder, service } = plan
  const { container, state } = own.row
  const isScaledAway = state === 'shutdown' && (container === null || (holder === null && isLastOf(plan, own.id)))
  return service.spec.replicas === 0 && !isJob(service) && !isScaledAway && isHistory(own, { ended, isWanted: true })
}

/** The slot was taken from a service that was made smaller, and this task was in it last. */
function isLastOf({ ended, isWanted, leaving, service }: SlotPlan, id: string): boolean {
  return !isWanted && service.spec.mode === 'replicated' && !isJob(service) && leaving.length === 0
    && lastOf(ended)?.id === id
}
