// What keeps this node from fully serving a floating address. Pure.
import type { Family } from '../../../base/ip.ts'
import type { Impaired, ImpedimentKind } from '../../../cluster/floating/fitness.ts'
import type { ClusterFacts, ServiceFact, TaskFact } from '../../../cluster/services/facts.ts'
import { isJob } from '../../../cluster/services/jobs.ts'
import { shortList } from '../../../cluster/services/placement/minority.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import { portLabel, portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import type { LanState } from './lan-watch.ts'

/** `text` follows the name of the node. `isOutage`: clients of the address lose what another node would give them. */
export type Impediment = Impaired & Readonly<{ kind: ImpedimentKind; text: string; isOutage: boolean }>

/** It concerns the addresses on which one of these ports is published. */
type PortImpediment = Omit<Impediment, 'loss'> & Readonly<{
  service: ServiceFact
  ports: readonly PublishedPort[]
  /** The constraints of the service admit at most one node. */
  isPinned?: boolean
}>

/** `unpinned` are the services that publish a port, are not scaled to 0, and may run on several nodes. */
export type PortFacts = Readonly<{ unpinned: readonly ServiceFact[]; impediments: readonly PortImpediment[] }>

export type NodeFacts = Readonly<{
  self: string
  facts: Pick<ClusterFacts, 'liveTasksOf' | 'nodes' | 'services'>
  /** Names of nodes. */
  closedTunnels: Pick<ReadonlySet<string>, 'has' | 'size'>
  /** By portLabel(): the program that has the port. */
  refusedPorts: ReadonlyMap<string, string>
  /** Whether a task of this node is about to be stopped as planned. */
  isStopping: (task: string) => boolean
}>

export const taskKeyOf = (service: string): string => `task ${service}`

/** The ports that work only on a node with a task, while the service is meant to have tasks. */
export function localPortsOf(service: ServiceFact): PublishedPort[] {
  const { ports, replicas, task } = service.spec
  return replicas === 0 || isJob(service) ? []
    : ports.filter(({ mode }) => mode === 'host' || task.hostNetwork === true)
}

export function readyTasksOf({ liveTasksOf }: Pick<ClusterFacts, 'liveTasksOf'>, service: string): TaskFact[] {
  return [...liveTasksOf(service).values()].filter(({ state }) => state === 'running')
}

/** For all addresses, so that the services are read only once. */
export function portImpediments(node: NodeFacts): PortFacts {
  const services = [...node.facts.services.values()].filter(({ spec }) => spec.ports.length > 0)
  const impediments = services.flatMap(
    one => [...missingTask(node, one), ...unreachableTasks(node, one), ...usedPorts(node, one)],
  )
  return { unpinned: services.filter(one => one.spec.replicas !== 0 && !isPinned(node.facts, one)), impediments }
}

function isPinned({ nodes }: NodeFacts['facts'], { spec: { task: { constraints } } }: ServiceFact): boolean {
  return constraints.length > 0 && [...nodes.values()].filter(node => meetsAll(constraints, node)).length <= 1
}

function missingTask({ facts, isStopping, self }: NodeFacts, service: ServiceFact): PortImpediment[] {
  const ports = localPortsOf(service)
  if (ports.length === 0) return []
  const ready = readyTasksOf(facts, service.id)
  const own = ready.filter(({ node }) => node === self)
  if (own.some(({ id }) => !isStopping(id))) return []
  return [{ key: taskKeyOf(service.id), kind: 'task', service, ports, isPinned: isPinned(facts, service),
    isPlanned: own.length > 0, isOutage: own.length === 0 && ready.length > 0,
    text: `has no ready task of service ${service.spec.name}, which publishes a port in host mode` }]
}

function unreachableTasks({ closedTunnels, facts }: NodeFacts, service: ServiceFact): PortImpediment[] {
  if (closedTunnels.size === 0) return []
  const local = new Set(localPortsOf(service))
  const ports = service.spec.ports.filter(port => !local.has(port))
  const names = [...new Set(readyTasksOf(facts, service.id).map(({ node }) => facts.nodes.get(node)?.name ?? ''))]
  if (ports.length === 0 || names.length === 0 || !names.every(name => closedTunnels.has(name))) return []
  return [{ key: `tunnels ${service.id}`, kind: 'tunnels', service, ports, isOutage: true,
    text: `reaches no task of service ${service.spec.name}, because of closed tunnels to ${shortList(names.sort())}` }]
}

function usedPorts({ refusedPorts }: NodeFacts, service: ServiceFact): PortImpediment[] {
  const { id, spec } = service
  return refusedPorts.size === 0 ? [] : ([4, 6] as const).flatMap((family: Family) => {
    const ports = portsOfFamily(spec.ports, family).filter(port => refusedPorts.has(portLabel(port)))
    return [...Map.groupBy(ports, ({ hostIp }) => hostIp)].map(([hostIp, group]): PortImpediment => {
      const label = portLabel(group[0]!)
      return { key: `port ${id} ${hostIp}`, kind: 'port', service, ports: group, isOutage: true,
        text: `cannot serve port ${label} of service ${spec.name}, which ${refusedPorts.get(label)} uses` }
    })
  })
}

/** A proxy on this node probably misses its backends too. @returns none unless most tunnels are closed */
export function overlayImpediments({ closedTunnels, facts, self }: NodeFacts): Impediment[] {
  const others = closedTunnels.size === 0 ? []
    : [...facts.nodes.values()].filter(({ id, isAlive }) => isAlive && id !== self)
  const closed = others.map(({ name }) => name).filter(name => closedTunnels.has(name)).sort()
  return closed.length * 2 <= others.length ? []
    : [{ key: 'tunnels', kind: 'tunnels', loss: 'overlay', isOutage: false,
      text: `has closed tunnels to ${shortList(closed)}` }]
}

const LAN_LOSSES = { router: 'nodes', silent: 'lan', isolated: 'isolated' } as const

export function lanImpediments(state: LanState, device: string): Impediment[] {
  if (state === 'connected') return []
  const isSilent = state !== 'router'
  return [{ key: `lan ${state}`, kind: 'lan', loss: LAN_LOSSES[state], isOutage: isSilent,
    text: `gets no response from the other nodes on ${device}${isSilent ? '' : ', but from a router'}` }]
}
