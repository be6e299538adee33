// "tcp a:5000 > web:80" understood: which protocol, and whose addresses in which network.
import { ConflictError, NotFoundError, UsageError } from '../../../base/errors.ts'
import { isAddress, parsePrefix, tryAddress } from '../../../base/ip.ts'
import { parseIpv4 } from '../../../base/text.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { ThoughtPacket } from './made-frame.ts'
import type { NameBook, NamedTask, Names } from './names.ts'
import { unknownName, vniOf } from './wanted.ts'

/** A packet, and where it begins. */
export type Thought = Readonly<{
  packet: ThoughtPacket
  /** Of the network that its sender has it in. */
  vni: number
  /** Name of that node. */
  node: string
  /** It comes to a node from outside, for a published port, and not from a task. */
  isFromHost: boolean
  /** It is for no network of the sender: its kernel sends it by the way out. */
  isOutside: boolean
}>

/** What a client chooses is one of these; ours need not be free. */
const CLIENT_PORT = 40_000
const PORT_MAX = 65_535
const SHAPE = /^(icmp|ping|tcp|udp)\s+([^\s:>]+)(?::(\d{1,5}))?\s*(?:>|→|to\s)\s*([^\s:>]+)(?::(\d{1,5}))?$/i

/** @throws UsageError it is not well formed; NotFoundError nobody has such a name */
export function thoughtOf(text: string, book: NameBook, network?: string): Thought {
  const [, word = '', from = '', fromPort, to = '', toPort] = SHAPE.exec(text.trim()) ?? []
  const protocol = word.toLowerCase() === 'ping' ? 'icmp' : word.toLowerCase() as ThoughtPacket['protocol']
  if (word === '' || (protocol !== 'icmp' && toPort === undefined)) {
    throw new UsageError(`invalid packet "${text}": use a form such as "tcp a:5000 > web:80" or "icmp a > b"`)
  }
  if (protocol === 'icmp' && (fromPort ?? toPort) !== undefined) throw new UsageError('ICMP has no ports')
  const ports = { fromPort: protocol === 'icmp' ? 0 : portOf(fromPort ?? String(CLIENT_PORT)),
    toPort: protocol === 'icmp' ? 0 : portOf(toPort!) }
  const { names } = book
  const vni = network === undefined ? undefined : vniOf(network, names)
  const senders = sendersOf(from, names, vni)
  if (senders.length === 0) return fromOutside(from, to, { protocol, ...ports }, book)
  for (const sender of senders) {
    const address = targetOf(to, sender, book)
    if (address !== null) return thought(sender, address, { protocol, ...ports })
  }
  if (!isAddress(to) && !names.nodes.has(to)) {
    const known = names.tasks.some(task => isNamed(task, to)) || names.services.some(({ name }) => name === to)
    if (!known) throw unknownName(to, names)
    const shared = senders.map(sender => book.network(sender.vni)).join(', ')
    throw new ConflictError(`${to} shares no network with ${from}, which is on: ${shared}`, { from, to })
  }
  const outside = isAddress(to) ? to : names.nodes.get(to)!
  return { ...thought(senders[0]!, outside, { protocol, ...ports }), isOutside: true }
}

function thought(sender: NamedTask, to: string,
  rest: Pick<ThoughtPacket, 'protocol' | 'fromPort' | 'toPort'>): Thought {
  if (sender.address === to) {
    throw new ConflictError(`${to} is the address of ${sender.name} itself, so the packet never leaves the task`,
      { address: to })
  }
  return { vni: sender.vni, node: sender.node, isFromHost: false, isOutside: false,
    packet: { ...rest, from: parseIpv4(sender.address), to: parseIpv4(to) } }
}

function portOf(text: string): number {
  const port = Number(text)
  if (port >= 1 && port <= PORT_MAX) return port
  throw new UsageError(`invalid port ${text}: must be from 1 to ${PORT_MAX}`)
}

function isNamed({ fullName, id, name }: NamedTask, word: string): boolean {
  return name === word || fullName === word || (word.length >= 12 && id.startsWith(word))
}

/** Endpoints that `word` may mean, one for each network; of a service those of its first task. */
function sendersOf(word: string, { services, tasks }: Names, vni: number | undefined): NamedTask[] {
  const isThere = (task: NamedTask): boolean => (vni ?? task.vni) === task.vni && task.id !== 'ingress'
  const own = tasks.filter(task => task.address === word || isNamed(task, word))
  const first = services.some(({ name }) => name === word)
    ? tasks.find(({ service }) => service === word)?.fullName : undefined
  // Tasks begin nothing in the network of published ports.
  return (own.length > 0 ? own : tasks.filter(({ fullName }) => fullName === first)).filter(isThere)
    .toSorted((a, b) => Number(a.vni === VNI_INGRESS) - Number(b.vni === VNI_INGRESS))
}

/** Address that the sender would write; null: `word` is nobody in its network. */
function targetOf(word: string, sender: NamedTask, { names }: NameBook): string | null {
  const address = tryAddress(word)
  if (address !== null) {
    const subnet = names.subnets.get(sender.vni)
    return subnet !== undefined && parsePrefix(subnet).contains(address) ? word : null
  }
  const service = names.services.find(({ name }) => name === word)
  return service?.vips.get(sender.vni)
    ?? names.tasks.find(task => task.vni === sender.vni && (isNamed(task, word) || task.service === word)
      && task.id !== 'ingress')?.address ?? null
}

/** A client asks a port of a node. */
function fromOutside(from: string, to: string, rest: Pick<ThoughtPacket, 'protocol' | 'fromPort' | 'toPort'>,
  { names }: NameBook): Thought {
  const client = names.nodes.get(from) ?? from
  if (!isAddress(client)) throw unknownName(from, names)
  const node = names.nodes.has(to) ? to : [...names.nodes].find(([, address]) => address === to)?.[0]
  if (node === undefined) {
    throw new NotFoundError(`${from} is not a task address, and external clients can only reach published ports; `
      + `specify a node as the destination: ${[...names.nodes.keys()].sort().join(', ')}`, { from, to })
  }
  return { vni: VNI_INGRESS, node, isFromHost: true, isOutside: false,
    packet: { ...rest, from: parseIpv4(client), to: parseIpv4(names.nodes.get(node)!) } }
}
