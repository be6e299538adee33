// How many slots of a service a rollout may have out of service at a time. The manager that drives the rollout
// applies this when it names slots. A node applies it again before it stops a task, because a pull can take minutes.
import type { UpdatePolicy } from '../rows.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { isOfGeneration } from '../templates.ts'

export function parallelismOf({ parallelism }: UpdatePolicy): number {
  return parallelism === 0 ? Infinity : parallelism
}

/** The last task that ended in this slot was a new one, and it was not stopped on purpose. */
export function hasFailed({ ended: [last], service }: SlotPlan): boolean {
  return last !== undefined && isOfGeneration(last, service) && last.state !== 'shutdown'
}

/** A new task has failed in this slot, and the rollout goes on with the other slots regardless. */
export function isGivenUp(plan: SlotPlan, { failureAction, maxFailureRatio = 0 }: UpdatePolicy): boolean {
  return hasFailed(plan) && (plan.delayMs === null || failureAction === 'continue' || maxFailureRatio > 0)
}

/** No node can take the next task of this slot. */
export function isUnplaced({ delayMs, isVacant, node }: SlotPlan): boolean {
  return isVacant && node === null && delayMs !== null
}

/** Whether a slot counts against the parallelism because it has no running task, for whatever reason. */
export function isDown(plan: SlotPlan, policy: UpdatePolicy): boolean {
  const { holder, service } = plan
  if (holder?.state === 'running') return false
  if (holder?.replaces !== undefined) return true
  if (holder === null && isUnplaced(plan)) {
    return service.spec.mode === 'replicated' && policy.failureAction !== 'continue'
  }
  return !isGivenUp(plan, policy)
}

/**
 * Whether the holder of a slot may stop for its standby task. Of slots that wait for this, the first goes first.
 * @param slots all of its service, in order
 */
export function mayStop(plan: SlotPlan, slots: readonly SlotPlan[], policy: UpdatePolicy): boolean {
  if (plan.holder?.state !== 'running' || policy.parallelism === 0) return true
  const own = slots.indexOf(plan)
  const ahead = slots.filter((other, n) => other.isWanted
    && (isDown(other, policy) || (n < own && other.successor?.standby !== undefined)))
  return ahead.length < parallelismOf(policy)
}
