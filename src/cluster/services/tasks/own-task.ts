// A task of a service on this node: its claim to a slot, its state, and the row that shows both.
import type { ServiceFact, TaskFact } from '../facts.ts'
import { isJob } from '../jobs.ts'
import type { Now } from '../orders.ts'
import type { ServiceTaskRow } from '../rows.ts'
import { isCurrent, templateOf } from '../templates.ts'
import type { StoppingTask, StopTime } from './drains.ts'
import { isLaunched, statusOf, type TaskEvent, type TaskState, transition } from './task-state.ts'

export class OwnTask implements StoppingTask {
  readonly id: string
  readonly node: string
  /** Counts the tasks of this daemon: they are handled in this order. */
  readonly serial: number
  /** When it was claimed, or adopted after a restart, by the monotonic clock. */
  readonly sinceMs: number
  #state: TaskState
  #row: Readonly<ServiceTaskRow>

  constructor(names: Pick<OwnTask, 'id' | 'node' | 'serial' | 'sinceMs'>, claim: ServiceTaskRow, state: TaskState) {
    this.id = names.id
    this.node = names.node
    this.serial = names.serial
    this.sinceMs = names.sinceMs
    this.#state = state
    this.#row = { ...claim, ...statusOf(state) }
  }

  get state(): TaskState {
    return this.#state
  }

  get row(): Readonly<ServiceTaskRow> {
    return this.#row
  }

  get fact(): TaskFact {
    return { ...this.#row, id: this.id, node: this.node, isHidden: false }
  }

  get isLive(): boolean {
    return this.#state.phase !== 'ended'
  }

  /** See retire(). */
  get isRetired(): boolean {
    return !this.isLive && this.#row.template === ''
  }

  get waits(): StopTime | null {
    return this.#state.phase === 'draining' ? this.#state.stop : null
  }

  apply(event: TaskEvent, now: Now): void {
    const state = transition(this.#state, event, now)
    if (state === this.#state) return
    this.#state = state
    this.#row = { ...this.#row, ...statusOf(state) }
  }

  /** Its row stays to record where the slot was. If the slot is wanted again, it starts from scratch. */
  keepPlace(now: Now): void {
    this.apply({ type: 'forgotten', keepsPlace: true }, now)
    this.#row = { ...this.#row, attempt: 0 }
  }

  /** It stays as history of a service that is scaled to 0. Without a template, it has no effect on the slot's restarts. */
  retire(): void {
    if (this.#row.template !== '') this.#row = { ...this.#row, template: '', formerTemplate: undefined }
  }

  setOwnsSlot(ownsSlot: boolean): void {
    if (ownsSlot !== (this.#row.ownsSlot === true)) this.#row = { ...this.#row, ownsSlot: ownsSlot || undefined }
  }

  noteVolumeRemoval(): void {
    if (!this.isLive) this.#row = { ...this.#row, isVolumeRemoved: true }
  }

  raiseTerm(term: number): void {
    if (term > this.#row.term) this.#row = { ...this.#row, term }
  }

  /** Takes the present ID of its template. An older node knows no other, and would run a completed slot again. */
  followId(service: ServiceFact): void {
    const template = templateOf(service)
    if (this.#row.template === template || !isCurrent(this.#row, service)) return
    this.#row = { ...this.#row, template, ...!this.isLive && { formerTemplate: this.#row.template } }
  }

  /** Joins the current generation of its service, unless it was launched with another template. */
  followSpec(service: ServiceFact): void {
    // It will be started with the spec as it is now.
    if (!isLaunched(this.#state) && !this.#row.isJob && !isJob(service) && !isCurrent(this.#row, service)) {
      this.#row = { ...this.#row, template: templateOf(service), attempt: 0 }
    }
    // An update that was rolled back before it reached this task is none for it.
    if (isCurrent(this.#row, service)) this.#row = { ...this.#row, generation: service.generation }
  }
}
