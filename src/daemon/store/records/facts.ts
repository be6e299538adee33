// The cluster's records as the machines of cluster/services/ take them.
import { type ClusterLevels, type Feature, FEATURES, requireLevel } from '../../../cluster/features/level.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { hasFqdnRule } from '../../../cluster/policy/select.ts'
import type { ContentKind } from '../../../cluster/secrets/limits.ts'
import { type PinnedContent, pinnedContents, unlistedContents } from '../../../cluster/secrets/pins.ts'
import type { RightsFacts } from '../../../cluster/secrets/rights.ts'
import type { ServiceTables } from '../../../cluster/services/rollout/changes.ts'
import type { NetworkFact, NodeFact, ServiceFact, TaskFact } from '../../../cluster/services/facts.ts'
import { type PortConflict, portConflicts } from '../../../cluster/services/spec/port-claims.ts'
import { leaseKey, type ServiceTaskRow } from '../../../cluster/services/rows.ts'
import { levelOfSlots } from '../../../cluster/services/service-codec.ts'
import { KEY_SETTINGS } from './cluster-rows.ts'
import type { ClusterRecords } from './records.ts'

/** All nodes that are known, those that are not here among them. */
export function nodeFacts(records: ClusterRecords): NodeFact[] {
  return [...records.facts.nodes.values()]
}

export function clusterLevels(records: ClusterRecords): ClusterLevels & { nodes: NodeFact[] } {
  return { nodes: nodeFacts(records), maxLevel: records.settings.get(KEY_SETTINGS)?.maxLevel }
}

/** The highest feature level that a stored service, policy or floating address needs. */
export function levelInUse({ endpoints, floating, policies, services }: ClusterRecords): number {
  const least = [...floating.values()].some(row => row.onPartition !== undefined) ? FEATURES.floatingWithoutMajority
    : floating.size > 0 ? FEATURES.floatingAddresses
    : [...endpoints.values()].some(row => row.permitted !== undefined) ? FEATURES.permittedAddresses
    : [...policies.values()].some(({ spec }) => hasFqdnRule(spec)) ? FEATURES.fqdn : 1
  return [...services.values()].reduce((level, row) =>
    Math.max(level, row.spec.task.identity?.level ?? 1, levelOfSlots(row)), least)
}

/** @throws ConflictError that names the nodes to upgrade */
export function requireFeature(records: ClusterRecords, feature: Feature, subject: string): void {
  requireLevel(clusterLevels(records), FEATURES[feature], subject)
}

type ContentFact = NetworkFact & Readonly<{ templateDriver: string | undefined }>

/** Names of secrets and configs. @param service also those that were removed, but that this service keeps */
export function contentFacts({ contents, facts }: ClusterRecords, service = ''): Record<ContentKind, ContentFact[]> {
  const kept = facts.services.has(service) ? pinnedContents(facts.rows.get(service)!) : []
  const named = (kind: ContentKind) => [
    ...[...contents[kind]].map(([id, { name, templateDriver }]) => ({ id, name, templateDriver })),
    ...kept.filter(one => one.kind === kind && !contents[kind].has(one.id)).map(one => ({ templateDriver: undefined, ...one })),
  ]
  return { secret: named('secret'), config: named('config') }
}

/** The contents that services keep although the cluster no longer lists them, each with the name of its service. */
export function keptContents({ contents, facts }: ClusterRecords): (PinnedContent & { service: string })[] {
  return [...facts.services.values()].flatMap(({ id, spec }) =>
    unlistedContents(facts.rows.get(id)!, contents).map(kept => ({ ...kept, service: spec.name })))
}

export function serviceFacts(records: ClusterRecords): ServiceFact[] {
  return [...records.facts.services.values()]
}

/** What the rows that a command writes depend on. */
export function serviceTables(records: ClusterRecords): ServiceTables {
  return { rows: records.facts.rows, rollouts: records.facts.rollouts, tasks: taskFacts(records) }
}

/** By which is decided what a node is handed. */
export function rightsFacts(records: ClusterRecords, nodeId: string): RightsFacts {
  return { services: records.services, rollouts: records.rollouts, tasks: taskFacts(records),
    nodeSpec: records.nodeSpecs.get(nodeId), nodeLabels: records.nodes.get(nodeId)?.labels ?? {},
    nodeLevel: records.nodes.get(nodeId)?.level, nodeAddress: records.facts.nodes.get(nodeId)?.address }
}

/** Rows of the tasks of one node, by task id. */
export function tasksOf(records: ClusterRecords, nodeId: string): Map<string, ServiceTaskRow> {
  return new Map(taskFacts(records).filter(task => task.node === nodeId)
    .map(({ id, node: _, isHidden: __, ...row }) => [id, row]))
}

/** Tasks of all nodes, those of nodes that are not here among them. */
export function taskFacts(records: ClusterRecords): TaskFact[] {
  return [...records.facts.tasks.values()]
}

/** Published ports that are not served because concurrent changes gave them to two services. */
export function portConflictsOf({ facts }: ClusterRecords): PortConflict[] {
  return portConflicts(facts.serviceIndex.contenders
    .map(({ id, spec }) => ({ id, spec, createdAt: facts.rows.get(id)!.createdAt })))
}

/** The services with their addresses by network id, and without the ports that they have lost to another. */
export function servedFacts(records: ClusterRecords): (ServiceFact & { vips: ReadonlyMap<string, string> })[] {
  const lost = new Set(portConflictsOf(records).map(({ port }) => port))
  return serviceFacts(records).map(({ spec, ...service }) => ({
    ...service, spec: { ...spec, ports: spec.ports.filter(port => !lost.has(port)) },
    vips: new Map(spec.task.networks.flatMap(({ id: network }) => {
      const lease = records.leases.get(leaseKey(network, { kind: 'vip', service: service.id }))
      return isHeld(lease) ? [[network, lease.address]] : []
    })),
  }))
}
