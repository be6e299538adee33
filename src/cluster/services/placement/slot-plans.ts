// The plans of the slots of one service. The Decider updates them in place; everyone else only reads them.
import type { SlotState } from './claims.ts'
import type { ServiceFact, TaskFact } from '../facts.ts'
import type { JobSlots } from './job-slots.ts'
import { compareSlots, isLive } from '../slots.ts'
import { isCurrent } from '../templates.ts'

export type NextTask = Readonly<{
  /** Another task is to be started in it, if there is a node for it and `delayMs` specifies when. */
  isVacant: boolean
  /** The node that is to start a task in it; null: none is needed, or none fits. */
  node: string | null
  /** Nodes that may start it when that one does not, as one of an older version may. */
  others: readonly string[]
  /** After the last task's end so long is waited; null: there will be no other. */
  delayMs: number | null
  /** Why a vacant slot is not given to a node, or gets no other task; else empty. */
  reason: string
}>

export type SlotPlan = SlotState & NextTask & Readonly<{
  service: ServiceFact
  /** Not so after the service was made smaller: what runs in it is to stop. */
  isWanted: boolean
}>

const NONE: readonly never[] = []

/** A slot that is wanted or has tasks. It is a plan only while its service exists. */
export class Slot implements SlotPlan {
  readonly group: ServiceSlots
  readonly slot: string
  /** In the order of compareAge(). */
  tasks: readonly TaskFact[] = NONE
  isWanted = false
  holder: TaskFact | null = null
  handover: SlotState['handover'] = null
  successor: TaskFact | null = null
  losers: readonly TaskFact[] = NONE
  leaving: readonly TaskFact[] = NONE
  lost: readonly TaskFact[] = NONE
  ended: readonly TaskFact[] = NONE
  isVacant = false
  node: string | null = null
  others: readonly string[] = NONE
  delayMs: number | null = 0
  reason = ''

  constructor(group: ServiceSlots, slot: string) {
    this.group = group
    this.slot = slot
  }

  get service(): ServiceFact {
    return this.group.service!
  }
}

export class ServiceSlots {
  readonly id: string
  /** Undefined if only tasks of the service are left. */
  service: ServiceFact | undefined
  /** Undefined unless the service is a job. */
  job: JobSlots | undefined
  readonly slots = new Map<string, Slot>()
  /** The slots whose holder has an earlier template. */
  readonly old = new Set<Slot>()
  /** The slots that wait for a node. */
  readonly pending = new Set<Slot>()
  #ordered: Slot[] | null = null
  /** One task of each kind that `listens` distinguishes, and how many there are. */
  readonly #listeners = new Map<string, { task: TaskFact; count: number }>()

  constructor(id: string) {
    this.id = id
  }

  get ordered(): readonly SlotPlan[] {
    return this.#ordered ??= [...this.slots.values()].sort((a, b) => compareSlots(a.slot, b.slot))
  }

  /**
   * On how many ports the tasks listen; null: unknown. Current tasks count before earlier ones, and live tasks before
   * ended ones. If they differ, the fewest count.
   */
  get listens(): number | null {
    const known = [...this.#listeners.values()].map(({ task }) => task)
    const current = known.filter(task => isCurrent(task, this.service!))
    const tasks = [current.filter(isLive), current, known].find(some => some.length > 0)
    return tasks === undefined ? null : Math.min(...tasks.map(task => task.listens!))
  }

  add(name: string): Slot {
    const slot = new Slot(this, name)
    this.slots.set(name, slot)
    this.#ordered = null
    return slot
  }

  delete(name: string): void {
    this.slots.delete(name)
    this.#ordered = null
  }

  countListener(task: TaskFact, by: 1 | -1): void {
    if (task.listens === undefined) return
    const kind = `${task.template} ${isLive(task)} ${task.listens}`
    const count = (this.#listeners.get(kind)?.count ?? 0) + by
    if (count === 0) this.#listeners.delete(kind)
    else this.#listeners.set(kind, { task, count })
  }
}
