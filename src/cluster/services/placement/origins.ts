// What a slot starts from, where its task rows cannot show it: the node that ran it in another system, that it has
// completed there, or that a user has asked for new attempts. It is no constraint: once the slot has a task, that decides.
import type { ClusterFacts, ServiceFact, TaskFact } from '../facts.ts'
import type { ServiceRow } from '../rows.ts'
import { isWantedSlot } from '../slots.ts'
import { differsOnlyInPlacement } from '../spec/effect.ts'

type Origins = ServiceRow['origins']

export const hasCompletedElsewhere = ({ origins }: Pick<ServiceFact, 'origins'>, slot: string): boolean =>
  origins?.[slot]?.isComplete === true

export const completedElsewhere = (service: Pick<ServiceFact, 'origins'>): string[] =>
  Object.keys(service.origins ?? {}).filter(slot => hasCompletedElsewhere(service, slot))

/** Whether the attempts of a slot count from zero after this task. */
export const isRetried = ({ origins }: Pick<ServiceFact, 'origins'>, task: Pick<TaskFact, 'id' | 'slot'>): boolean =>
  origins?.[task.slot]?.retries === task.id

/**
 * The value of `origins` for a version of a service that is being written. `facts` has the version before it.
 * As in Swarm, a completed slot runs again when its task changes, or when the service loses and regains it.
 */
export function nextOrigins(facts: ClusterFacts, id: string, next: Pick<ServiceRow, 'slots' | 'spec'>,
  added: Origins): Origins {
  const before = facts.services.get(id)
  if (before?.origins === undefined) return added
  const isSame = differsOnlyInPlacement(before.spec.task, next.spec.task)
  const tasks = Map.groupBy(facts.tasksOf(id).values(), ({ slot }) => slot)
  const isPending = (slot: string): boolean =>
    (tasks.get(slot) ?? []).every((task, _, all) =>
      all.some(last => isRetried(before, last) && last.claimedAt >= task.claimedAt)
    )
  const kept = Object.entries(before.origins)
    .filter(([slot]) => (next.spec.mode === 'global' || isWantedSlot(next, slot, undefined)) && isPending(slot))
    .map(([slot, origin]) => [slot, isSame ? origin : { node: origin.node }] as const)
  return kept.length === 0 ? added : { ...Object.fromEntries(kept), ...added }
}
