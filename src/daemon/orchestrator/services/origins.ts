// The origins that requests give to the slots of a service: cluster/services/placement/origins.ts.
import { UsageError } from '../../../base/errors.ts'
import { FEATURES, requireLevel } from '../../../cluster/features/level.ts'
import type { ClusterFacts } from '../../../cluster/services/facts.ts'
import { isJob } from '../../../cluster/services/jobs.ts'
import { completedElsewhere } from '../../../cluster/services/placement/origins.ts'
import type { ServiceRow, ServiceSpec } from '../../../cluster/services/rows.ts'
import { isWantedSlot } from '../../../cluster/services/slots.ts'
import type { PlanFacts } from './plan.ts'
import { slotsAlone } from './show.ts'

type Origins = ServiceRow['origins']

/** For a new service. @throws UsageError, ConflictError */
export function checkedOrigins(spec: ServiceSpec, origins: Origins, { maxLevel, nodes = [] }: PlanFacts): Origins {
  const entries = Object.entries(origins ?? {})
  if (entries.length === 0) return undefined
  const refuse = (text: string): UsageError => new UsageError(`invalid origins of service "${spec.name}": ${text}`)
  if (isJob({ spec })) throw refuse('a job has none; omit them')
  for (const [slot, { node }] of entries) {
    if (node !== undefined && !nodes.some(({ id }) => id === node))
      throw refuse(`no node has the ID ${node}; see \`tapmesh node ls\``)
    if (spec.mode === 'global' ? nodes.some(({ id }) => id === slot) : isWantedSlot({ spec }, slot, undefined)) continue
    throw refuse(`it has no slot ${slot}; use its numbers, or for a global service the ID of the node`)
  }
  if (completedElsewhere({ origins }).length > 0) {
    requireLevel({ maxLevel, nodes }, FEATURES.completedSlots, `a completed slot of service "${spec.name}"`)
  }
  return origins
}

/** For the slots whose last task has failed, and that get no other. */
export function retriesOf(facts: ClusterFacts, id: string): Origins {
  const entries = slotsAlone(facts, id).ordered.flatMap(({ delayMs, ended: [last], isVacant, slot }) =>
    isVacant && delayMs === null && last !== undefined && last.state !== 'complete'
      ? [[slot, { node: last.node, retries: last.id }] as const] : []
  )
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}
