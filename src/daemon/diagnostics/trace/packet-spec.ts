// Parses the argument of --what-if, such as "tcp a:5000 > web:80", and resolves its names to addresses and a network.
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { type Family, familyOf } from '../../../base/ip.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { SimulatedPacket } from './synthetic-frames.ts'
import { address6Of, endpointsNamed, listedAddress, type NameResolver, type NamedTask, nameOfId, type Names,
  networksWith, nodeAddresses } from './names.ts'
import { literalOf, meansExternalClient, unknownName, vniOf } from './selector.ts'

/** A packet to simulate, and where it starts. */
export type PacketSpec = Readonly<{
  packet: SimulatedPacket
  /** The VNI of the network on which it is sent. */
  vni: number
  /** The name of the node on which it starts. */
  node: string
  /** It comes from an external client to a published port, not from a task. */
  isFromHost: boolean
  /** Its destination is in none of the sender's networks, so it leaves through the egress interface. */
  isOutside: boolean
}>

/** The default source port. It is in the ephemeral range, and does not need to be free. */
const CLIENT_PORT = 40_000
/** The source for "client": addresses for documentation (RFC 5737, RFC 3849). */
const CLIENT_ADDRESSES = { 4: '192.0.2.1', 6: '2001:db8::1' } as const
const PORT_MAX = 65_535
/** A name, an IPv4 address, or an IPv6 address, which needs brackets before a port; then the port. */
const ENDPOINT = String.raw`([^\s:>]+|\[[^\s\]]+\]|(?:[\da-f]*:){2,}[\da-f]*)(?::(\d{1,5}))?`
const SYNTAX = new RegExp(String.raw`^(icmp|ping|tcp|udp)(6?)\s+${ENDPOINT}\s*(?:>|to\s)\s*${ENDPOINT}$`, 'i')

type Transport = Pick<SimulatedPacket, 'protocol' | 'fromPort' | 'toPort'>

/** @throws UsageError if the syntax is invalid; NotFoundError if a name is unknown */
export function parsePacketSpec(text: string, resolver: NameResolver, network?: string): PacketSpec {
  const [, word = '', six, fromWord = '', fromPort, toWord = '', toPort] =
    SYNTAX.exec(text.trim().replace(/[-=]>|→/, '>')) ?? []
  const protocol = word.toLowerCase() === 'ping' ? 'icmp' : word.toLowerCase() as SimulatedPacket['protocol']
  if (word === '' || (protocol !== 'icmp' && toPort === undefined)) {
    throw new UsageError(`invalid packet "${text}": use a form such as "tcp a:5000 > web:80" or "icmp a > b"`
      + (/:\w*:/.test(text) ? ', with brackets around an IPv6 address that has a port' : ''))
  }
  if (protocol === 'icmp' && (fromPort ?? toPort) !== undefined) throw new UsageError('ICMP has no ports')
  const ports = { fromPort: protocol === 'icmp' ? 0 : portOf(fromPort ?? String(CLIENT_PORT)),
    toPort: protocol === 'icmp' ? 0 : portOf(toPort!) }
  const literals = [literalOf(fromWord), literalOf(toWord)]
  const from = literals[0]?.toString() ?? nameOfId(resolver.names, fromWord)
  const to = literals[1]?.toString() ?? nameOfId(resolver.names, toWord)
  const family = six === '6' || literals.some(one => one?.family === 6) ? 6 : 4
  if (literals.some(one => one !== null && one.family !== family)) {
    throw new UsageError(`invalid packet "${text}": it mixes IPv4 and IPv6`)
  }
  const { names } = resolver
  const vni = network === undefined ? undefined : vniOf(network, names)
  const endpoints = sendersOf(from, names, vni)
  const senders = endpoints.flatMap(one => {
    const address = inFamily(family, names, one.vni, one.address)
    return address === null ? [] : [{ ...one, address }]
  })
  if (senders.length === 0 && endpoints.length > 0) {
    throw new ConflictError(`${from} has no IPv6 address; connect it to a network created with --ipv6`, { from })
  }
  if (senders.length === 0) return fromOutside(from, to, family, { protocol, ...ports }, resolver)
  for (const sender of senders) {
    const address = targetOf(to, sender, family, names)
    if (address !== null) return specOf(sender, address, { protocol, ...ports })
  }
  if (literals[1] === null && !names.nodes.has(to)) {
    const known = endpointsNamed(names, to).length > 0 || names.services.some(({ name }) => name === to)
    if (!known) throw unknownName(to, names)
    const shared = senders.map(sender => resolver.network(sender.vni) ?? `VNI ${sender.vni}`).join(', ')
    throw new ConflictError(
      `${to} shares no ${family === 6 ? 'dual-stack ' : ''}network with ${from}, which is on: ${shared}`, { from, to },
    )
  }
  const outside = literals[1] === null ? nodeAddress(to, family, names) : to
  return { ...specOf(senders[0]!, outside, { protocol, ...ports }), isOutside: true }
}

function inFamily(family: Family, names: Names, vni: number, address: string): string | null {
  return family === 4 ? address : address6Of(names, vni, address)
}

function nodeAddress(node: string, family: Family, names: Names): string {
  const address = nodeAddresses(names, node).find(one => familyOf(one) === family)
  if (address !== undefined) return address
  throw new ConflictError(`node ${node} has no IPv${family} underlay address; `
    + `simulate an IPv${family === 6 ? 4 : 6} packet instead`, { node })
}

function specOf(sender: NamedTask, to: string, transport: Transport): PacketSpec {
  if (sender.address === to) {
    throw new ConflictError(`${to} is the address of ${sender.name} itself, so the packet never leaves the task`,
      { address: to })
  }
  return { vni: sender.vni, node: sender.node, isFromHost: false, isOutside: false,
    packet: { ...transport, from: sender.address, to } }
}

function portOf(text: string): number {
  const port = Number(text)
  if (port >= 1 && port <= PORT_MAX) return port
  throw new UsageError(`invalid port ${text}: must be from 1 to ${PORT_MAX}`)
}

/** The endpoints that `word` refers to, one for each network. For a service, those of its first task. */
function sendersOf(word: string, names: Names, vni: number | undefined): NamedTask[] {
  const { services, tasks } = names
  const isInNetwork = (task: NamedTask): boolean => (vni ?? task.vni) === task.vni && task.id !== 'ingress'
  const named = endpointsNamed(names, word)
  const own = tasks.filter(task => task.address === listedAddress(names, task.vni, word) || named.includes(task))
  const first = services.some(({ name }) => name === word)
    ? tasks.find(({ service }) => service === word)?.fullName : undefined
  // The ingress network comes last, because tasks do not open connections on it.
  return (own.length > 0 ? own : tasks.filter(({ fullName }) => fullName === first)).filter(isInNetwork)
    .toSorted((a, b) => Number(a.vni === VNI_INGRESS) - Number(b.vni === VNI_INGRESS))
}

/** The destination address that the sender would use; null if `word` is not in the sender's network. */
function targetOf(word: string, sender: NamedTask, family: Family, names: Names): string | null {
  const literal = literalOf(word)
  if (literal !== null) return networksWith(names, literal).includes(sender.vni) ? word : null
  const service = names.services.find(({ name }) => name === word)
  const named = endpointsNamed(names, word)
  const address = service?.vips.get(sender.vni)
    ?? names.tasks.find(task =>
      task.vni === sender.vni && (named.includes(task) || task.service === word)
      && task.id !== 'ingress'
    )?.address
  return address === undefined ? null : inFamily(family, names, sender.vni, address)
}

/** A packet from an external client to a port of a node. */
function fromOutside(from: string, to: string, family: Family, transport: Transport,
  resolver: NameResolver): PacketSpec {
  const { names } = resolver
  const client = names.nodes.has(from) ? nodeAddress(from, family, names)
    : meansExternalClient(from, names) ? CLIENT_ADDRESSES[family] : from
  if (literalOf(client) === null) throw unknownName(from, names)
  const holder = names.floating?.get(to)
  if (holder === null) {
    throw new ConflictError(`no node holds the floating address ${to}, so clients cannot reach it; `
      + '`tapmesh doctor` shows why', { to })
  }
  const node = holder ?? (names.nodes.has(to) ? to : resolver.node(to))
  if (node === undefined) {
    throw new NotFoundError(`${from} is not a task address, and external clients can only reach published ports; `
      + `specify a node as the destination: ${
        [...names.nodes.keys()].sort().concat(...names.floating?.keys() ?? []).join(', ')
      }`, { from, to })
  }
  return { vni: VNI_INGRESS, node, isFromHost: true, isOutside: false,
    packet: { ...transport, from: client, to: holder === undefined ? nodeAddress(node, family, names) : to } }
}
