// What the row of a service records about the policies that select it. Gossip delivers rows in any order, and no policy
// to an older node, so the row itself must state that its tasks are not to run unprotected.
import { isDeepStrictEqual } from 'node:util'
import { specRequiringPolicy } from '../legacy/template.ts'
import type { ServiceRow, ServiceSpec } from '../services/rows.ts'
import { selects, serviceIdentity } from './select.ts'
import { DIRECTIONS, type PolicySpec } from './spec.ts'
import type { TargetIndex } from './target-index.ts'

type Stamps = ReadonlyMap<string, bigint>
type Awaited = NonNullable<ServiceRow['awaitedPolicies']>
type Policy = Readonly<{ key: string; spec: PolicySpec; stamp: bigint }>

export type PolicyTables = Readonly<{
  policyTargets: Pick<TargetIndex<Policy>, 'candidates'>
  policyStamps: Stamps
  networks: ReadonlyMap<string, Readonly<{ name: string; defaultDeny?: boolean | undefined }>>
}>

/** The IDs of the awaited policies of which neither that version, a later one nor the removal has arrived. */
export function missingPolicies(awaited: Awaited | undefined, stamps: Stamps): string[] {
  return Object.entries(awaited ?? {}).filter(([id, stamp]) => (stamps.get(id) ?? -1n) < BigInt(stamp)).map(([id]) => id)
}

/**
 * The row with the marks that the policies call for; `row` itself if it has them.
 *
 * One awaited policy per direction is enough: once a task is restricted, further policies only add permissions.
 * @param renew await the latest policies even if those of the row still restrict the service
 */
export function withPolicyMarks(row: ServiceRow, tables: PolicyTables, renew = false): ServiceRow {
  const { awaitedPolicies: before = {}, ...rest } = row
  const { networks } = row.spec.task
  // A manager that is behind must not remove what it cannot judge.
  if (networks.some(({ id }) => !tables.networks.has(id))) return row
  const awaited = Object.fromEntries(missingPolicies(before, tables.policyStamps).map(id => [id, before[id]!]))
  const selecting = policiesSelecting(row.spec, tables)
  for (const direction of DIRECTIONS) {
    const all = selecting.filter(({ spec }) => spec[direction] !== undefined)
    const strictest = all.some(({ spec }) => !spec.audit) ? all.filter(({ spec }) => !spec.audit) : all
    const kept = renew ? undefined : strictest.find(({ key }) => key in before)
    if (kept !== undefined) awaited[kept.key] = before[kept.key]!
    else if (strictest[0] !== undefined) awaited[strictest[0].key] ??= String(strictest[0].stamp)
  }
  const isAwaiting = Object.keys(awaited).length > 0
  const spec = specRequiringPolicy(row.spec, isAwaiting || networks.some(({ id }) => tables.networks.get(id)!.defaultDeny))
  if (spec === row.spec && isDeepStrictEqual(awaited, before)) return row
  return { ...rest, spec, ...isAwaiting && { awaitedPolicies: awaited } }
}

/** The latest first. No policy applies on the host network. */
export function policiesSelecting(service: ServiceSpec, { networks, policyTargets }: PolicyTables): Policy[] {
  if (service.task.hostNetwork === true) return []
  const identity = serviceIdentity(service, networks)
  return policyTargets.candidates(identity).filter(({ spec }) => selects(spec, identity))
    .sort((a, b) => Number(b.stamp - a.stamp))
}
