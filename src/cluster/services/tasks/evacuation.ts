// When the tasks of a drained node stop.
import type { SlotPlan } from '../placement/slot-plans.ts'
import { OTHERS_WAIT_MS } from '../placement/vacancies.ts'
import { isMoving } from '../slots.ts'
import type { OwnTask } from './own-task.ts'
import type { Step, TaskAgenda } from './step.ts'

/** How long a task of a start-first service waits for a replacement to be created. Older releases create none. */
export const SUCCESSOR_WAIT_MS = OTHERS_WAIT_MS + 5000
/** How long a replacement may take to be in service, besides its start period. */
export const MOVE_MS = 120_000

export class Evacuation {
  readonly #due: TaskAgenda
  /** Of start-first tasks: since when they have waited, and whether a replacement was created. */
  readonly #overlaps = new Map<OwnTask, { sinceMs: number; hasSuccessor: boolean }>()

  constructor(due: TaskAgenda) {
    this.#due = due
  }

  /** Begins a step. */
  begin({ self }: Step): void {
    if (self?.availability !== 'drain') this.#overlaps.clear()
  }

  /** Whether a task of this drained node stays until another one is in service in its place. */
  keeps({ now: { nowMs } }: Step, plan: SlotPlan, own: OwnTask): boolean {
    const { service, successor } = plan
    if (!isMoving(service, own.fact, new Set([own.node]))) return false
    if (plan.isVacant && plan.node === null) return false
    const overlap = this.#overlaps.get(own) ?? { sinceMs: nowMs, hasSuccessor: false }
    this.#overlaps.set(own, overlap)
    overlap.hasSuccessor ||= successor !== null
    const waitMs = overlap.hasSuccessor ? MOVE_MS + (service.spec.task.health?.startPeriodMs ?? 0) : SUCCESSOR_WAIT_MS
    return this.#due.mustWait(own, nowMs, overlap.sinceMs + waitMs)
  }
}
