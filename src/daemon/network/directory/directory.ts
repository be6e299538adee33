// The services and tasks of each network of the cluster, derived from its rows. Watchers of the rows only note what is
// out of date; update() recomputes those entries. DNS and the load balancer watch the result.
import { isDeepStrictEqual } from 'node:util'
import { type Clock, systemClock } from '../../../base/clock.ts'
import { MultiMap } from '../../../base/multi-map.ts'
import { compareText } from '../../../base/text.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { hostnamesOf } from '../../../cluster/dns/reserved-names.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { type DirectoryService, type DirectoryTask, endpointTask } from '../../../cluster/services/directory.ts'
import { type LabeledNode, localityOf } from '../../../cluster/services/spec/nearest.ts'
import { accepts } from '../../../cluster/services/spec/port-claims.ts'
import { leaseKey, type PublishedPort, taskName } from '../../../cluster/services/rows.ts'
import type { NodeState } from '../../store/node-state.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { namedTaskKey, networkIdOf, ownerOf } from '../../store/records/shapes.ts'
import { AwaitedTasks } from './awaited-tasks.ts'
import { ServiceDefinitions } from './definitions.ts'
import { drain, presence, watchRows } from './sources.ts'

/** `service` is null for a task of `tapmesh run`. A task that is not in service yet has only `startingIn`. */
export type ListedTask = DirectoryTask & Readonly<{
  service: string | null
  startingIn: string | null
  id: string
  /** NaN if its slot is a node. */
  slotNumber: number
}>

const STATES_IN_SERVICE = ['running', 'draining']
const STATES_STARTING = ['preparing', 'starting']
const SLOT_TEMPLATE = /\{\{\s*\.Task\.Slot\s*\}\}/
const INGRESS_ID = networkIdOf(INGRESS_NETWORK)
const NO_RECORDS = new ClusterRecords()

export class Directory {
  /** By the key of the endpoint. */
  readonly tasks = new WatchedMap<ListedTask>()
  /** By "NETWORK/SERVICE". */
  readonly services = new WatchedMap<DirectoryService>()
  readonly #state: NodeState
  readonly #definitions: ServiceDefinitions
  /** By the key of their service. */
  readonly #members = new MultiMap<string, ListedTask>()
  /** Keys of task rows, by container ID. */
  readonly #containers = new MultiMap<string, string>()
  /** Keys of endpoints, by container ID and by the key of the task row that their name refers to. */
  readonly #endpoints = new MultiMap<string, string>()
  /** Keys of the services that prefer the nearest task. */
  readonly #preferring = new Set<string>()
  readonly #staleTasks = new Set<string>()
  readonly #staleServices = new Set<string>()
  readonly #awaited: AwaitedTasks
  /** IDs of the nodes that new flows avoid: those that are silent, suspended, or behind a closed tunnel. */
  #doubtful = new Set<string>()
  /** IDs of the nodes whose silence a restart explains. It lasts until the next daemon's first keepalive. */
  #excused = new Set<string>()
  #areDoubtsStale = false

  /** @param onStale called when update() has work that no row has caused */
  constructor(state: NodeState, clock: Clock = systemClock, onStale = (): void => {}) {
    this.#state = state
    this.#awaited = new AwaitedTasks(clock, key => {
      this.#staleServices.add(key)
      onStale()
    })
    state.watch('link', () => this.#awaited.clear())
    this.#definitions = new ServiceDefinitions(state)
    watchRows(state, ({ endpoints }) => endpoints, presence((row, isPresent, key) => {
      this.#endpoints.toggle(row.taskId, key, isPresent)
      this.#endpoints.toggle(namedTaskKey(row), key, isPresent)
      this.#staleTasks.add(key)
    }))
    watchRows(state, ({ tasks }) => tasks, presence(({ container, hidden }, isPresent, key) => {
      if (container !== null && !hidden) this.#containers.toggle(container, key, isPresent)
      this.#touchEndpoints(container ?? key)
    }))
    watchRows(state, ({ leases }) => leases, key => {
      if (key.includes('/vip/')) this.#staleServices.add(key.replace('/vip/', '/'))
    })
    watchRows(state, ({ networks }) => networks, id => {
      for (const service of this.#definitions.attachedTo(id)) this.#touchService(id, service)
    })
    const touchPreferring = (): void => this.#preferring.forEach(key => this.#staleServices.add(key))
    const touchDoubts = (): void => {
      this.#areDoubtsStale = true
      onStale()
    }
    watchRows(state, ({ doubtful }) => doubtful, touchDoubts)
    watchRows(state, ({ closedTunnels }) => closedTunnels, touchDoubts)
    watchRows(state, ({ facts }) => facts.nodes, (_, after, before) => {
      this.#areDoubtsStale = true
      if (!isDeepStrictEqual(after?.labels, before?.labels)) touchPreferring()
    })
    this.services.watch((key, service) => {
      if (service?.nearest === undefined) this.#preferring.delete(key)
      else this.#preferring.add(key)
    })
    this.tasks.watch(presence((task, isPresent) => {
      const service = task.service ?? task.startingIn
      if (service === null) return
      this.#members.toggle(`${task.network}/${service}`, task, isPresent)
      this.#touchService(task.network, service)
    }))
  }

  /** Call it before reading `tasks` or `services`. */
  update(): this {
    const records = this.#state.link?.records ?? NO_RECORDS
    for (const { after, before, id } of this.#definitions.update(records)) {
      for (const one of [before, after]) {
        for (const network of one?.spec.task.networks ?? []) this.#staleServices.add(`${network.id}/${id}`)
      }
      if (after?.spec.name === before?.spec.name) continue
      for (const key of this.#definitions.liveTasksOf(id)) {
        this.#touchEndpoints(records.tasks.get(key)!.container ?? key)
      }
    }
    for (const key of drain(this.#staleTasks)) this.#updateTask(records, key)
    if (this.#areDoubtsStale) this.#updateDoubts(records)
    for (const key of drain(this.#staleServices)) {
      const service = this.#serviceAt(records, key)
      if (service === null) this.services.delete(key)
      else this.services.set(key, service)
    }
    return this
  }

  #updateTask(records: ClusterRecords, key: string): void {
    const before = this.tasks.get(key)
    const task = this.#taskAt(records, key) ?? undefined
    if (isDeepStrictEqual(task, before)) return
    this.tasks.put(key, task)
    if (task !== undefined) {
      const service = this.#awaited.release(task)
      if (service !== null) this.#staleServices.add(service)
    } else if (before?.service != null && records.endpoints.get(key)?.hidden === true) {
      const others = this.#members.get(`${before.network}/${before.service}`)
      if (others.every(({ address }) => address !== before.address)) this.#awaited.add(before)
    }
  }

  /** A restarting node sends no keepalives either, but its standby forwards. Nothing excuses a closed tunnel. */
  #updateDoubts({ closedTunnels, doubtful, facts, suspended }: ClusterRecords): void {
    const before = this.#doubtful
    const nodes = doubtful.size === 0 ? [] : [...facts.nodes.values()].filter(({ name }) => doubtful.has(name))
    this.#excused = new Set(nodes.filter(node => node.isRestarting === true || this.#excused.has(node.id)).map(({ id }) => id))
    const after = new Set(nodes.map(({ id }) => id).filter(id => !this.#excused.has(id)))
    if (closedTunnels.size > 0) {
      for (const { id, name } of facts.nodes.values()) if (closedTunnels.has(name)) after.add(id)
    }
    // Such a node cannot report that a task has ended, but it knows that of its own.
    for (const id of suspended.keys()) if (id !== this.#state.link?.nodeId) after.add(id)
    this.#doubtful = after
    this.#areDoubtsStale = false
    if (isDeepStrictEqual(after, before)) return
    for (const { network, node, service } of this.tasks.values()) {
      if (service !== null && before.has(node) !== after.has(node)) this.#touchService(network, service)
    }
  }

  /** Its entry in the ingress network may depend on the others: see `isDualStack`. */
  #touchService(network: string, service: string): void {
    this.#staleServices.add(`${network}/${service}`)
    if (this.#definitions.get(service)?.ports.some(preservesIpv6)) this.#staleServices.add(`${INGRESS_ID}/${service}`)
  }

  #isDualStack(records: ClusterRecords, { id, node }: ListedTask): boolean {
    return this.#endpoints.get(`${node}/${id}`)
      .some(key => records.networks.get(this.tasks.get(key)?.network ?? '')?.subnet6 !== undefined)
  }

  #touchEndpoints(containerOrTaskKey: string): void {
    for (const key of this.#endpoints.get(containerOrTaskKey)) this.#staleTasks.add(key)
  }

  /** Null if the endpoint belongs to a task of a service that is not in service. */
  #taskAt(records: ClusterRecords, key: string): ListedTask | null {
    const endpoint = records.endpoints.get(key)
    if (endpoint === undefined || endpoint.hidden) return null
    const task = endpointTask(endpoint, ownerOf(key), endpoint.stamp)
    const claims = this.#containers.get(endpoint.taskId)
    if (claims.length === 0) {
      const row = records.tasks.get(namedTaskKey(endpoint))
      const isStarting = row?.container === null && !row.hidden && row.desired === 'running'
        && STATES_STARTING.includes(row.state)
      return { ...task, service: null, startingIn: isStarting ? row.service : null, id: endpoint.taskId, slotNumber: 0,
        ...isStarting && { isOfService: true }, ...isStarting && row.awaitsPorts && { awaitsPorts: true } }
    }
    // No node speaks for the task of another.
    const [claim = ''] = claims.filter(one => ownerOf(one) === task.node).sort()
    const row = records.tasks.get(claim)
    const name = this.#definitions.get(row?.service ?? '')?.spec.name
    if (row === undefined || name === undefined || !STATES_IN_SERVICE.includes(row.state)) return null
    const id = claim.slice(task.node.length + 1)
    return { ...task, name: taskName(name, row.slot, id), slot: row.slot, isTaking: row.state === 'running',
      service: row.service, startingIn: null, id, slotNumber: Number(row.slot), isOfService: true }
  }

  #serviceAt(records: ClusterRecords, key: string): DirectoryService | null {
    const [network = '', id = ''] = key.split('/')
    const definition = this.#definitions.get(id)
    const attachment = definition?.spec.task.networks.find(one => one.id === network)
    const networkName = records.networks.get(network)?.name
    if (definition === undefined || attachment === undefined || networkName === undefined) return null
    const { isRemoved, ports, spec: { endpointMode, name, replicas, scheduler, task: template, weights } } = definition
    const lease = records.leases.get(leaseKey(network, { kind: 'vip', service: id }))
    const members = this.#members.get(key).sort(bySlot)
    const { nearest } = template
    const inService = members.filter(task => task.service !== null)
      .map((task): ListedTask => this.#doubtful.has(task.node) ? { ...task, isDoubtful: true } : task)
    const awaited = this.#awaited.addressesOf(key)
    const tasks = nearest === undefined ? inService : this.#withLocalities(records, nearest, inService)
    // Members with a host name per slot find each other by it, and learn from tasks.NAME whether any is healthy.
    const hasSlotNames = SLOT_TEMPLATE.test(template.hostname ?? '')
    const starting = members.filter(task => task.service === null && (task.awaitsPorts === true || !hasSlotNames))
    const wantsTasks = !isRemoved && (template.job === undefined ? replicas !== 0 : members.length > 0)
    const hostnames = isRemoved ? undefined : hostnamesOf(template.hostname ?? '', name, replicas)
    return { id, network, name, aliases: attachment.aliases, endpointMode, scheduler, weights, ports, starting,
      isRemoved, vip: endpointMode === 'vip' && isHeld(lease) ? lease.address : null, ...nearest && { nearest },
      ...hostnames && { hostnames }, ...wantsTasks && { wantsTasks }, ...awaited.length > 0 && { awaited },
      ...network === INGRESS_ID && ports.some(preservesIpv6)
        && { isDualStack: tasks.every(task => !task.isTaking || this.#isDualStack(records, task)) },
      // Tasks that are removed together may need each other in order to stop cleanly, so they take connections from
      // other tasks to the end. Published ports only keep their open connections.
      tasks: isRemoved ? tasks.map(task => ({ ...task, isTaking: networkName !== INGRESS_NETWORK })) : tasks }
  }

  #withLocalities({ facts: { nodes } }: ClusterRecords, nearest: string, tasks: ListedTask[]): ListedTask[] {
    const labeled = (id: string): LabeledNode => nodes.get(id) ?? { id, labels: {} }
    const own = labeled(this.#state.link!.nodeId)
    // Until it is declared dead, a silent node would otherwise get all connections instead of its share.
    return tasks.map(task => ({ ...task, locality: task.isDoubtful === true ? 'doubtful'
      : localityOf(nearest, own, labeled(task.node)) }))
  }
}

function preservesIpv6(port: PublishedPort): boolean {
  return port.source === 'preserve' && accepts(port, 6)
}

function bySlot(a: ListedTask, b: ListedTask): number {
  return a.slotNumber - b.slotNumber || compareText(a.slot, b.slot) || compareText(a.id, b.id)
    || compareText(a.node, b.node) || compareText(a.address, b.address)
}
