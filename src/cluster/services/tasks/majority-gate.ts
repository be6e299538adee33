// Holds back the tasks that need a majority of the nodes: see placement/minority.ts. A node that is cut off takes seconds
// to declare the others dead, so such a task starts only when a majority has been heard since its slot was claimed.
import { type Majority, STEADY_MS } from '../placement/majority.ts'
import { keeperOf, needsMajority } from '../placement/minority.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import type { OwnTask } from './own-task.ts'
import { LAG_WAIT_MAX_MS } from './patience.ts'
import { RollCall } from './roll-call.ts'
import type { Step, TaskAgenda } from './step.ts'

/** How often a waiting task is checked, because hearing from a node changes no row. */
const POLL_MS = 25
/** Nodes that were heard longer than this before a task was ready to start do not count. */
const FRESH_MS = 1000
/** How often a task is checked while it waits for a majority to be steady again. */
const UNSTEADY_POLL_MS = 500
/** A gap that this node's own lag has caused keeps a majority unsteady for up to so long. */
const AFTER_LAG_MS = STEADY_MS + FRESH_MS
const WITHDRAWN = 'node lost contact with the majority of nodes before the task started'

export class MajorityGate {
  readonly #node: string
  readonly #due: TaskAgenda
  /** Tasks in slots that were this node's own when it claimed them. */
  readonly #exempt = new WeakSet<OwnTask>()
  /** The tasks that wait, as of this step and the previous one: since when a majority must have been heard. */
  #waiting = new Map<OwnTask, number>()
  #waited = new Map<OwnTask, number>()
  #steppedMs = -Infinity
  #laggedMs = -Infinity
  /** When a claim was last refused. */
  refusedMs = -Infinity
  readonly rollCall = new RollCall()

  constructor(node: string, due: TaskAgenda) {
    this.#node = node
    this.#due = due
  }

  /** Must be called before the step takes its tasks from the agenda. */
  begin({ lag, now: { nowMs } }: Step): void {
    if (lag?.isLagging === true) this.#laggedMs = nowMs
    for (const { id } of this.#waiting.keys()) this.#due.mark(id)
    // After the process was paused, what it heard before is out of date.
    this.#waited = nowMs - this.#steppedMs > FRESH_MS ? new Map() : this.#waiting
    this.#waiting = new Map()
    this.#steppedMs = nowMs
  }

  mayClaim(step: Step, plan: SlotPlan): boolean {
    if (keeperOf(plan) === this.#node || neededMajority(step)?.isSteady !== false) return true
    this.refusedMs = step.now.nowMs
    return false
  }

  /** Must be called for each claim. @param plan of its slot before the claim */
  add(step: Step, own: OwnTask, plan: SlotPlan): void {
    if (keeperOf(plan) === this.#node) return void this.#exempt.add(own)
    const majority = neededMajority(step)
    if (majority !== null) this.rollCall.request(majority, step.now.nowMs)
  }

  /**
   * For a task that has everything else. Without a majority it is withdrawn, so that another node can have the slot. If the
   * silence may be this node's own lag, the task waits instead: to claim every slot again would add to the overload.
   */
  mayStart(step: Step, own: OwnTask): boolean {
    const { now } = step
    const majority = this.#exempt.has(own) ? null : neededMajority(step)
    if (majority === null) return true
    if (!majority.isSteady) {
      const mayWait = now.nowMs < this.#laggedMs + AFTER_LAG_MS && now.nowMs < own.sinceMs + LAG_WAIT_MAX_MS
      if (mayWait) this.#due.markAt(own.id, now.nowMs + UNSTEADY_POLL_MS)
      else own.apply({ type: 'dismissed', error: WITHDRAWN }, now)
      return false
    }
    const sinceMs = this.#waited.get(own) ?? Math.max(own.sinceMs, now.nowMs - FRESH_MS)
    if (majority.isHeardSince(sinceMs)) return true
    this.#waiting.set(own, sinceMs)
    this.#due.markAt(own.id, now.nowMs + POLL_MS)
    this.rollCall.request(majority, sinceMs)
    return false
  }
}

/** Null if the cluster needs none. */
function neededMajority({ facts, majority, unlisted }: Step): Majority | null {
  const ids = unlisted?.() ?? []
  return needsMajority(facts.onPartition, facts.nodes, ids.length) ? majority.including(ids) : null
}
