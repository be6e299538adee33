// `service rebalance`: a rollout that changes no spec, and replaces only the tasks that must move for an even spread.
import { ConflictError } from '../../../base/errors.ts'
import { type ClusterLevels, FEATURES, requireLevel } from '../../features/level.ts'
import { type Decider, deciderOf, type OrchestrationFacts } from '../placement/decide.ts'
import type { ServiceFact } from '../facts.ts'
import { isJob } from '../jobs.ts'
import type { RolloutRow } from '../rows.ts'
import type { SlotPlan } from '../placement/slot-plans.ts'
import { isCurrent } from '../templates.ts'

/** The rollout row lists the ids of the tasks that move at one time. */
export const MOVING_TASKS_MAX = 64

/** The fewest slots whose move spreads a service evenly, those of the fullest nodes first. */
export function slotsToMove({ placement, volumeMap }: Decider, service: ServiceFact, slots: readonly SlotPlan[],
): SlotPlan[] {
  if (slots.some(plan => volumeMap.pinOf(service, plan) !== null)) return []
  const byNode = Map.groupBy(slots.filter(({ holder, isWanted }) => isWanted && holder?.state === 'running'),
    ({ holder }) => holder!.node)
  const ranked = [...byNode.values()].flatMap(plans => plans.map((plan, rank) => ({ plan, rank })))
  return placement.tentatively(() => ranked.sort((a, b) => b.rank - a.rank).flatMap(({ plan }) => {
    if (!placement.isCrowded(service, plan.holder!.node)) return []
    placement.recount(plan.holder!, -1, false)
    placement.choose(service, plan.slot)
    return [plan]
  }))
}

/**
 * What a manager writes to TABLE_ROLLOUT under the service's id, and how many tasks will move. With no task to
 * move there is nothing to write.
 * @throws ConflictError if the service or the cluster cannot be rebalanced
 */
export function planRebalance(facts: OrchestrationFacts & ClusterLevels, service: ServiceFact, wallMs: number,
): { row: RolloutRow | null; moves: number } {
  const { generation, id, spec } = service
  const refuse = (why: string) => new ConflictError(`service "${spec.name}" cannot be rebalanced: ${why}`,
    { service: spec.name })
  if (isJob(service)) throw refuse('the tasks of a job run to completion where they started')
  if (spec.mode === 'global') throw refuse('a global service already runs one task on each node')
  const decider = deciderOf(facts)
  const slots = decider.slotsOf(id)!.ordered
  const [volume] = slots.flatMap(plan => decider.volumeMap.pinOf(service, plan) ?? [])
  if (volume !== undefined) throw refuse(`its tasks are pinned to the nodes that hold volume "${volume}"`)
  requireLevel(facts, FEATURES.standby, `rebalancing service "${spec.name}"`)
  const rollout = facts.rollouts.get(id)
  const isOpen = rollout?.generation !== generation ? generation > 1
    : rollout.cause !== 'rebalance' && rollout.finishedAt === null
  if (isOpen || slots.some(({ holder }) => holder !== null && !isCurrent(holder, service))) {
    throw refuse(`its last update has not completed; wait for it, or run \`tapmesh service rollback ${spec.name}\``)
  }
  const moves = slotsToMove(decider, service, slots).length
  const isUnderWay = rollout?.cause === 'rebalance' && rollout.state === 'updating'
  return { moves, row: moves === 0 || isUnderWay ? null : { generation, state: 'updating', cause: 'rebalance',
    slots: [], startedAt: wallMs, finishedAt: null, message: 'rebalance in progress' } }
}
