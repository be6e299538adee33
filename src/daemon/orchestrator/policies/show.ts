// The view of a policy: what it selects now, and what a user should know about it.
import { deniedNameServers, deniedNameServersText } from '../../../cluster/policy/name-servers.ts'
import type { PolicyRow } from '../../../cluster/policy/rows.ts'
import {
  defaultDenyPolicy, isAddressSelector, matchesTask, selects, serviceIdentity, type TaskIdentity,
} from '../../../cluster/policy/select.ts'
import { DIRECTIONS, type PolicySpec, type TaskSelector } from '../../../cluster/policy/spec.ts'
import { targetText } from '../../../cluster/policy/syntax.ts'
import type { PublishedPort, ServiceSpec } from '../../../cluster/services/rows.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { INGRESS_TASK, isHostRow, namedTaskKey } from '../../store/records/shapes.ts'
import { closedPortWarning } from './closed-ports.ts'
import type { PolicyView } from './views.ts'

const UNMATCHED_SHOWN_MAX = 10

/** A service, or a task without one. */
type Workload = Readonly<{
  identity: TaskIdentity; tasks: number; isOnHost: boolean; ports: readonly PublishedPort[]; spec?: ServiceSpec
}>

/** The result is valid until the records change. */
export function policyViewer(records: ClusterRecords): (policy: PolicyRow & Readonly<{ id: string }>) => PolicyView {
  const workloads = workloadsOf(records)
  const networks = new Set([...records.networks.values()].map(({ name }) => name))
  const matchesAny = (selector: TaskSelector): boolean =>
    workloads.some(({ identity }) => matchesTask(selector, identity))
  const selectsAny = (target: TaskSelector): boolean =>
    workloads.some(({ identity }) => selects({ targets: [target] }, identity))
  const isKnownPeer = ({ network, ...rest }: TaskSelector): boolean =>
    Object.keys(rest).length === 0 && network !== undefined ? networks.has(network) : matchesAny({ ...rest, network })
  const enforcing = [...records.policies.values()].map(({ spec }) => spec).filter(enforcesIngress)
  const closedPorts = new Map<Workload, string | null>()
  const closedPortsOf = (workload: Workload): string | null => {
    const { identity, ports } = workload
    if (identity.service === null || ports.length === 0) return null
    if (!closedPorts.has(workload)) {
      const rules = enforcing.filter(spec => selects(spec, identity)).flatMap(({ ingress = [] }) => ingress)
      closedPorts.set(workload, closedPortWarning(identity.service, ports, rules))
    }
    return closedPorts.get(workload) ?? null
  }
  const nameServers = new Map<Workload, string[]>()
  const nameServersOf = (workload: Workload): string[] => {
    if (workload.spec === undefined) return []
    if (!nameServers.has(workload)) nameServers.set(workload, nameServerWarnings(records, workload.spec))
    return nameServers.get(workload)!
  }
  return ({ createdAt, id, spec, updatedAt, version }) => {
    const matching = workloads.filter(({ identity }) => selects(spec, identity))
    const selected = matching.filter(({ isOnHost }) => !isOnHost)
    const unmatched = [...spec.targets.filter(target => !selectsAny(target)),
      ...peersOf(spec).filter(peer => !isKnownPeer(peer))]
    return {
      id, name: spec.name, version, spec,
      createdAt: new Date(createdAt).toISOString(), updatedAt: new Date(updatedAt).toISOString(),
      services: selected.flatMap(({ identity }) => identity.service ?? []).sort(),
      tasks: selected.reduce((sum, { tasks }) => sum + tasks, 0),
      warnings: [...unmatchedWarnings(unmatched), ...matching.filter(({ isOnHost }) => isOnHost).map(({ identity }) =>
        `service ${identity.service} uses the host network, where policies do not apply`),
      ...enforcesIngress(spec) ? selected.flatMap(workload => closedPortsOf(workload) ?? []) : [],
      ...enforcesEgress(spec) ? selected.flatMap(nameServersOf) : []],
    }
  }
}

/** A warning if the policies or default-deny networks of a service shut out the clients of its published ports. */
export function closedPortWarnings({ networks, policies }: ClusterRecords, spec: ServiceSpec): string[] {
  if (spec.ports.length === 0 || spec.task.hostNetwork === true) return []
  const identity = serviceIdentity(spec, networks)
  const all = [...networks.values()]
  const enforcing = [...Array.from(policies.values(), row => row.spec),
    ...all.filter(({ defaultDeny }) => defaultDeny === true).map(({ name }) => defaultDenyPolicy(name)),
  ].filter(policy => enforcesIngress(policy) && selects(policy, identity))
  const warning = enforcing.length === 0 ? null : closedPortWarning(spec.name, spec.ports,
    enforcing.flatMap(({ ingress = [] }) => ingress))
  return warning === null ? [] : [warning]
}

/** A warning if the egress policies of a service deny some of its own name servers. */
export function nameServerWarnings({ networks, policies }: ClusterRecords, spec: ServiceSpec): string[] {
  const { dns = [], hostNetwork } = spec.task
  if (dns.length === 0 || hostNetwork === true) return []
  const identity = serviceIdentity(spec, networks)
  const enforcing = Array.from(policies.values(), row => row.spec)
    .filter(policy => enforcesEgress(policy) && selects(policy, identity))
  if (enforcing.length === 0) return []
  const denied = deniedNameServers(dns, 'udp', enforcing.flatMap(({ egress = [] }) => egress),
    spec.task.networks.flatMap(({ id }) => networks.get(id) ?? []))
  return denied.length === 0 ? [] : [deniedNameServersText(`service ${spec.name}`, denied)]
}

function enforcesEgress({ audit, egress }: PolicySpec): boolean {
  return !audit && egress !== undefined
}

function enforcesIngress({ audit, ingress }: PolicySpec): boolean {
  return !audit && ingress !== undefined
}

function workloadsOf({ endpoints, facts, networks }: ClusterRecords): Workload[] {
  const services = [...facts.services.values()].map(({ id, spec }) => ({ identity: serviceIdentity(spec, networks),
    tasks: facts.liveTasksOf(id).size, isOnHost: spec.task.hostNetwork === true, ports: spec.ports, spec }))
  const standalone = [...endpoints.values()]
    .filter(row => !row.hidden && !isHostRow(row) && row.taskId !== INGRESS_TASK && !facts.tasks.has(namedTaskKey(row)))
  return [...services, ...Array.from(Map.groupBy(standalone, ({ taskId }) => taskId).values(), rows => ({
    identity: { service: null, labels: rows[0]!.labels ?? {},
      networks: rows.flatMap(({ network }) => networks.get(network)?.name ?? []) },
    tasks: 1, isOnHost: false, ports: [],
  }))]
}

function peersOf(spec: PolicySpec): TaskSelector[] {
  return DIRECTIONS.flatMap(direction => spec[direction] ?? []).flatMap(({ peers }) => peers)
    .flatMap(peer => isAddressSelector(peer) ? [] : peer)
}

function unmatchedWarnings(selectors: readonly TaskSelector[]): string[] {
  const texts = [...new Set(selectors.map(targetText))]
  const more = texts.length - UNMATCHED_SHOWN_MAX
  return [...texts.slice(0, UNMATCHED_SHOWN_MAX).map(text => `selector ${text} matches nothing`),
    ...more > 0 ? [`more selectors match nothing: ${more}`] : []]
}
