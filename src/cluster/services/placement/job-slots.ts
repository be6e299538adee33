// Which slots of a job are finished, and which may start a task.
//
// Only the lowest `maxConcurrent` unfinished slots may. A finished slot stays finished, so a node with stale rows
// admits fewer slots than the others, never more, and the limit holds without coordination.
import { type Circumstances, settleSlot, SLOT_TAKEN, type SlotState } from './claims.ts'
import type { ServiceFact, TaskFact } from '../facts.ts'
import { type Outcome, type Outcomes, recordedOutcomes } from '../jobs.ts'
import { type Restart, restartAfter } from './restarts.ts'
import type { RolloutRow } from '../rows.ts'
import { isLive } from '../slots.ts'
import { isCurrent } from '../templates.ts'

/** One iteration of a job. */
export class JobSlots {
  readonly #service: ServiceFact
  readonly #outcomes = new Map<string, Outcome>()
  /** Slots in which a task of another iteration has not stopped yet. */
  readonly #stale = new Set<string>()
  #recorded: Outcomes = new Map()
  /** The managers know a later iteration, so the rows of this one may be gone already. */
  #isSuperseded = false
  /** Of a replicated job: the highest slot that may start a task. */
  #lastAdmitted = 0

  constructor(service: ServiceFact, rollout: RolloutRow | undefined) {
    this.#service = service
    this.setRollout(rollout)
  }

  /** From the task rows and the managers' record together. */
  get outcomes(): Outcomes {
    return this.#outcomes
  }

  get recorded(): Outcomes {
    return this.#recorded
  }

  /** Returns the slots that must be settled again. */
  setRollout(rollout: RolloutRow | undefined): string[] {
    const before = this.#recorded
    const after = this.#recorded = recordedOutcomes(this.#service, rollout)
    this.#isSuperseded = (rollout?.generation ?? 0) > this.#service.generation
    return [...before.keys(), ...after.keys()].filter(slot => before.get(slot) !== after.get(slot))
  }

  /** @param isOpen the slot is wanted, and a global job's node takes new tasks */
  settle(circumstances: Circumstances, slot: string, tasks: readonly TaskFact[], isOpen: boolean,
  ): SlotState & { isVacant?: true } & Partial<Restart> {
    const service = this.#service
    const isComplete = this.#recorded.get(slot) === 'complete'
      || tasks.some(task => task.state === 'complete' && isCurrent(task, service))
    const losers = tasks.filter(task => isLive(task) && !task.isHidden && task.desired === 'running'
      && (isComplete || !isCurrent(task, service)))
    const state = settleSlot(circumstances, slot, tasks.filter(task => !losers.includes(task)))
    const isIdle = state.holder === null && state.leaving.length === 0 && losers.length === 0
    const last = state.ended.find(task => isCurrent(task, service) && task.error !== SLOT_TAKEN)
    const restart = restartAfter(service, last)
    const isFailed = this.#recorded.get(slot) === 'failed' || restart.delayMs === null
    if (isComplete) this.#outcomes.set(slot, 'complete')
    else if (isFailed && isIdle) this.#outcomes.set(slot, 'failed')
    else this.#outcomes.delete(slot)
    if ([...losers, ...state.leaving].some(task => !isCurrent(task, service))) this.#stale.add(slot)
    else this.#stale.delete(slot)
    const isAdmitted = service.spec.mode === 'global' || Number(slot) <= this.#lastAdmitted
    return { ...state, losers: [...state.losers, ...losers],
      ...isOpen && isIdle && isAdmitted && !this.#outcomes.has(slot) && { isVacant: true, ...restart } }
  }

  /** Call this after settle(). Returns the slots whose admission has changed, which must be settled again. */
  admit(): string[] {
    const { replicas, task } = this.#service.spec
    let room = this.#isSuperseded || this.#stale.size > 0 ? 0 : task.job!.maxConcurrent ?? Infinity
    let last = 0
    while (room > 0 && last < (replicas ?? 0)) if (!this.#outcomes.has(String(last += 1))) room -= 1
    const first = Math.min(last, this.#lastAdmitted) + 1
    const length = Math.abs(last - this.#lastAdmitted)
    this.#lastAdmitted = last
    return Array.from({ length }, (_, n) => String(first + n))
  }
}
