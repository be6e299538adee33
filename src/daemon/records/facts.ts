// The cluster's records as the machines of cluster/services/ take them.
import { oncePer } from '../../base/memo.ts'
import { isHeld } from '../../cluster/leases/allocator.ts'
import type { ContentKind } from '../../cluster/secrets/limits.ts'
import type { RightsFacts } from '../../cluster/secrets/rights.ts'
import type { ServiceTables } from '../../cluster/services/changes.ts'
import { type DirectoryNetwork, directoryOf } from '../../cluster/services/directory.ts'
import type {
  EndpointFact, NetworkFact, NodeFact, ServiceFact, TaskFact,
} from '../../cluster/services/facts.ts'
import type { ServiceFacts } from '../../cluster/services/orders.ts'
import { type PortConflict, portConflicts } from '../../cluster/services/port-claims.ts'
import { existingServices, removedServices } from '../../cluster/services/removals.ts'
import {
  leaseKey, type LeaseRow, type NodeSpecRow, type ServiceRow, type ServiceTaskRow,
} from '../../cluster/services/rows.ts'
import { isLive } from '../../cluster/services/slots.ts'
import type { ClusterLink } from './link.ts'
import type { ClusterRecords, Known } from './records.ts'
import { type EndpointRow, ownerOf } from './shapes.ts'

const ACTIVE: NodeSpecRow = { availability: 'active', labels: {} }

/** All nodes that are known, those that are not here among them. */
export function nodeFacts(records: ClusterRecords): NodeFact[] {
  return [...records.nodes].map(([id, node]) => {
    const spec = records.nodeSpecs.get(id) ?? ACTIVE
    return {
      id, name: node.name, role: node.role, isAlive: !node.hidden,
      availability: spec.availability, labels: { ...node.labels, ...spec.labels },
      resources: node.resources,
    }
  })
}

function networkFacts(records: ClusterRecords): NetworkFact[] {
  return [...records.networks].map(([id, { name }]) => ({ id, name }))
}

/** Names of secrets and configs. */
export function contentFacts({ contents }: ClusterRecords): Record<ContentKind, NetworkFact[]> {
  const named = (kind: ContentKind) => [...contents[kind]].map(([id, { name }]) => ({ id, name }))
  return { secret: named('secret'), config: named('config') }
}

export function serviceFacts(records: ClusterRecords): ServiceFact[] {
  return existingServices(records.services).map(([id, row]) => serviceFact(records, id, row))
}

/** Removed services with tasks that have not ended. They want no more tasks. */
export function removedServiceFacts(records: ClusterRecords): (ServiceFact & { createdAt: number })[] {
  const removed = removedServices(records.services)
  if (removed.length === 0) return []
  const alive = new Set(taskFacts(records).filter(task => isLive(task) && !task.isHidden).map(task => task.service))
  return removed.filter(([id]) => alive.has(id)).map(([id, row]) => ({ ...serviceFact(records, id, row),
    spec: { ...row.spec, mode: 'replicated', replicas: 0 }, createdAt: row.createdAt }))
}

/** What the rows that a command writes depend on. */
export function serviceTables(records: ClusterRecords): ServiceTables {
  return { rows: plainRows(records.services), rollouts: plainRows(records.rollouts), tasks: taskFacts(records) }
}

function serviceFact(records: ClusterRecords, id: string, row: Known<ServiceRow>): ServiceFact {
  const { spec, version, generation, spreads } = row
  const vips = new Map<string, string>()
  for (const { id: network } of spec.task.networks) {
    const lease = records.leases.get(leaseKey(network, { kind: 'vip', service: id }))
    if (isHeld(lease)) vips.set(network, lease.address)
  }
  return { id, spec, version, generation, spreads, vips }
}

/** By which is decided what a node is handed. */
export function rightsFacts(records: ClusterRecords, nodeId: string): RightsFacts {
  return { services: records.services, rollouts: records.rollouts, tasks: taskFacts(records),
    nodeSpec: records.nodeSpecs.get(nodeId), nodeLabels: records.nodes.get(nodeId)?.labels ?? {} }
}

/** Rows of the tasks of one node, by task id. */
export function tasksOf(records: ClusterRecords, nodeId: string): Map<string, ServiceTaskRow> {
  return new Map(taskFacts(records).filter(task => task.node === nodeId)
    .map(({ id, node: _, isHidden: __, ...row }) => [id, row]))
}

/** The leases that their holders may use, by leaseKey(). */
function heldLeases(records: ClusterRecords): Map<string, Known<LeaseRow>> {
  return new Map([...records.leases].filter(([, lease]) => isHeld(lease)))
}

/** Tasks of all nodes, those of nodes that are not here among them. */
export const taskFacts = onceARevision((records): readonly TaskFact[] =>
  [...records.tasks.values()].map(taskFact))

const taskFact = oncePer(
  ({ key, hidden, stamp: _, writer: __, ...row }: Known<ServiceTaskRow>): TaskFact => ({
    ...row, id: key.slice(key.indexOf('/') + 1), node: ownerOf(key), isHidden: hidden,
  }))

/** Endpoints of nodes that are here. */
function endpointFacts(records: ClusterRecords): EndpointFact[] {
  return [...records.endpoints.values()].filter(row => !row.hidden).map(endpointFact)
}

const endpointFact = oncePer(({ key, network, address, mac, task, taskId, hostname }: Known<EndpointRow>): EndpointFact =>
  ({ node: ownerOf(key), network, address, mac, task, taskId, hostname }))

/** All that the orchestrator goes by, but for the packet path. */
export function serviceFactsOf(link: ClusterLink): Omit<ServiceFacts, 'isFollowed'> {
  const { isCaughtUp, records } = link
  const nodes = nodeFacts(records).map(node => {
    const contact = node.id === link.nodeId ? null : link.contact(node.id)
    return contact === null ? node : { ...node, contact }
  })
  return {
    nodes, services: serviceFacts(records), ...serviceTables(records),
    leases: heldLeases(records), networks: records.networks, isCaughtUp,
  }
}

/** The rows alone, as they are written again with a change: without when, and by whom. */
function plainRows<T extends object>(rows: ReadonlyMap<string, Known<T>>): Map<string, T> {
  return new Map([...rows].map(([key, row]) => [key, plainRow(row) as T]))
}

const plainRow = oncePer(
  ({ key: _, hidden: __, stamp: ___, writer: ____, ...row }: Known<object>): object => row)

/** Published ports that are not served because concurrent changes gave them to two services. */
export const portConflictsOf = onceARevision((records): readonly PortConflict[] =>
  portConflicts(existingServices(records.services).map(([id, { createdAt, spec }]) => ({ id, createdAt, spec }))))

/** Like serviceFacts(), without the ports that a service has lost to another. */
export function servedFacts(records: ClusterRecords): ServiceFact[] {
  const conflicts = Map.groupBy(portConflictsOf(records), ({ id }) => id)
  return serviceFacts(records).map(service => {
    if (!conflicts.has(service.id)) return service
    const lost = new Set(conflicts.get(service.id)!.map(({ port }) => port))
    return { ...service, spec: { ...service.spec, ports: service.spec.ports.filter(port => !lost.has(port)) } }
  })
}

/** Who is to be found where at this moment. */
export const clusterDirectory = onceARevision((records): readonly DirectoryNetwork[] =>
  directoryOf({
    networks: networkFacts(records), services: servedFacts(records), removed: removedServiceFacts(records),
    tasks: taskFacts(records).filter(task => !task.isHidden), endpoints: endpointFacts(records),
  }))

/** With many tasks it takes milliseconds, and several ask for the same after each change. */
function onceARevision<T>(make: (records: ClusterRecords) => T): (records: ClusterRecords) => T {
  const known = new WeakMap<ClusterRecords, Readonly<{ revision: number; made: T }>>()
  return records => {
    const last = known.get(records)
    if (last !== undefined && last.revision === records.revision) return last.made
    const made = make(records)
    known.set(records, { revision: records.revision, made })
    return made
  }
}
