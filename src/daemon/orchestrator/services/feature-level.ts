// Shows the feature level of the cluster, and holds it at that of an earlier release.
import { ConflictError } from '../../../base/errors.ts'
import { compareText } from '../../../base/text.ts'
import { clusterLevel, FEATURES, type HoldLevel, levelOf } from '../../../cluster/features/level.ts'
import { downgradedRows } from '../../../cluster/legacy/downgrade.ts'
import { hasFqdnRule } from '../../../cluster/policy/select.ts'
import { withPolicyMarks } from '../../../cluster/policy/service-marks.ts'
import { previousKey, serviceIdOf, TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { checkLength, encodeService } from '../../../cluster/services/service-codec.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import { clusterLevels } from '../../store/records/facts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { settingsWrite } from '../membership/settings.ts'
import type { FeatureLevelView } from '../membership/views.ts'
import { outerNeeds, type PlanFacts } from './plan.ts'
import { namedServices } from './show.ts'

export function featureLevelView({ records }: ClusterLink, warnings: string[] = []): FeatureLevelView {
  const cluster = clusterLevels(records)
  const nodes = cluster.nodes.map(node => ({ name: node.name, level: levelOf(node) }))
  return { level: clusterLevel(cluster), max: cluster.maxLevel ?? null,
    nodes: nodes.sort((a, b) => compareText(a.name, b.name)), warnings }
}

/** It can be repeated. @param max null: the cluster follows its nodes again @throws ConflictError, LimitError */
export async function setMaxLevel(link: ClusterLink, max: HoldLevel | null, facts: () => PlanFacts,
  wallMs: number): Promise<FeatureLevelView> {
  // Two steps, because all services together may exceed one agreed change. At level 3, managers write directly.
  await link.change(() => {
    conversion(link, max, facts())
    return { writes: [settingsWrite(link, { maxLevel: max ?? undefined }, wallMs)] }
  })
  const view = await link.change(() => {
    const { warnings, writes } = conversion(link, max, facts())
    return { writes, result: () => featureLevelView(link, warnings) }
  })
  await link.unmarkRows()
  return view
}

/** @throws ConflictError, LimitError if a service, task or policy does not fit the level */
function conversion(link: ClusterLink, max: HoldLevel | null,
  facts: PlanFacts): { warnings: string[]; writes: Write[] } {
  const { records } = link
  if (max !== null && max < FEATURES.floatingAddresses && records.floating.size > 0) {
    throw new ConflictError(`feature level ${max} has no floating addresses; remove them first: `
      + `tapmesh address rm ${[...records.floating.keys()].sort().join(' ')}`)
  }
  const continuing = [...records.floating].flatMap(([address, row]) => row.onPartition === undefined ? [] : address)
    .sort()
  if (max !== null && max < FEATURES.floatingWithoutMajority && continuing.length > 0) {
    throw new ConflictError(`these floating addresses cannot return to feature level ${max}: ${continuing.join(', ')}; `
      + 'run `tapmesh address update --on-partition cluster` for each')
  }
  const following = [...records.floating].flatMap(([address, row]) => row.services === undefined ? [] : address).sort()
  if (max !== null && max < FEATURES.floatingServices && following.length > 0) {
    throw new ConflictError(`these floating addresses cannot return to feature level ${max}: ${following.join(', ')}; `
      + 'remove their services with `tapmesh address update --service-rm`')
  }
  const ranged = [...records.networks.values()].flatMap(({ ipRange, name }) => ipRange === undefined ? [] : name).sort()
  if (max !== null && max < FEATURES.addressRanges && ranged.length > 0) {
    throw new ConflictError(`these networks cannot return to feature level ${max}, because they have an address range: `
      + `${ranged.join(', ')}; remove them first`)
  }
  const named = [...records.policies.values()].flatMap(({ spec }) => hasFqdnRule(spec) ? spec.name : []).sort()
  if (max !== null && max < FEATURES.fqdn && named.length > 0) {
    throw new ConflictError(`these policies cannot return to feature level ${max}: ${named.join(', ')}; `
      + 'replace their fqdn= peers with cidr=, or remove them')
  }
  const rows = max === null ? [] : [...downgradedRows(records.facts.rows, max, spec => outerNeeds(spec, facts))]
  const tasks = new Set(
    [...records.endpoints.values()].flatMap(row => 'permitted' in row && row.permitted ? row.task : []),
  )
  if (max !== null && max < FEATURES.permittedAddresses && tasks.size > 0) {
    throw new ConflictError(`these tasks cannot return to feature level ${max}, because they have permitted addresses: `
      + `${[...tasks].sort().join(', ')}; remove them first`)
  }
  const writes = rows.map(([key, row]): Write => {
    if (row === null) return { table: TABLE_SERVICE, key, value: null }
    const value = encodeService(key === serviceIdOf(row.spec.name) ? withPolicyMarks(row, records) : row)
    checkLength(row.spec.name, value)
    return { table: TABLE_SERVICE, key, value }
  })
  const warnings = namedServices(records)
    .filter(({ id }) => rows.some(([key, row]) => row === null && key === previousKey(id)))
    .map(({ spec }) =>
      `service ${spec.name} can no longer be rolled back: its previous specification needs a higher level`
    )
  return { warnings, writes }
}
