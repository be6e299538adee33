// All tasks of services that this node has or had, with their rows.
import type { Write } from '../tables/events.ts'
import { lastOf } from './claims.ts'
import type { PlanOf, SlotPlan } from './decide.ts'
import type { TaskFact } from './facts.ts'
import type { LocalEvent, Now, RestoredTask } from './orders.ts'
import { OwnTask } from './own-task.ts'
import { HISTORY_TASKS } from './restarts.ts'
import { type ServiceTaskRow, TABLE_TASK, taskKey } from './rows.ts'
import { volumeTaskOf } from './volume-homes.ts'

export class OwnTasks {
  readonly #node: string
  readonly #tasks = new Map<string, OwnTask>()

  constructor(node: string, restored: readonly RestoredTask[], now: Now) {
    this.#node = node
    for (const one of restored) this.#restore(one, now)
  }

  [Symbol.iterator](): Iterator<OwnTask> {
    return this.#tasks.values()
  }

  get(id: string): OwnTask | undefined {
    return this.#tasks.get(id)
  }

  /** @param isApart see OwnTask */
  add(id: string, row: ServiceTaskRow, nowMs: number, isApart: boolean): void {
    const own = new OwnTask(id, row, nowMs)
    own.isApart = isApart
    this.#tasks.set(id, own)
  }

  facts(): TaskFact[] {
    return [...this.#tasks.values()].map(own => own.factOf(this.#node))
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
      case 'ended':
        own.row.exitCode = event.exitCode
        own.row.container ??= own.container
        if (own.illness !== null) return own.enter('failed', wallMs, own.illness)
        if (own.row.desired === 'shutdown') return own.enter('shutdown', wallMs, own.row.error)
        if (event.exitCode === 0) return own.enter('complete', wallMs, event.error ?? '')
        return own.enter('failed', wallMs, `task: non-zero exit (${event.exitCode ?? 'killed'})${
          event.error == null ? '' : `: ${event.error}`}`)
    }
  }

  /** Of each slot that is wanted the last ended tasks are kept, of others where the last one was. */
  takeForgotten(planOf: PlanOf): string[] {
    const forgets: string[] = []
    const ended = [...this.#tasks.values()].filter(own => !own.isLive)
    for (const own of ended) {
      const plan = planOf(own.row)
      const rank = plan?.isWanted !== true ? HISTORY_TASKS
        : plan.ended.findIndex(task => task.id === own.id)
      const isWithdrawn = own.row.state === 'shutdown' && !own.isStarted
      if (rank < HISTORY_TASKS && !isWithdrawn) continue
      if (!own.isForgotten) forgets.push(own.id)
      if (plan !== undefined && (isLastOf(plan, own.id) || volumeTaskOf(plan.service, plan)?.id === own.id)) own.keepPlace()
      else this.#tasks.delete(own.id)
    }
    return forgets
  }

  /** What differs from the rows as they are. */
  writes(tasks: readonly TaskFact[]): Write[] {
    const writes: Write[] = []
    const write = (id: string, text: string | null): void => {
      writes.push({ table: TABLE_TASK, key: taskKey(this.#node, id),
        value: text === null ? null : new TextEncoder().encode(text) })
    }
    const there = new Set(tasks.filter(task => task.node === this.#node).map(task => task.id))
    for (const own of this.#tasks.values()) {
      const text = own.textOf(this.#node)
      if (text !== own.written || !there.has(own.id)) write(own.id, text)
      own.written = text
      there.delete(own.id)
    }
    for (const id of there) write(id, null)
    return writes
  }

  /** The claim begins anew: what others took while this node was away is theirs. */
  #restore({ id, row, local, container, error, exitCode }: RestoredTask, now: Now): void {
    const { nowMs, wallMs } = now
    const own = new OwnTask(id, row, nowMs)
    if (own.isLive && local === 'none' && row.container === null) return
    this.#tasks.set(id, own)
    own.isStarted = own.isLive || row.container !== null
    if (!own.isLive) return
    own.isApart = true
    const lives = local === 'running' || local === 'starting'
    if (lives) own.row.claimedAt = Math.max(wallMs, row.claimedAt)
    own.container = container
    if (local !== 'starting') own.row.container ??= container
    if (local === 'ended') return this.hear({ type: 'ended', task: id, exitCode, error }, now)
    if (local === 'none') {
      return own.enter('failed', wallMs, 'task was lost while the daemon was not running')
    }
    // Nobody may have heard of it before the daemon ended.
    if (own.row.desired === 'shutdown') own.stopWhenKnown(nowMs)
    else if (local === 'running' && own.row.state !== 'running') own.enter('running', wallMs)
  }
}

/** The slot was taken from a service that was made smaller, and this task was in it last. */
function isLastOf({ ended, isWanted, leaving, service }: SlotPlan, id: string): boolean {
  return !isWanted && service.spec.mode === 'replicated' && leaving.length === 0
    && lastOf(ended)?.id === id
}
