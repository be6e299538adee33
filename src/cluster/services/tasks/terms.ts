// The term of a claim says how often a majority has given the slot away; the higher has it when the
// network is whole again. This node raises the term of an own task while others who may run one in
// the same slot are missing, and only when most of the cluster has spoken to it since. What a
// minority starts keeps the old term, and yields to the task that was there all the time.
import { compareAge } from '../placement/claims.ts'
import type { TaskFact } from '../facts.ts'
import type { Majority } from '../placement/majority.ts'
import type { OwnTask } from './own-task.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'

/** A task that is to replace one out of sight waits so long for a majority, and starts then. */
const PROOF_WAIT_MS = 7000
/** How often it looks whether one has been heard. */
const PROOF_LOOK_MS = 100
/** How often a minority looks whether it is one still: that others are heard changes no row. */
export const APART_LOOK_MS = 1000
/** How often those are called who do not speak by themselves. */
const CALL_EVERY_MS = 500
/** Who is back for longer has no claims any more that were made while it was away. */
const RETURN_MS = 10_000

/** What this node knows about the term of one of its claims. The number itself is in the task's row. */
type Term = {
  /** Claimed or adopted while a node was missing, which may have done the same. */
  isApart: boolean
  /** Since when it has waited for a majority to raise it; null: it does not wait. */
  trialMs: number | null
  /** The task must not start before that wait is over. */
  isHeldBack: boolean
  /** Ids of the tasks that it has outbid, so that two nodes do not outbid each other for ever. */
  readonly outbid: Set<string>
}

export class Terms {
  readonly #terms = new WeakMap<OwnTask, Term>()
  #calledMs = -Infinity
  /** Nodes that were away while this one had a majority: when they came back, Infinity before. */
  readonly #away = new Map<string, number>()
  /** Ids of own tasks that wait to hear from a majority, and of those that wait until one is even seen. */
  readonly #onTrial = new Set<string>()
  readonly #inMinority = new Set<string>()
  /** All nodes are to be pinged. */
  isCalling = false

  /** Must be called for each task that is claimed or adopted. */
  add(task: OwnTask, isApart: boolean): void {
    this.#terms.set(task, { isApart, trialMs: null, isHeldBack: false, outbid: new Set() })
  }

  holdsBack(task: OwnTask): boolean {
    return this.#terms.get(task)!.isHeldBack
  }

  /**
   * An own task that runs has lost its slot to another claim. Was that made while its node was away,
   * and most of the cluster was here? Then it counts for nothing, though its node (one of an older
   * version) believed otherwise: the own term is raised above it.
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

  /** Begins a step. Returns the ids of own tasks that must be given to step() even if their slots are unchanged. */
  begin(majority: Majority, isAnyAway: boolean, nowMs: number): string[] {
    this.isCalling = false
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
    // Taken up after a restart, and all are here.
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
    } else if (nowMs >= this.#calledMs + CALL_EVERY_MS) {
      this.#calledMs = nowMs
      this.isCalling = true
    }
  }
}

/** Tasks of nodes that are not here, and that would have the slot if they were. */
function rivalsOf(task: OwnTask, plan: SlotPlan | undefined): readonly TaskFact[] {
  return plan?.lost.filter(other => other.desired === 'running'
    && (other.term - task.row.term || -compareAge(other, task.fact)) > 0) ?? []
}

/**
 * Who has the slot has at least the term of those that have given it up: others may have heard of
 * these alone, and go on from their term.
 */
function inherit(task: OwnTask, plan: SlotPlan | undefined): void {
  if (plan?.holder?.id !== task.id) return
  for (const { term } of plan.ended) task.raiseTerm(term)
  for (const { term } of plan.leaving) task.raiseTerm(term)
}
