// When this node may claim a vacant slot. The node to which the slot falls comes first. If it does not claim the slot, the
// other eligible nodes follow one at a time, in an order that all of them compute.
import { stableHash } from '../../../base/rendezvous.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { OTHERS_WAIT_MS, slotKey, Vacancies } from '../placement/vacancies.ts'
import { lagSince, type Moment, momentOf } from './patience.ts'
import type { Step } from './step.ts'

/** Between the turns of two nodes. */
export const TURN_MS = 2000

export class Takeovers {
  readonly #node: string
  readonly #vacancies = new Vacancies()
  /** By slotKey(): since when a vacant slot has had a node. */
  readonly #placed = new Map<string, Moment>()

  constructor(node: string) {
    this.#node = node
  }

  /** The slotKey() of every slot that was followed. */
  keys(): Iterable<string> {
    return this.#vacancies.keys()
  }

  /** Must be called whenever the plan of a slot changes. @param plan undefined if the slot is gone */
  follow(step: Step, key: string, plan: SlotPlan | undefined): void {
    this.#vacancies.follow(key, plan, step.now.nowMs)
    if (plan === undefined || plan.node === null) this.#placed.delete(key)
    else if (!this.#placed.has(key)) this.#placed.set(key, momentOf(step))
  }

  /**
   * For a slot that this node is eligible for. A time that is still to come may be postponed again.
   * @param refusedMs when this node last lacked a majority. When that returns, the slot's node gets its time again.
   */
  claimAtMs(step: Step, plan: SlotPlan, refusedMs: number): number {
    const key = slotKey(plan.service.id, plan.slot)
    const placed = this.#placed.get(key)!
    const freeAtMs = this.#vacancies.freeAtMs(plan)
    if (plan.node === this.#node) return freeAtMs + (this.#vacancies.hasVanished(key) ? lagSince(placed, step) : 0)
    const firstTurnMs = Math.max(freeAtMs, placed.atMs, refusedMs) + OTHERS_WAIT_MS + lagSince(placed, step)
    // Most slots are claimed long before that, so the order is computed only then.
    return step.now.nowMs < firstTurnMs ? firstTurnMs : firstTurnMs + TURN_MS * this.#turnOf(key, plan)
  }

  #turnOf(key: string, { node, others }: SlotPlan): number {
    const rank = stableHash(`${key} ${this.#node}`)
    return others.filter(other => other !== node && stableHash(`${key} ${other}`) > rank).length
  }
}
