// The plans of all slots, for commands that show them. Clients poll while tasks are pending, so the plans are kept and
// updated between requests.
import type { ClusterFacts } from '../facts.ts'
import { Decider } from './decide.ts'
import type { SlotPlan } from './slot-plans.ts'

/** Changes accumulate until the next request. After this many, the plans are discarded. */
export const UNREAD_CHANGES_MAX = 1000

type Kept = { decider: Decider; unreadChanges: number }

const keptPlans = new WeakMap<ClusterFacts, Kept>()

/** The slots of an existing service in order. They are valid until the facts change. */
export function currentPlans(facts: ClusterFacts, service: string): readonly SlotPlan[] {
  const kept = keptPlans.get(facts) ?? follow(facts)
  kept.unreadChanges = 0
  kept.decider.update()
  return kept.decider.slotsOf(service)!.ordered
}

function follow(facts: ClusterFacts): Kept {
  const decider = new Decider()
  // watch() first reports the present entries, which must not count.
  const kept = { decider, unreadChanges: -Infinity }
  const count = (): void => {
    kept.unreadChanges += 1
    if (kept.unreadChanges <= UNREAD_CHANGES_MAX) return
    for (const stop of stops) stop()
    keptPlans.delete(facts)
  }
  const stops = [
    facts.settings.watch(() => decider.setOnPartition(facts.onPartition)),
    facts.nodes.watch((id, node) => decider.setNode(id, node)),
    facts.services.watch((id, service) => decider.setService(id, service)),
    facts.rollouts.watch((id, rollout) => decider.setRollout(id, rollout)),
    facts.tasks.watch((_, after, before) => decider.setTask(after, before)),
    facts.volumes.watch((key, volume) => decider.setVolume(key, volume)),
    ...[facts.nodes, facts.services, facts.tasks].map(map => map.watch(count)),
  ]
  keptPlans.set(facts, kept)
  return kept
}
