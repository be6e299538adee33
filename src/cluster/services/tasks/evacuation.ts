// When the running tasks of a drained node stop. Those of a start-first service wait for their replacements. Those of a
// stop-first service take turns, as many at a time as an update would replace.
//
// Only the drained node decides this. To the others, older releases included, a task that waits still holds its slot.
// All drained nodes take the slots in the same order, so together they keep to the parallelism.
import type { ServiceFact, TaskFact } from '../facts.ts'
import { isJob } from '../jobs.ts'
import type { Now } from '../orders.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { OTHERS_WAIT_MS } from '../placement/vacancies.ts'
import { hasFailed, isUnplaced, parallelismOf } from '../rollout/disruption.ts'
import { isMoving } from '../slots.ts'
import type { OwnTask } from './own-task.ts'
import type { Step, TaskAgenda } from './step.ts'

/** How long a task of a start-first service waits for a replacement to be created. Older releases create none. */
export const SUCCESSOR_WAIT_MS = OTHERS_WAIT_MS + 5000
/** How long a replacement may take to be in service, besides its start period. */
export const MOVE_MS = 120_000
/** Before the first turn: within this time, nodes that are drained together learn of each other. */
const SETTLE_MS = 500

const AWAITS_SUCCESSOR = 'node is drained; waiting for its replacement to run'
const AWAITS_TURN = 'node is drained; waiting for other tasks of the service to move'

/** The slots whose tasks may stop now, and when that changes if no row does. */
type Turns = Readonly<{ slots: ReadonlySet<string>; untilMs: number }>

export class Evacuation {
  readonly #due: TaskAgenda
  /** When this daemon saw that its node is drained; null: it is not. */
  #sinceMs: number | null = null
  /** Of start-first tasks that got a replacement: since when they have waited for it. */
  #overlapMs = new WeakMap<OwnTask, number>()
  /** By service id, for as long as tasks of it wait here. */
  #queues = new Map<string, Queue>()
  /** By service id, within one step. */
  readonly #turns = new Map<string, Turns>()

  constructor(due: TaskAgenda) {
    this.#due = due
  }

  /** Starts a step. A turn depends on every slot and on the capacity of every node, so all waiting tasks are marked. */
  begin({ now, self }: Step, tasks: Iterable<OwnTask>): void {
    this.#queues = new Map([...this.#queues].filter(([service]) => this.#turns.has(service)))
    this.#turns.clear()
    if (self?.availability !== 'drain') return void (this.#sinceMs = null)
    if (this.#sinceMs === null) this.#overlapMs = new WeakMap()
    this.#sinceMs ??= now.nowMs
    for (const own of tasks) if (own.state.phase === 'running') this.#due.mark(own.id)
  }

  /**
   * Why a task of this drained node keeps running; null: it is to stop.
   * @param informedMs until then, this daemon may not have heard of the other nodes
   */
  whyKept(step: Step, plan: SlotPlan, own: OwnTask, informedMs: number): string | null {
    const { service } = plan
    const { replicas, update } = service.spec
    const isBefore = (atMs: number): boolean => this.#due.mustWait(own, step.now.nowMs, atMs)
    if (isMoving(service, own.fact, new Set([own.node]))) {
      return isBefore(informedMs) || this.#awaitsSuccessor(step.now, plan, own) ? AWAITS_SUCCESSOR : null
    }
    if (own.state.phase !== 'running' || isJob(service) || (replicas ?? 0) <= parallelismOf(update)) return null
    if (isBefore(Math.max(informedMs, this.#sinceMs! + SETTLE_MS))) return AWAITS_TURN
    const { slots, untilMs } = this.#turnsOf(step, plan)
    if (slots.has(plan.slot)) return null
    this.#due.markAt(own.id, untilMs)
    return AWAITS_TURN
  }

  #awaitsSuccessor(now: Now, plan: SlotPlan, own: OwnTask): boolean {
    const { service, successor } = plan
    if (plan.isVacant && plan.node === null) return false
    if (successor !== null && !this.#overlapMs.has(own)) {
      // After a restart of the daemon, the replacement has already used some of its time.
      const isAdopted = now.nowMs - own.sinceMs <= SUCCESSOR_WAIT_MS
      this.#overlapMs.set(own, isAdopted ? enteredMs(successor, now) : now.nowMs)
    }
    const sinceMs = this.#overlapMs.get(own)
    const untilMs = sinceMs === undefined ? this.#sinceMs! + SUCCESSOR_WAIT_MS : sinceMs + moveMs(service)
    return this.#due.mustWait(own, now.nowMs, untilMs)
  }

  #turnsOf(step: Step, plan: SlotPlan): Turns {
    const { id } = plan.service
    if (!this.#queues.has(id)) this.#queues.set(id, new Queue())
    if (!this.#turns.has(id)) this.#turns.set(id, this.#queues.get(id)!.turns(step, plan))
    return this.#turns.get(id)!
  }
}

/** The slots of one stop-first service that are on drained nodes. */
class Queue {
  /** By slot: since when it has been down or had its turn. Null before the first check. */
  #busyMs: ReadonlyMap<string, number> | null = null
  /** Since when a node has been restarting; null: none is. */
  #restartMs: number | null = null

  /** @param own a slot of the service whose task is on this node */
  turns({ decider, facts, now }: Step, own: SlotPlan): Turns {
    const { service } = own
    const plans = decider.slotsOf(service.id)!.ordered.filter(plan => plan.isWanted)
    const limitMs = moveMs(service) + service.spec.task.stopGraceMs
    const isOverdue = (sinceMs: number): boolean => sinceMs + limitMs <= now.nowMs
    const isQueued = ({ holder }: SlotPlan): boolean =>
      holder?.state === 'running' && facts.nodes.get(holder.node)?.availability === 'drain'

    const before = this.#busyMs
    const busyMs = new Map<string, number>()
    for (const plan of plans.filter(isBusy)) {
      busyMs.set(plan.slot, before === null ? downSinceMs(plan, now) : (before.get(plan.slot) ?? now.nowMs))
    }
    const queued = plans.filter(isQueued).map(({ slot }) => slot)
    // A task on another drained node that has not used its turn in time holds up no other task.
    for (const slot of queued) {
      const sinceMs = before?.get(slot) ?? Infinity
      if (isOverdue(sinceMs)) busyMs.set(slot, sinceMs)
    }
    const overdue = [...busyMs.values()].filter(isOverdue).length
    const awaited = busyMs.size - overdue

    // A restarting node would not learn of the replacements, and cannot take any.
    this.#restartMs = facts.restarting.length === 0 ? null : (this.#restartMs ?? now.nowMs)
    const isPaused = this.#restartMs !== null && !isOverdue(this.#restartMs)
    // One replacement that hangs only delays the drain. If all of them hang, the batches double.
    const movable = Math.max(parallelismOf(service.spec.update), overdue) - awaited
    // Tasks that no node can take stop together, but not while others are still moving.
    const room = isPaused ? 0 : decider.canMove(own) ? movable : awaited === 0 ? Infinity : 0
    const next = queued.filter(slot => !busyMs.has(slot)).slice(0, Math.max(0, room))
    for (const slot of next) busyMs.set(slot, before?.get(slot) ?? now.nowMs)
    this.#busyMs = busyMs

    const pending = [...busyMs.values(), this.#restartMs ?? Infinity].filter(sinceMs => !isOverdue(sinceMs))
    return {
      slots: new Set([...next, ...queued.filter(slot => isOverdue(busyMs.get(slot) ?? Infinity))]),
      untilMs: Math.min(...pending) + limitMs,
    }
  }
}

/** Whether a slot has no running task and can expect one, or an update is about to stop its task. */
function isBusy(plan: SlotPlan): boolean {
  if (plan.holder?.state === 'running' && plan.handover !== 'standby') return false
  if (plan.leaving.length > 0 || plan.successor?.standby === 'ready') return true
  return !hasFailed(plan) && !isUnplaced(plan) && plan.delayMs !== null
}

/** From the rows, so that a restart of the daemon does not postpone the deadline. */
function downSinceMs({ ended, holder, leaving, lost, successor }: SlotPlan, now: Now): number {
  const task = holder?.state === 'running' ? successor : (holder ?? leaving[0] ?? (lost.length === 0 ? ended[0] : null))
  return task == null ? now.nowMs : enteredMs(task, now)
}

/** When a task entered its state, by this node's monotonic clock, if the wall clocks agree. */
function enteredMs({ stateAt }: TaskFact, { nowMs, wallMs }: Now): number {
  return nowMs - Math.max(0, wallMs - stateAt)
}

function moveMs({ spec }: ServiceFact): number {
  return MOVE_MS + (spec.task.health?.startPeriodMs ?? 0)
}
