// How far the current iteration of a job has come.
import { deciderOf } from '../../../cluster/services/placement/decide.ts'
import type { ClusterFacts } from '../../../cluster/services/facts.ts'
import { iterationOf, type Outcomes } from '../../../cluster/services/jobs.ts'
import type { SlotPlan } from '../../../cluster/services/placement/slot-plans.ts'
import type { ServiceView } from './views.ts'

/** The slots that count, and the outcomes of those that have finished. */
export function jobSlots(facts: ClusterFacts, id: string): { plans: SlotPlan[]; outcomes: Outcomes } {
  const service = facts.services.get(id)!
  const { job, ordered } = deciderOf({ nodes: [...facts.nodes.values()], rollouts: facts.rollouts, services: [service],
    tasks: [...facts.tasksOf(id).values()] }).slotsOf(id)!
  const { outcomes } = job!
  // A node counts for a global job if it has run it, or can run it now.
  const plans = ordered.filter(({ holder, isWanted, slot }) => service.spec.mode === 'replicated' ? isWanted
    : outcomes.has(slot) || (isWanted && (holder !== null || facts.nodes.get(slot)!.availability === 'active')))
  return { plans, outcomes }
}

/** `wanted` leaves out the slots that wait for their turn, so a job that proceeds normally lacks no task. */
export function jobStatus(facts: ClusterFacts, id: string): Pick<ServiceView, 'completed' | 'job' | 'running' | 'wanted'> {
  const service = facts.services.get(id)!
  const { maxConcurrent = Infinity, startedAt } = service.spec.task.job!
  const { outcomes, plans } = jobSlots(facts, id)
  const { complete = [], failed = [], open = [] } = Object.groupBy(plans, ({ slot }) => outcomes.get(slot) ?? 'open')
  return {
    running: plans.filter(({ holder }) => holder?.state === 'running').length,
    wanted: complete.length + failed.length + Math.min(open.length, maxConcurrent),
    completed: complete.length,
    job: { iteration: iterationOf(service), startedAt: new Date(startedAt).toISOString(), total: plans.length,
      failed: failed.length },
  }
}
