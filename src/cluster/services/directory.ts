// Who is to be found where: the services and tasks of each network with their names and addresses,
// computed from the rows of this moment and never stored. Names (DNS) and load balancing read it.
import { INGRESS_NETWORK } from '../networks/subnets.ts'
import type { EndpointFact, NetworkFact, ServiceFact, TaskFact } from './facts.ts'
import { PortClaims } from './port-claims.ts'
import { type PublishedPort, taskName } from './rows.ts'

export type DirectoryTask = Readonly<{
  /** "web.1.<25 digits>", or the name that `tapmesh run` gave */
  name: string
  /** 12 hex digits: its host name, unless it was given another. */
  shortId: string
  /** The host name that it was given. */
  hostname: string | null
  /** id of its node */
  node: string
  slot: string
  address: string
  mac: string
  /** Takes new connections; a task that is about to stop has only those that it has. */
  isTaking: boolean
}>

export type DirectoryService = Readonly<{
  id: string
  name: string
  /** Other names of it in this network. */
  aliases: readonly string[]
  endpointMode: 'vip' | 'dnsrr'
  /** null: it has none, or not yet */
  vip: string | null
  scheduler: ServiceFact['spec']['scheduler']
  weights: ServiceFact['spec']['weights']
  /** What leads to its tasks from outside. */
  ports: readonly PublishedPort[]
  /** In service, by slot and then by id: those that run or are about to stop. */
  tasks: readonly DirectoryTask[]
  /** Not in service yet. Only the service's own tasks find these under its names, so that they can form a cluster. */
  starting?: readonly DirectoryTask[]
  /** It was removed, and is listed until its tasks have ended. */
  isRemoved?: true
}>

export type DirectoryNetwork = Readonly<{
  id: string
  name: string
  services: readonly DirectoryService[]
  /** Those of services and those of `tapmesh run`. */
  tasks: readonly DirectoryTask[]
}>

type DirectoryFacts = Readonly<{
  networks: readonly NetworkFact[]
  services: readonly ServiceFact[]
  /** Removed services with tasks that have not ended. */
  removed?: readonly ServiceFact[]
  tasks: readonly TaskFact[]
  endpoints: readonly EndpointFact[]
}>

const HOSTNAME_DIGITS = 12
const STATES_IN_SERVICE = ['running', 'draining']
const STATES_STARTING = ['preparing', 'starting']
const SLOT_TEMPLATE = /\{\{\s*\.Task\.Slot\s*\}\}/

/** Rows of nodes that are not here must have been left out. */
export function directoryOf(facts: DirectoryFacts): DirectoryNetwork[] {
  const byContainer = new Map(facts.tasks.filter(task => task.container !== null)
    .map(task => [task.container!, task]))
  const { removed = [] } = facts
  const services = new Map([...facts.services, ...removed].map(service => [service.id, service]))
  // The row of a task names its container only once it is in service, but the container's name ends in the task's id.
  const starting = new Map(facts.tasks.filter(({ container, desired, state }) =>
    container === null && desired === 'running' && STATES_STARTING.includes(state))
    .map(task => [`${task.node} ${task.id}`, task.service]))
  const byNetwork = Map.groupBy(facts.endpoints, endpoint => endpoint.network)
  return facts.networks.map(network => {
    const found = (byNetwork.get(network.id) ?? [])
      .map(endpoint => taskAt(endpoint, byContainer, services)).filter(one => one !== null)
    const ofService = Map.groupBy(found, one => one.row?.service)
    const startingOf = Map.groupBy(starting.size === 0 ? [] : ofService.get(undefined) ?? [],
      ({ task }) => starting.get(`${task.node} ${task.name.slice(task.name.lastIndexOf('.') + 1)}`))
    const listed = (service: ServiceFact): DirectoryService[] =>
      serviceIn(network.id, service, ofService.get(service.id) ?? [], startingOf.get(service.id) ?? [])
    const existing = facts.services.flatMap(listed)
    return {
      id: network.id,
      name: network.name,
      tasks: found.map(({ task }) => task),
      services: [...existing, ...removed.flatMap(listed).map(service => asRemoved(service, network, existing))],
    }
  })
}

/** A task, and what it was made of. `slotNumber`: NaN where its slot is a node. */
type Found = Readonly<{
  task: DirectoryTask
  id: string
  slotNumber: number
  row: TaskFact | undefined
  serviceName: string | undefined
}>

/** Of a thousand tasks few differ from one directory to the next; the others stay the same objects. */
const lastFound = new WeakMap<EndpointFact, Found>()

/** Null when it is not in service. */
function taskAt(endpoint: EndpointFact, byContainer: ReadonlyMap<string, TaskFact>,
  services: ReadonlyMap<string, ServiceFact>): Found | null {
  const row = byContainer.get(endpoint.taskId)
  const serviceName = row === undefined ? undefined : services.get(row.service)?.spec.name
  const last = lastFound.get(endpoint)
  if (last !== undefined && last.row === row && last.serviceName === serviceName) return last
  const isOurs = row === undefined || (serviceName !== undefined && row.node === endpoint.node)
  if (!isOurs || (row !== undefined && !STATES_IN_SERVICE.includes(row.state))) return null
  const task = {
    name: row === undefined ? endpoint.task : taskName(serviceName!, row.slot, row.id),
    shortId: endpoint.taskId.slice(0, HOSTNAME_DIGITS),
    hostname: endpoint.hostname ?? null,
    node: endpoint.node,
    slot: row?.slot ?? '',
    address: endpoint.address,
    mac: endpoint.mac,
    isTaking: row === undefined || row.state === 'running',
  }
  const found = { task, id: row?.id ?? endpoint.taskId, slotNumber: Number(task.slot), row, serviceName }
  lastFound.set(endpoint, found)
  return found
}

/** @param found its tasks there */
function serviceIn(network: string, { id, spec, vips }: ServiceFact, found: readonly Found[],
  starting: readonly Found[]): DirectoryService[] {
  const attachment = spec.task.networks.find(one => one.id === network)
  if (attachment === undefined) return []
  const { name, endpointMode, ports, scheduler, weights } = spec
  const tasks = found.toSorted(bySlot).map(({ task }) => task)
  const vip = endpointMode === 'vip' ? vips.get(network) ?? null : null
  // Members with a host name per slot find each other by it, and learn from tasks.NAME whether any is healthy.
  const isFixed = SLOT_TEMPLATE.test(spec.task.hostname ?? '')
  return [{ id, name, aliases: attachment.aliases, endpointMode, vip, scheduler, weights, ports, tasks,
    starting: isFixed ? [] : starting.map(({ task }) => task) }]
}

/**
 * Tasks that are removed together may need each other in order to stop cleanly, so they take connections from
 * other tasks to the end. Published ports only keep their open connections, until another service needs the port.
 */
function asRemoved(service: DirectoryService, network: NetworkFact, existing: readonly DirectoryService[],
): DirectoryService {
  const taken = new PortClaims(existing.flatMap(({ ports }) => ports))
  return { ...service, isRemoved: true, ports: service.ports.filter(port => taken.overlapping(port).length === 0),
    tasks: service.tasks.map(task => ({ ...task, isTaking: network.name !== INGRESS_NETWORK })) }
}

function bySlot(a: Found, b: Found): number {
  return a.slotNumber - b.slotNumber || compare(a.task.slot, b.task.slot)
    || compare(a.id, b.id)
}

function compare(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}
