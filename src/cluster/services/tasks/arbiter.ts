// Reserves each vacant slot for one claimant at a time. Placement depends on the claims that a node has seen, so nodes whose
// tables lag assign one slot to different nodes. One node for each service therefore decides who asked first.
//
// This only avoids needless work. Reservations are not stored, and two nodes may both act as the arbiter while they
// disagree about the members. Conflicts that remain are settled by the rows: see placement/claims.ts.
import { forgetOldest } from '../../../base/lru.ts'
import { rendezvousFirst } from '../../../base/rendezvous.ts'
import { supports } from '../../features/level.ts'
import { type ClusterFacts, isRunning, type TaskFact } from '../facts.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { slotKey } from '../placement/vacancies.ts'
import { taskKey } from '../rows.ts'
import { lagSince, type Moment, momentOf } from './patience.ts'
import { claimTimeOf, type SlotRequest } from './reservation-message.ts'
import type { Step } from './step.ts'

/** How long a reservation waits for the row of its claim. */
export const RESERVED_MS = 5000
/** Beyond this, the oldest reservation is forgotten. */
const RESERVATIONS_MAX = 65_536

type Reservation = Readonly<{ node: string; task: string; since: Moment }>

/** Null if no node that is up knows reservations. */
export function arbiterOf(service: string, { nodes }: ClusterFacts): string | null {
  const able = [...nodes.values()].filter(node => isRunning(node) && supports(node, 'reservations'))
  return rendezvousFirst(`arbiter ${service}`, able.map(({ id }) => id))
}

/** The live claims of other nodes to a slot that are newer than `knownAt`. */
export function rivalsOf(plan: SlotPlan | undefined, node: string, knownAt: number): TaskFact[] {
  const claims = plan === undefined ? [] : [plan.holder ?? [], plan.successor ?? [], plan.losers].flat()
  return claims.filter(task => task.node !== node && claimTimeOf(task) > knownAt)
}

export class Arbiter {
  /** By slotKey(), the oldest first. */
  readonly #reservations = new Map<string, Reservation>()

  /** The row of a task has changed. From now on the tables show whether it has its slot. */
  follow({ id, service, slot }: TaskFact): void {
    if (this.#reservations.size === 0) return
    const key = slotKey(service, slot)
    if (this.#reservations.get(key)?.task === id) this.#reservations.delete(key)
  }

  /** Must be called in each step, before grants(). */
  expire(step: Step): void {
    for (const [key, { since }] of this.#reservations) {
      if (step.now.nowMs < since.atMs + RESERVED_MS + lagSince(since, step)) return
      this.#reservations.delete(key)
    }
  }

  /** Whether `node` may claim the slot. If so, no other node may until that claim arrives. */
  grants(step: Step, node: string, service: string, { knownAt, slot, task }: SlotRequest): boolean {
    const { decider, facts } = step
    // The plans also contain this node's tasks that have no row yet, because they wait for a reservation themselves.
    const rivals = rivalsOf(decider.planOf({ service, slot }), node, knownAt)
    if (rivals.some(rival => facts.tasks.has(taskKey(rival.node, rival.id)))) return false
    const key = slotKey(service, slot)
    const holder = this.#reservations.get(key)?.node
    if (holder !== undefined && holder !== node && facts.nodes.get(holder)?.isAlive !== false) return false
    this.#reservations.delete(key)
    if (facts.tasks.has(taskKey(node, task))) return true
    forgetOldest(this.#reservations, RESERVATIONS_MAX)
    this.#reservations.set(key, { node, task, since: momentOf(step) })
    return true
  }
}
