// A snapshot of the tasks, services, nodes and networks, which maps the addresses in a trace to names and back.
import { familyOf, IpAddress, Prefix } from '../../../base/ip.ts'
import { INGRESS_SUBNET6, ipv4Of, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { Direction } from '../../../cluster/policy/spec.ts'
import type { LabeledNode } from '../../../cluster/services/spec/nearest.ts'
import { accepts, type Binding } from '../../../cluster/services/spec/port-claims.ts'
import type { PublishedPort } from '../../../cluster/services/rows.ts'
import { isShortId, parseTaskName, shortTaskName, tasksNamed } from '../../../cluster/services/task-names.ts'
import type { Scheduler } from '../../../path/fib/rows.ts'
import type { FloatingAddresses } from '../../network/floating/addresses.ts'
import type { NextStep } from '../counters/drops.ts'
import type { Needs } from '../../network/parts.ts'
import { nodeFacts, servedFacts, serviceFacts } from '../../store/records/facts.ts'
import { isHostRow, ownerOf } from '../../store/records/shapes.ts'

export type NameParts = Needs<'config' | 'state' | 'plane'> & Readonly<{ floating?: Pick<FloatingAddresses, 'list'> }>

export type NamedTask = Readonly<{
  /** "web.1", "NAMESPACE/POD", or the name that `tapmesh run` gave */
  name: string
  /** Includes the task ID for the task of a service: "web.1.<25 digits>". */
  fullName: string
  /** null for a standalone task. */
  service: string | null
  /** The 64-digit ID that its node assigned. */
  id: string
  /** The name of its node. */
  node: string
  /** The VNI of the endpoint's network. */
  vni: number
  address: string
  /** The endpoint's port on its node. */
  portId?: number
}>

export type NamedService = Readonly<{
  id: string
  name: string
  scheduler: Scheduler
  nearest?: string | undefined
  /** Its virtual addresses by VNI. */
  vips: ReadonlyMap<number, string>
  ports: readonly Pick<PublishedPort, 'protocol' | 'published' | 'target' | 'hostIp' | 'family'>[]
}>

export type Names = Readonly<{
  /** This node. */
  node: string
  /** One entry for each endpoint, so a task on several networks appears several times. */
  tasks: readonly NamedTask[]
  services: readonly NamedService[]
  /** Underlay addresses by node name. */
  nodes: ReadonlyMap<string, string>
  /** The IPv6 underlay addresses of dual-stack nodes, by name. */
  nodes6?: ReadonlyMap<string, string>
  /** The name of the node that holds each floating address; null if none does. */
  floating?: ReadonlyMap<string, string | null>
  /** The labels of the cluster's nodes, by name. */
  labels?: ReadonlyMap<string, LabeledNode['labels']>
  /** VNIs by name. */
  networks: ReadonlyMap<string, number>
  /** "10.0.1.0/24" by VNI. */
  subnets: ReadonlyMap<number, string>
  /** The IPv6 subnets of dual-stack networks, by VNI. Tasks and services are listed with their IPv4 addresses. */
  subnets6?: ReadonlyMap<number, string>
  /** This node is in a cluster, so `tasks` includes those of all nodes. */
  isClusterWide: boolean
  /** Names of the services, and of this node's tasks, that are on the host network. */
  onHost?: readonly string[]
  /** Names of nodes and networks by ID. */
  ids?: ReadonlyMap<string, string>
  /** The names of the policies that restrict a task. */
  restricting?: (taskId: string, direction: Direction) => string[]
}>

/** The task ID of a node's own endpoint in the ingress network. */
const HOST_TASK_ID = 'ingress'

export function namesOf(parts: NameParts): Names {
  const { config, plane: { underlay }, state } = parts
  const { link } = state
  const own = { node: config.node.name }
  const isClusterWide = link !== null
  const vnis = new Map(state.networks.list().map(({ id, vni }) => [id, vni]))
  const onHost = [...state.tasks.list().filter(({ hostNetwork }) => hostNetwork).map(({ name }) => name),
    ...(link === null ? [] : serviceFacts(link.records)).flatMap(({ spec }) => spec.task.hostNetwork ? spec.name : [])]
  const ids = new Map([...state.networks.list().map(({ id, name }) => [id, name] as const),
    ...[...link?.records.nodes ?? []].map(([id, { name }]) => [id, name] as const)])
  const ownTasks = (isListed: (network: string) => boolean): NamedTask[] =>
    state.tasks.list().flatMap(({ endpoints, id, name }) =>
      endpoints.filter(({ network }) => isListed(network)).map(({ address, network, portId }) => ({ ...own, id, portId,
        name, fullName: name, service: null, address, vni: vnis.get(network) ?? 0 })
      )
    )
  if (link === null) {
    return {
      ...own,
      isClusterWide,
      onHost,
      ids,
      tasks: ownTasks(() => true),
      services: [],
      nodes: new Map([[own.node, underlay.address]]),
      nodes6: new Map(underlay.address6 === undefined ? [] : [[own.node, underlay.address6]]),
      networks: new Map(state.networks.list().map(({ name, vni }) => [name, vni])),
      subnets: new Map(state.networks.list().map(({ subnet, vni }) => [vni, subnet])),
      subnets6: subnets6Of(state.networks.list()),
    }
  }
  const { endpoints, networks, nodes } = link.records
  const vniOf = (network: string): number => networks.get(network)?.vni ?? vnis.get(network) ?? 0
  const nodeName = (id: string): string => nodes.get(id)?.name ?? id
  return {
    ...own,
    isClusterWide,
    onHost,
    ids,
    restricting: (taskId, direction) => parts.plane.publisher.policies.restricting(taskId, direction),
    // The cluster has no rows for the endpoints in bridge networks.
    tasks: [...endpoints.values()].filter(({ hidden }) => !hidden)
      .map(({ address, key, labels, network, task, taskId }): NamedTask => {
        const pod = labels && parts.plane.publisher.policies.kubernetes.podOf(labels)
        const node = nodeName(ownerOf(key))
        const portId = Number(key.slice(key.indexOf('/') + 1))
        const named = taskId === HOST_TASK_ID ? { name: node, service: null }
          : pod !== undefined ? { name: `${pod.namespace}/${pod.name}`, service: null }
          : { name: shortTaskName({ fullName: task, node }), service: parseTaskName(task)?.service ?? null }
        return { address, id: taskId, fullName: task, node, vni: vniOf(network), portId, ...named }
      }).concat(ownTasks(network => state.networks.get(network)?.bridge !== undefined)),
    services: servedFacts(link.records).map(({ id, spec, vips }) => ({
      id,
      name: spec.name,
      scheduler: spec.scheduler,
      nearest: spec.task.nearest,
      ports: spec.ports,
      vips: new Map([...vips].map(([network, address]) => [vniOf(network), address])),
    })),
    nodes: new Map([...nodes.values()].map(({ address, name }) => [name, address])),
    labels: new Map(nodeFacts(link.records).map(({ labels, name }) => [name, labels])),
    nodes6: new Map(
      [...nodes.values()].flatMap(({ address6, name }) => address6 === undefined ? [] : [[name, address6]]),
    ),
    floating: new Map(parts.floating?.list().map(({ address, node }) => [address, node?.name ?? null])),
    networks: new Map([...networks.values(), ...state.networks.list()].map(({ name, vni }) => [name, vni])),
    subnets: new Map([...networks.values(), ...state.networks.list()].map(({ subnet, vni }) => [vni, subnet])),
    subnets6: subnets6Of([...networks.values(), ...state.networks.list()]),
  }
}

function subnets6Of(networks: readonly Readonly<{ vni: number; subnet6?: string | undefined }>[]): Map<number, string> {
  return new Map(networks.flatMap(({ subnet6, vni }) => subnet6 === undefined ? [] : [[vni, subnet6]]))
}

/** The IPv6 address of the task or VIP with this IPv4 address; null in an IPv4-only network. */
export function address6Of({ subnets, subnets6 }: Names, vni: number, address: string): string | null {
  const subnet = subnets.get(vni)
  return subnet === undefined ? null : ipv6Of({ subnet, subnet6: subnets6?.get(vni) }, address)
}

/** The IPv4 address under which the owner of an address of either family is listed. */
export function listedAddress({ subnets, subnets6 }: Names, vni: number, address: string): string {
  const [subnet, parsed] = [subnets.get(vni), familyOf(address) === 6 ? IpAddress.tryParse(address) : null]
  const subnet6 = vni === VNI_INGRESS ? INGRESS_SUBNET6 : subnets6?.get(vni)
  return subnet === undefined || parsed === null ? address : ipv4Of({ subnet, subnet6 }, parsed) ?? address
}

/** The VNIs of the networks whose subnets contain the address. */
export function networksWith({ subnets, subnets6 = new Map() }: Names, address: IpAddress): number[] {
  return [...subnets, ...subnets6].filter(([, subnet]) => Prefix.tryParse(subnet)?.contains(address)).map(([vni]) =>
    vni
  )
}

/** Whether a port is published on this address of a node. */
export function isPublishedAt(port: Binding, address: string): boolean {
  return (port.hostIp ?? address) === address && accepts(port, familyOf(address))
}

/** The underlay addresses of a node; empty if there is no such node. */
export function nodeAddresses({ nodes, nodes6 }: Names, name: string): string[] {
  return [nodes.get(name) ?? [], nodes6?.get(name) ?? []].flat()
}

/** The name of the service, node or network with this ID. Any other word is returned as it is. */
export function nameOfId({ ids = new Map(), networks, nodes, services }: Names, word: string): string {
  if (networks.has(word) || nodes.has(word) || services.some(({ name }) => name === word)) return word
  return [...ids, ...services.map(({ id, name }) => [id, name] as const)]
    .find(([id]) => id === word || isShortId(word, id))?.[1] ?? word
}

/** The endpoints of the tasks that `word` refers to. A node's name also refers to its ingress endpoint. */
export function endpointsNamed({ tasks }: Names, word: string): NamedTask[] {
  const named = new Set(tasksNamed(tasks, word))
  return tasks.filter(task => task.name === word || named.has(task))
}

export const isPodName = (name: string): boolean => name.includes('/')

/** The command that acts on a task or a pod. */
export function commandFor(word: 'exec' | 'inspect', name: string): string[] {
  if (!isPodName(name)) return ['tapmesh', word, name]
  const [namespace, pod] = name.split('/') as [string, string]
  return ['kubectl', '-n', namespace, ...word === 'exec' ? ['exec', pod, '--'] : ['describe', 'pod', pod]]
}

/** Resolves addresses to names, with indexes that several traced packets can share. */
export class NameResolver {
  readonly names: Names
  readonly #tasks: ReadonlyMap<string, NamedTask>
  readonly #services: ReadonlyMap<string, NamedService>
  readonly #nodes: ReadonlyMap<string, string>
  readonly #networks: ReadonlyMap<number, string>

  constructor(names: Names) {
    this.names = names
    this.#tasks = new Map(names.tasks.map(task => [`${task.vni} ${task.address}`, task]))
    this.#services = new Map(
      names.services.flatMap(service =>
        [...service.vips].map(([vni, address]) => [`${vni} ${address}`, service] as const)
      ),
    )
    this.#nodes = new Map([...names.nodes, ...names.nodes6 ?? []].map(([name, address]) => [address, name]))
    this.#networks = new Map([...names.networks].map(([name, vni]) => [vni, name]))
  }

  task(vni: number, address: string): NamedTask | undefined {
    return this.#tasks.get(`${vni} ${listedAddress(this.names, vni, address)}`)
  }

  /** The name of the task at a port of a node, or of the node for its own port. */
  port(node: string, portId: number): string | undefined {
    return this.names.tasks.find(task => task.portId === portId && task.node === node)?.name
  }

  /** The service with this virtual address. */
  service(vni: number, address: string): NamedService | undefined {
    return this.#services.get(`${vni} ${listedAddress(this.names, vni, address)}`)
  }

  /** The service that publishes this port on this node address. */
  published(protocol: string, address: string, port: number): NamedService | undefined {
    return this.names.services.find(({ ports }) =>
      ports.some(one => one.protocol === protocol && one.published === port && isPublishedAt(one, address))
    )
  }

  /** The name of the node with this VTEP address. */
  node(address: string): string | undefined {
    return this.#nodes.get(address)
  }

  network(vni: number): string | undefined {
    return this.#networks.get(vni)
  }

  /** A command for the task with this address; null if there is no such task. */
  command(word: 'exec' | 'inspect', vni: number, address: string, ...args: string[]): NextStep | null {
    const task = this.task(vni, address)
    if (task === undefined || isHostRow({ taskId: task.id })) return null
    const { name, node } = task
    return { words: [...commandFor(word, name), ...args], ...!isPodName(name) && { node } }
  }

  /** The policies that restrict the task with this address. */
  restricting(vni: number, address: string, direction: Direction): string[] {
    const task = this.task(vni, address)
    return task === undefined ? [] : this.names.restricting?.(task.id, direction) ?? []
  }

  /** The name of the task, service or node with this address, or else the address itself. */
  nameOf(vni: number, address: string): string {
    return this.task(vni, address)?.name ?? this.service(vni, address)?.name
      ?? (vni === VNI_INGRESS ? this.node(address) : undefined) ?? address
  }
}
