// Selects the packets of a trace. It turns names and addresses into filters for the packet path, and into a predicate
// for the resulting records, because the filters may match more.
import { NotFoundError, UsageError } from '../../../base/errors.ts'
import { familyOf, IpAddress } from '../../../base/ip.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { PacketFilter } from '../../../path/trace/reader.ts'
import { address6Of, endpointsNamed, type NameResolver, nameOfId, type Names, nodeAddresses } from './names.ts'
import { isNeighborDiscovery, type Packet } from './packet.ts'
import type { TraceSpec } from './views.ts'

/** The number of names of each kind that an error lists. */
const LISTED_MAX = 12
/** Filters of one trace. A selection that needs more uses broader filters, and `matches` narrows the result. */
const FILTERS_MAX = 8
const PROTOCOLS = { icmp: 1, tcp: 6, udp: 17 } as const

/** What is traced for each protocol. */
const TRACED_PACKETS = { icmp: 'pings', tcp: 'new connections', udp: 'datagrams',
  all: 'new connections, datagrams and pings' } as const

export type SelectorFilter = Pick<PacketFilter, 'vni' | 'protocol' | 'from' | 'to' | 'port'>

export type Selector = Readonly<{
  filters: readonly SelectorFilter[]
  /** The filters match only selected packets. */
  isExact: boolean
  /** Whether a packet, before any translation, is selected. @param translatedTo its destinations at later hops */
  matches(packet: Packet, vni: number, translatedTo?: readonly string[]): boolean
  /** "tcp from a to web, port 80, network mynet" */
  text: string
}>

type HostPort = Readonly<{ protocol: 'tcp' | 'udp'; port: number; hostIp: string | undefined }>

/** The source or destination that one name or address refers to. */
type Side = Readonly<{
  addresses: readonly string[]
  /** The published ports of the service. */
  published: readonly HostPort[]
  /** The addresses at which published ports may be reached, if the word is an address or a node. */
  hosts: readonly string[]
}>

/** @throws NotFoundError, which lists the known names */
export function selectorOf(spec: Omit<TraceSpec, 'count' | 'timeoutMs'>, resolver: NameResolver): Selector {
  const { from, isDropped, network, port, protocol, to } = spec
  if (port !== undefined && protocol === 'icmp') {
    throw new UsageError('ICMP has no ports: omit the port, or specify tcp or udp')
  }
  const { names } = resolver
  const vni = network === undefined ? undefined : vniOf(network, names)
  if (from !== undefined && meansExternalClient(from, names)) return clientSelector(spec, resolver)
  const source = from === undefined ? undefined : sideOf(nameOfId(names, from), names, vni)
  const target = to === undefined ? undefined : sideOf(nameOfId(names, to), names, vni)
  // Filters see a packet as its sender wrote it, so a target port is found by the published ports that lead to it.
  const translated = (vni ?? VNI_INGRESS) !== VNI_INGRESS ? [] : names.services.flatMap(({ ports }) => ports)
    .filter(one => one.target === port && one.published !== port && (protocol ?? one.protocol) === one.protocol)
    .map((one): HostPort => ({ protocol: one.protocol, port: one.published, hostIp: one.hostIp }))
  const rest = { ...vni === undefined ? {} : { vni }, ...port === undefined ? {} : { port },
    ...protocol === undefined ? {} : { protocol: PROTOCOLS[protocol] } }
  const matchesPort = (packet: Packet, packetVni: number): boolean =>
    (port ?? packet.toPort) === packet.toPort || isFor(translated, packet, packetVni)
  // For an unknown address, the ARP or NDP request is dropped rather than the packet itself.
  const isByName = isDropped && (source ?? target) !== undefined
  if (source !== undefined && target?.published.length === 0 && target.addresses.length > 0
    && source.addresses.length > 0
    && !source.addresses.some(one => target.addresses.some(other => familyOf(one) === familyOf(other)))) {
    throw new UsageError(`${from} and ${to} have no address family in common`)
  }
  // A connection to a VIP is selected if the balancer picks the task, which a filter cannot know.
  const vips = to === undefined ? [] : vipsOfTask(nameOfId(names, to), names, vni)
  const { filters, isExact } = filtersOf(rest, source,
    target && { ...target, addresses: [...target.addresses, ...vips] },
    translated)
  const where = [...from === undefined ? [] : [`from ${from}`], ...to === undefined ? [] : [`to ${to}`]]
  return {
    ...isByName ? { isExact: false, filters: [vni === undefined ? {} : { vni }] }
      : { filters, isExact: isExact && vips.length === 0 },
    matches: (packet, packetVni, translatedTo = []) =>
      (vni === undefined || vni === packetVni)
      && ((isByName && isNeighborDiscovery(packet))
        || ((protocol ?? packet.protocol) === packet.protocol && matchesPort(packet, packetVni)))
      && (source === undefined || source.addresses.includes(packet.from))
      && (target === undefined || target.addresses.includes(packet.to) || isFor(target.published, packet, packetVni)
        || (vips.includes(packet.to) && translatedTo.some(address => target.addresses.includes(address)))),
    text: [isDropped ? `${protocol === undefined ? '' : `${protocol} `}drops` : TRACED_PACKETS[protocol ?? 'all'],
      ...where, ...port === undefined ? [] : [`for port ${port}`],
      network === undefined ? 'in all networks' : `in network ${network}`].join(' '),
  }
}

/** Traces call any sender outside the cluster "client". A task, service or node with that name takes precedence. */
export function meansExternalClient(word: string, names: Names): boolean {
  return word === 'client' && endpointsNamed(names, word).length === 0 && !names.nodes.has(word)
    && !names.services.some(({ name }) => name === word) && names.onHost?.includes(word) !== true
}

function clientSelector(spec: Omit<TraceSpec, 'count' | 'timeoutMs'>, resolver: NameResolver): Selector {
  const { names } = resolver
  const network = spec.network ?? resolver.network(VNI_INGRESS)
  // External clients appear in no other network.
  if (network === undefined || vniOf(network, names) !== VNI_INGRESS) throw unknownName('client', names)
  const { filters, matches, text } = selectorOf({ ...spec, from: undefined, network }, resolver)
  return { filters, isExact: false, text: `${text}, from external clients`,
    matches: (packet, vni, translatedTo) =>
      resolver.nameOf(vni, packet.from) === packet.from
      && matches(packet, vni, translatedTo) }
}

/** The VIPs that lead to the task with this name; none for any other word. */
function vipsOfTask(word: string, names: Names, vni: number | undefined): string[] {
  return endpointsNamed(names, word).flatMap(task => {
    const vip = names.services.find(({ name }) => name === task.service && name !== word)?.vips.get(task.vni)
    return vip === undefined || task.vni === VNI_INGRESS || (vni ?? task.vni) !== task.vni ? []
      : [vip, address6Of(names, task.vni, vip) ?? []].flat()
  })
}

function isFor(ports: readonly HostPort[], { protocol, to, toPort }: Packet, vni: number): boolean {
  return vni === VNI_INGRESS
    && ports.some(one => one.protocol === protocol && one.port === toPort && (one.hostIp ?? to) === to)
}

/** @throws NotFoundError */
export function vniOf(network: string, names: Names): number {
  const { networks } = names
  const vni = networks.get(nameOfId(names, network))
  if (vni !== undefined) return vni
  throw new NotFoundError(`network "${network}" not found; ${listed('networks', networks.keys())}`, { network })
}

function sideOf(word: string, names: Names, vni: number | undefined): Side {
  const literal = literalOf(word)?.toString()
  if (literal !== undefined) return { addresses: [literal], published: [], hosts: [literal] }
  const isInNetwork = (of: number): boolean => vni === undefined || vni === of
  const tasks = endpointsNamed(names, word)
  const services = names.services.filter(({ name }) => name === word)
  const node = names.nodes.get(word)
  if (tasks.length + services.length === 0 && node === undefined) throw unknownName(word, names)
  if (tasks.length === 0 && node === undefined && names.onHost?.includes(word) === true) throw unknownName(word, names)
  const ofServices = names.tasks.filter(({ service }) => services.some(({ name }) => name === service))
  const addresses = [...services.flatMap(({ vips }) => [...vips]),
    ...[...tasks, ...ofServices].map(task => [task.vni, task.address] as const)]
    .flatMap(([of, address]) => isInNetwork(of) ? [address, address6Of(names, of, address) ?? []].flat() : [])
  const hosts = nodeAddresses(names, word)
  const all = [...new Set([...addresses, ...hosts])]
  if (all.length === 0 && services.length === 0) {
    const of = tasks.map(task => networkName(task.vni, names))
    throw new NotFoundError(`${word} has no address in this network; ${listed('its networks', of)}`,
      { name: word })
  }
  return {
    addresses: all,
    hosts,
    published: services.flatMap(({ ports }) =>
      ports.map(({ hostIp, protocol, published }) => ({ hostIp, protocol, port: published }))
    ),
  }
}

/** An address of either family, with or without brackets; null if the word is a name. @throws UsageError */
export function literalOf(word: string): IpAddress | null {
  const address = IpAddress.tryParse(word.replace(/^\[(.*)\]$/, '$1'))
  if (address !== null || !/:.*%/.test(word)) return address
  throw new UsageError(`invalid address "${word}": remove the zone, and select the network with --network`)
}

function networkName(vni: number, { networks }: Names): string {
  return [...networks].find(([, one]) => one === vni)?.[0] ?? `VNI ${vni}`
}

/** The error lists the known names. */
export function unknownName(word: string, { nodes, onHost = [], services, tasks }: Names): NotFoundError {
  if (onHost.includes(word)) {
    return new NotFoundError(`"${word}" is on the host network, whose packets tapmesh does not forward; run tcpdump on `
      + 'its node instead', { name: word })
  }
  const lists = [
    listed('tasks', tasks.map(({ name }) => name).filter(name => !nodes.has(name))),
    listed('services', services.map(({ name }) => name)),
    listed('nodes', nodes.keys()),
  ]
  return new NotFoundError(`task, service or node "${word}" not found; ${lists.join('; ')}`, { name: word })
}

/** "tasks: a, b" */
function listed(what: string, names: Iterable<string>): string {
  const all = [...new Set(names)].sort()
  const more = all.length - LISTED_MAX
  return `${what}: ${all.slice(0, LISTED_MAX).join(', ') || 'none'}`
    + (more > 0 ? ` and ${more} more` : '')
}

function filtersOf(rest: SelectorFilter, source: Side | undefined, target: Side | undefined,
  translated: readonly HostPort[]): Pick<Selector, 'filters' | 'isExact'> {
  const froms = source === undefined ? [{}] : source.addresses.map(from => ({ from }))
  const direct: SelectorFilter[] = target === undefined ? [{}]
    : [...target.addresses.map(to => ({ to })),
      ...target.published.map(({ port }) => ({ port, vni: VNI_INGRESS }))]
      .filter(one => rest.port === undefined || !('port' in one) || one.port === rest.port)
      .filter(one => rest.vni === undefined || !('vni' in one) || one.vni === rest.vni)
  const indirect = translated
    .filter(one =>
      target === undefined || target.hosts.length > 0
      || target.published.some(({ port, protocol }) => port === one.port && protocol === one.protocol)
    )
    .flatMap(({ port, protocol }) =>
      (target?.hosts.length ? target.hosts.map(to => ({ to })) : [{}])
        .map((host): SelectorFilter => ({ vni: VNI_INGRESS, protocol: PROTOCOLS[protocol], port, ...host }))
    )
  const { port, ...portless } = rest
  const common = indirect.length === 0 ? rest : portless
  const tos = [...direct.map(one => port === undefined ? one : { ...one, port }), ...indirect]
  const pairs = Math.max(froms.length, tos.length) > 2 * FILTERS_MAX ? null
    : froms.flatMap(from => tos.map((to): SelectorFilter => ({ ...from, ...to })))
      .filter(({ from, to }) => from === undefined || to === undefined || familyOf(from) === familyOf(to))
  const isExact = pairs !== null && pairs.length <= FILTERS_MAX
  const chosen = isExact ? pairs
    : froms.length <= FILTERS_MAX && source !== undefined ? froms
    : tos.length <= FILTERS_MAX && target !== undefined ? tos : [{}]
  return { isExact, filters: chosen.map(one => ({ ...common, ...one })) }
}
