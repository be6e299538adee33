// The view of a policy: what it selects now, and what a user should know about it.
import { deniedNameServers, deniedNameServersText } from '../../../cluster/policy/name-servers.ts'
import type { PolicyRow } from '../../../cluster/policy/rows.ts'
import {
  defaultDenyPolicy, isAddressSelector, isFqdnSelector, matchesTask, selects, serviceIdentity, type TaskIdentity,
} from '../../../cluster/policy/select.ts'
import { policiesSelecting } from '../../../cluster/policy/service-marks.ts'
import { DIRECTIONS, type PolicySpec, type TaskSelector } from '../../../cluster/policy/spec.ts'
import { targetText } from '../../../cluster/policy/syntax.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { INGRESS_TASK, isHostRow, namedTaskKey } from '../../store/records/shapes.ts'
import { closedPortWarning } from './closed-ports.ts'
import type { PolicyView } from './views.ts'

const UNMATCHED_SHOWN_MAX = 10
const SIMILAR_MAX = 3

/** A service, or a task without one. */
type Workload = Readonly<{ identity: TaskIdentity; tasks: number; isOnHost: boolean; spec?: ServiceSpec }>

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
  const services = workloads.flatMap(({ identity }) => identity.service ?? [])
  const similarTo = ({ network, service, ...rest }: TaskSelector): TaskSelector[] =>
    spellings(service, services).flatMap(one => spellings(network, [...networks])
      .map(other => ({ ...rest, ...one !== undefined && { service: one }, ...other !== undefined && { network: other } })))
      .filter(isKnownPeer)
  const closedPorts = new Map<Workload, string | null>()
  const closedPortsOf = (workload: Workload): string | null => {
    const { spec } = workload
    if (spec === undefined || spec.ports.length === 0) return null
    if (!closedPorts.has(workload)) {
      const rules = specsSelecting(records, spec).filter(enforcesIngress).flatMap(({ ingress = [] }) => ingress)
      closedPorts.set(workload, closedPortWarning(spec.name, spec.ports, rules))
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
      warnings: [...unmatchedWarnings(unmatched, similarTo), ...matching.filter(({ isOnHost }) => isOnHost).map(({ identity }) =>
        `service ${identity.service} uses the host network, where policies do not apply`),
      ...enforcesIngress(spec) ? selected.flatMap(workload => closedPortsOf(workload) ?? []) : [],
      ...enforcesEgress(spec) ? selected.flatMap(nameServersOf) : []],
    }
  }
}

/** A warning if the policies or default-deny networks of a service shut out the clients of its published ports. */
export function closedPortWarnings(records: ClusterRecords, spec: ServiceSpec): string[] {
  if (spec.ports.length === 0 || spec.task.hostNetwork === true) return []
  const identity = serviceIdentity(spec, records.networks)
  const all = [...records.networks.values()]
  const enforcing = [...specsSelecting(records, spec),
    ...all.filter(({ defaultDeny }) => defaultDeny === true).map(({ name }) => defaultDenyPolicy(name)),
  ].filter(policy => enforcesIngress(policy) && selects(policy, identity))
  const warning = enforcing.length === 0 ? null : closedPortWarning(spec.name, spec.ports,
    enforcing.flatMap(({ ingress = [] }) => ingress))
  return warning === null ? [] : [warning]
}

/** A warning if the egress policies of a service deny some of its own name servers. */
export function nameServerWarnings(records: ClusterRecords, spec: ServiceSpec): string[] {
  const { dns = [] } = spec.task
  if (dns.length === 0) return []
  const enforcing = specsSelecting(records, spec).filter(enforcesEgress)
  if (enforcing.length === 0) return []
  const denied = deniedNameServers(dns, 'udp', enforcing.flatMap(({ egress = [] }) => egress),
    spec.task.networks.flatMap(({ id }) => records.networks.get(id) ?? []))
  return denied.length === 0 ? [] : [deniedNameServersText(`service ${spec.name}`, denied)]
}

function specsSelecting(records: ClusterRecords, service: ServiceSpec): PolicySpec[] {
  return policiesSelecting(service, records).map(({ spec }) => spec)
}

function enforcesEgress({ audit, egress }: PolicySpec): boolean {
  return !audit && egress !== undefined
}

function enforcesIngress({ audit, ingress }: PolicySpec): boolean {
  return !audit && ingress !== undefined
}

function workloadsOf({ endpoints, facts, networks }: ClusterRecords): Workload[] {
  const services = [...facts.services.values()].map(({ id, spec }) => ({ identity: serviceIdentity(spec, networks),
    tasks: facts.liveTasksOf(id).size, isOnHost: spec.task.hostNetwork === true, spec }))
  const standalone = [...endpoints.values()]
    .filter(row => !row.hidden && !isHostRow(row) && row.taskId !== INGRESS_TASK && !facts.tasks.has(namedTaskKey(row)))
  return [...services, ...Array.from(Map.groupBy(standalone, ({ taskId }) => taskId).values(), rows => ({
    identity: { service: null, labels: rows[0]!.labels ?? {},
      networks: rows.flatMap(({ network }) => networks.get(network)?.name ?? []) },
    tasks: 1, isOnHost: false,
  }))]
}

function peersOf(spec: PolicySpec): TaskSelector[] {
  return DIRECTIONS.flatMap(direction => spec[direction] ?? []).flatMap(({ peers }) => peers)
    .flatMap(peer => isAddressSelector(peer) || isFqdnSelector(peer) ? [] : peer)
}

/** The existing names that `name` may mean: in another case, or with the prefix of a stack. */
function spellings(name: string | undefined, existing: readonly string[]): (string | undefined)[] {
  if (name === undefined || existing.includes(name)) return [name]
  return existing.filter(one => `_${one}`.toLowerCase().endsWith(`_${name.toLowerCase()}`)).sort().slice(0, SIMILAR_MAX)
}

function unmatchedWarnings(selectors: readonly TaskSelector[], similarTo: (selector: TaskSelector) => TaskSelector[],
): string[] {
  const distinct = [...new Map(selectors.map(selector => [targetText(selector), selector]))]
  const more = distinct.length - UNMATCHED_SHOWN_MAX
  return [...distinct.slice(0, UNMATCHED_SHOWN_MAX).map(([text, selector]) => {
    const similar = similarTo(selector).map(targetText).filter(one => one !== text)
    return `selector ${text} matches nothing${similar.length === 0 ? '' : `; did you mean ${similar.join(' or ')}?`}`
  }),
    ...more > 0 ? [`more selectors match nothing: ${more}`] : []]
}
