// The term of a claim counts how often a majority has reassigned the slot. When a partition heals, the higher term
// keeps the slot. This node raises the term of its own task while nodes that may run a task in the same slot are
// missing, and only after it has heard from most of the cluster since. A task that a minority starts keeps the old
// term, and yields to the task that ran all along. Of two nodes, one needs no majority while the other is suspended.
import { compareAge } from '../placement/claims.ts'
import type { TaskFact } from '../facts.ts'
import type { Majority } from '../placement/majority.ts'
import type { OwnTask } from './own-task.ts'
import { RollCall } from './roll-call.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'

/** How long the replacement for an unreachable task waits for a majority before it starts anyway. */
const PROOF_WAIT_MS = 7000
/** How often it checks whether a majority has been heard from. */
const PROOF_LOOK_MS = 100
/** How often a minority checks whether it still is one, because hearing from other nodes changes no row. */
export const APART_LOOK_MS = 1000
/** A node that has been back for longer has no claims left from the time of its absence. */
const RETURN_MS = 10_000

/** What this node knows about the term of one of its claims. The number itself is in the task's row. */
type Term = {
  /** Claimed or adopted while a node was missing, which may have done the same. */
  isApart: boolean
  /** Since when it has waited for a majority to raise the term; null if it is not waiting. */
  trialMs: number | null
  /** The task must not start before that wait is over. */
  isHeldBack: boolean
  /** The IDs of the tasks that it has outbid, so that two nodes do not outbid each other indefinitely. */
  readonly outbid: Set<string>
}

export class Terms {
  readonly #terms = new WeakMap<OwnTask, Term>()
  /** Nodes that were absent while this one had a majority, each with the time of its return, or Infinity until then. */
  readonly #away = new Map<string, number>()
  /** Ids of own tasks that wait to hear from a majority, and of those that wait until one is even seen. */
  readonly #onTrial = new Set<string>()
  readonly #inMinority = new Set<string>()
  readonly rollCall = new RollCall()

  /** Must be called for each task that is claimed or adopted. */
  add(task: OwnTask, isApart: boolean): void {
    this.#terms.set(task, { isApart, trialMs: null, isHeldBack: false, outbid: new Set() })
  }

  holdsBack(task: OwnTask): boolean {
    return this.#terms.get(task)!.isHeldBack
  }

  /**
   * Called when a running task of this node has lost its slot to another claim. If that claim was made while its node
   * was absent and this node had a majority, it is void, even though its node (of an older release) believed otherwise.
   * This task's term is then raised above it.
   */
  outbids(task: OwnTask, { holder }: SlotPlan, majority: Majority, nowMs: number): boolean {
    if (holder === null || task.row.state !== 'running' || holder.term < task.row.term) return false
    const backMs = this.#away.get(holder.node)
    const isBack = backMs !== undefined && (backMs === Infinity || nowMs - backMs <= RETURN_MS)
    const { outbid } = this.#terms.get(task)!
    if (!isBack || outbid.has(holder.id) || !majority.isHeardSince(-Infinity)) return false
    outbid.add(holder.id)
    task.raiseTerm(holder.term + 1)
    return true
  }

  /** When to step again, because hearing from a node changes no row. */
  get lookInMs(): number {
    return this.#onTrial.size > 0 ? PROOF_LOOK_MS : this.#inMinority.size > 0 ? APART_LOOK_MS : Infinity
  }

  /**
   * Starts a step. Returns the IDs of this node's tasks that must be given to step() even if their slots are unchanged.
   */
  begin(majority: Majority, isAnyAway: boolean, nowMs: number): string[] {
    if (isAnyAway || this.#away.size > 0) this.#follow(majority, nowMs)
    const waiting = this.#inMinority.size > 0 && majority.isSeen ? [this.#onTrial, this.#inMinority] : [this.#onTrial]
    const ids = waiting.flatMap(set => [...set])
    for (const set of waiting) set.clear()
    return ids
  }

  step(task: OwnTask, plan: SlotPlan | undefined, majority: Majority, nowMs: number): void {
    this.#inMinority.delete(task.id)
    if (!task.isLive || task.row.desired !== 'running') return
    inherit(task, plan)
    const term = this.#terms.get(task)!
    const rivals = rivalsOf(task, plan)
    if (rivals.length > 0 && majority.isPartnerSuspended) task.raiseTerm(Math.max(...rivals.map(one => one.term)) + 1)
    // The task was adopted after a restart, and no node is missing.
    if (term.isApart && term.trialMs === null && !majority.isAnyMissing) term.isApart = false
    const isOpen = rivals.length > 0 || term.isApart
    if (isOpen && majority.isSeen) this.#try(task, rivals, majority, nowMs)
    else term.trialMs = null
    if (term.trialMs !== null) this.#onTrial.add(task.id)
    else if (isOpen && !majority.isSeen) this.#inMinority.add(task.id)
    term.isHeldBack = term.trialMs !== null && rivals.length > 0 && nowMs < task.sinceMs + PROOF_WAIT_MS
  }

  #follow(majority: Majority, nowMs: number): void {
    if (!majority.isSeen) return this.#away.clear()
    const away = new Set(majority.away)
    for (const [node, backMs] of this.#away) {
      if (away.has(node)) continue
      if (backMs === Infinity) this.#away.set(node, nowMs)
      else if (nowMs - backMs > RETURN_MS) this.#away.delete(node)
    }
    if (away.size === 0 || !majority.isHeardSince(-Infinity)) return
    for (const node of away) this.#away.set(node, Infinity)
  }

  #try(task: OwnTask, rivals: readonly TaskFact[], majority: Majority, nowMs: number): void {
    const term = this.#terms.get(task)!
    term.trialMs ??= nowMs
    if (majority.isHeardSince(term.trialMs)) {
      task.raiseTerm(Math.max(task.row.term, ...rivals.map(rival => rival.term)) + 1)
      term.isApart = false
      term.trialMs = null
    } else this.rollCall.request(majority, term.trialMs)
  }
}

/** The tasks of absent nodes that would win the slot if those nodes were present. */
function rivalsOf(task: OwnTask, plan: SlotPlan | undefined): readonly TaskFact[] {
  return plan?.lost.filter(other => other.desired === 'running'
    && (other.term - task.row.term || -compareAge(other, task.fact)) > 0) ?? []
}

/**
 * A slot's holder has at least the term of the tasks that gave it up, because other nodes may know only of those, and
 * continue from their term.
 */
function inherit(task: OwnTask, plan: SlotPlan | undefined): void {
  if (plan?.holder?.id !== task.id) return
  for (const { term } of plan.ended) task.raiseTerm(term)
  for (const { term } of plan.leaving) task.raiseTerm(term)
}
