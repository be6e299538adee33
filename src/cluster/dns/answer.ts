// Resolves a name for a task. The names of its own networks are resolved here, also while they have no address. All other
// names, including those of other networks, are left to the host's name servers.
import { isLinkLocal } from '../../base/ip.ts'
import { pick, type Random32 } from '../../base/prng.ts'
import { ipv4Of } from '../networks/dual-stack.ts'
import type { DirectoryService } from '../services/directory.ts'
import { type EndpointNames, followLinks } from './endpoint-names.ts'
import {
  type Additional, type NameRecord, TYPE_A, TYPE_AAAA, TYPE_ANY, TYPE_DNSKEY, TYPE_DS, TYPE_NS, TYPE_PTR, TYPE_SOA,
  TYPE_SRV,
} from './message.ts'
import {
  address6Of, addresses6Of, type Found, hasIpv6, lookUp, nameOfTask, type NetworkNames, taskAt,
  servicesCalled, TASKS_PREFIX, tasksBehind,
} from './names.ts'
import { reversedPrefix } from './reverse.ts'

/** In small letters, without the dot at the end; `type` as RFC 1035 numbers them. */
export type Question = Readonly<{ name: string; type: number }>

export type Verdict =
  | Readonly<{
    kind: 'ours'
    rcode: 'NOERROR' | 'NXDOMAIN'
    records: readonly NameRecord[]
    /** The addresses of SRV targets. */
    additionals?: readonly Additional[]
    /** Something of ours is called so, whether or not it has such a record. */
    isKnown: boolean
    /** It is an unknown single label, which may be a host of the LAN. */
    isShort?: true
  }>
  /**
   * Not ours. `below`: the last label of a network of ours that the name could belong to; it is
   * sent on only if there is something of that name outside, too.
   */
  | Readonly<{ kind: 'forward'; below: string | null }>

/** Told what was looked at, for people. */
export type Note = (step: string) => void

export type Asker = Readonly<{
  /** The networks that the task is on, in the order of its interfaces. */
  networks: readonly NetworkNames[]
  /** Id of the service that the task belongs to. */
  service?: string | undefined
  /** For their links. */
  endpoints?: readonly EndpointNames[]
  /** All networks. They only serve to explain why a name is unknown. */
  others: () => readonly NetworkNames[]
}>

/** Types by which resolvers find their way through the tree of zones. */
const INFRASTRUCTURE_TYPES = [TYPE_NS, TYPE_SOA, TYPE_DS, TYPE_DNSKEY]
const TASKS_NAMED_MAX = 3
/** "web.1.<25 digits>": no top-level domain looks so. */
const TASK_NAME = /\.[0-9a-z]{25}$/
/** Not the short ID of a task. */
const HOST_LABEL = /^(?![0-9a-f]{12}$)[\w-]+$/
const SERVICE_PORT = /^_([1-9]\d{0,4})\._(?:tcp|udp)\.(.+)$/

export function answerName(asker: Asker, question: Question, random: Random32,
  note?: Note): Verdict {
  const { name, type } = question
  const special = loopback(name, type, note) ?? reverse(asker, name, type, note)
  if (special !== null) return special
  if (type === TYPE_SRV) {
    const ports = servicePorts(asker, name, random, note)
    if (ports !== null) return ports
  }
  let isOurs = false
  const places = placesOf(asker.networks, followLinks(name, asker.endpoints))
    .map(([network, part]) => ({ network, part, found: lookUp(network, part, asker.service) }))
  const isOfService = places.some(({ found }) => found?.isOfService)
  for (const { found, network, part } of places) {
    if (found === null) {
      note?.(`network ${network.name}: no match for "${part}"`)
      continue
    }
    if (isOfService && !found.isOfService) {
      note?.(`network ${network.name}: skipping ${found.because}, because a service or one of its tasks has that name`)
      continue
    }
    note?.(`network ${network.name}: "${part}" matches ${found.because}`)
    isOurs = true
    if (found.addresses.length > 0) return addresses(network, found, type, random, note)
  }
  if (isOurs) return nobody('the name exists but has no address', note, true)
  for (const { network: { id, index, name: network }, part } of places) {
    const owner = index.reserved.ownerOf(id, part)
    if (owner !== null) return nobody(`in network ${network}, "${part}" belongs to ${owner}, which is not running`, note, true)
  }
  return unknown(asker, question, note)
}

/** The first service that has this name on one of the asker's networks. */
export function serviceNamed({ endpoints, networks }: Asker, name: string): DirectoryService | undefined {
  return placesOf(networks, followLinks(name, endpoints)).flatMap(([network, part]) => servicesCalled(network, part))[0]
}

/** Where to look: the whole name in each network, then NAME.NET for each dot that it has. */
function placesOf(networks: readonly NetworkNames[], name: string): [NetworkNames, string][] {
  return [
    ...networks.map((network): [NetworkNames, string] => [network, name]),
    ...networks.filter(({ label }) => name.endsWith(`.${label}`))
      .map((network): [NetworkNames, string] =>
        [network, name.slice(0, -(network.label.length + 1))]),
  ]
}

/** A name that none of the asker's networks has. */
function unknown({ networks, others }: Asker, { name, type }: Question, note?: Note): Verdict {
  if (note !== undefined) {
    const [network, part] = placesOf(others(), name).find(place => lookUp(...place) !== null) ?? []
    if (network !== undefined) note(`"${part}" belongs to network ${network.name}, which the task is not connected to`)
  }
  const bare = name.replace(/^(_[^.]*\.)+/, '')
  const isSingle = name !== '' && !bare.includes('.')
  if (HOST_LABEL.test(name) && (type === TYPE_A || type === TYPE_AAAA)) {
    note?.("not a name of the task's networks")
    return { kind: 'ours', rcode: 'NXDOMAIN', records: [], isKnown: false, isShort: true }
  }
  if (isSingle && !INFRASTRUCTURE_TYPES.includes(type)) {
    return nobody("this single-label query is not forwarded to the host's name servers", note)
  }
  if (TASK_NAME.test(name) || (name.startsWith(TASKS_PREFIX) && name.split('.').length === 2)) {
    return nobody("names in the form of a task name are not forwarded to the host's name servers", note)
  }
  const network = networks.find(({ label }) => name.endsWith(`.${label}`))
  const below = network === undefined ? null : network.label.slice(
    network.label.lastIndexOf('.') + 1)
  note?.("not a name of the task's networks: "
    + `forwarding to the host's name servers${below === null ? '' : ` if the domain "${below}" exists upstream`}`)
  return { kind: 'forward', below }
}

/** A name without an address of the requested family is still answered here, so both families name the same tasks. */
function addresses(network: NetworkNames, found: Found, type: number, random: Random32, note?: Note): Verdict {
  const records = [
    ...shuffled(type === TYPE_A || type === TYPE_ANY ? found.addresses : [], random)
      .map((data): NameRecord => ({ type: 'A', data })),
    ...shuffled(type === TYPE_AAAA || type === TYPE_ANY ? addresses6Of(network, found) : [], random)
      .map((data): NameRecord => ({ type: 'AAAA', data })),
  ]
  if (type === TYPE_AAAA && note !== undefined) noteMissingIpv6(network, found, note)
  note?.(records.length === 0 ? 'the name has A records, but no record of the requested type'
    : records.length === 1 ? `resolved to ${records[0]!.data}`
    : `resolved to ${records.length} addresses, returned in random order`)
  return yes(records)
}

function noteMissingIpv6(network: NetworkNames, { tasks }: Found, note: Note): void {
  if (network.subnets.subnet6 === undefined) return note(`network ${network.name} was created without --ipv6`)
  const without = tasks.filter(task => !hasIpv6(network, task))
  for (const { name } of without.slice(0, TASKS_NAMED_MAX)) {
    note(`task ${name} has no IPv6 address: see \`tapmesh network inspect ${network.name}\` on its node`)
  }
}

function yes(records: readonly NameRecord[]): Verdict & { kind: 'ours' } {
  return { kind: 'ours', rcode: 'NOERROR', records, isKnown: true }
}

function nobody(why: string, note?: Note, isKnown = false): Verdict {
  note?.(`${why}: NXDOMAIN`)
  return { kind: 'ours', rcode: 'NXDOMAIN', records: [], isKnown }
}

/** RFC 6761 section 6.3: the answer is known, and is nobody's business. */
function loopback(name: string, type: number, note?: Note): Verdict | null {
  if (name !== 'localhost' && !name.endsWith('.localhost')) return null
  note?.("localhost resolves to the task's loopback address (RFC 6761)")
  const records: NameRecord[] = type === TYPE_A ? [{ type: 'A', data: '127.0.0.1' }]
    : type === TYPE_AAAA ? [{ type: 'AAAA', data: '::1' }] : []
  return yes(records)
}

/** PTR records for the addresses of the task's own networks, and for those that are local to it. */
function reverse({ networks }: Asker, name: string, type: number,
  note?: Note): Verdict | null {
  const asked = reversedPrefix(name)
  if (asked === null) return null
  const { address } = asked
  const covers = ({ prefixes }: NetworkNames): boolean =>
    prefixes.some(prefix => prefix.length <= asked.length && prefix.contains(address))
  const network = networks.find(covers)
  if (asked.size > 1n) {
    if (network === undefined) return null
    // NXDOMAIN would deny every name below it: RFC 8020.
    note?.(`${asked} is part of a network, and not a whole address`)
    return yes([])
  }
  const text = address.toString()
  const ipv4 = address.family === 4 ? text : network && ipv4Of(network.subnets, address)
  const task = network && taskAt(network, ipv4 ?? '')
  if (network !== undefined && task !== undefined && (address.family === 4 || hasIpv6(network, task))) {
    note?.(`${text} is task ${task.name} in network ${network.name}`)
    return yes(type === TYPE_PTR || type === TYPE_ANY
      ? [{ type: 'PTR', data: `${nameOfTask(network, task)}.${network.name}` }] : [])
  }
  // The link-local address of a task contains its IPv4 address.
  if (address.family === 6 && isLinkLocal(address)) return nobody(`${text} is a link-local address`, note)
  if (network === undefined && !text.startsWith('127.') && text !== '::1') return null
  const why = network === undefined ? 'is a loopback address' : `is not assigned to a task in network ${network.name}`
  return nobody(`${text} ${why}`, note)
}

/** "_80._tcp.web": the tasks of a service, with the port that was asked for. */
function servicePorts({ networks, service: own }: Asker, name: string, random: Random32,
  note?: Note): Verdict | null {
  const [, digits = '', service = ''] = SERVICE_PORT.exec(name) ?? []
  const port = Number(digits)
  if (service === '' || port > 65_535) return null
  for (const [network, part] of placesOf(networks, service)) {
    const tasks = tasksBehind(network, part, own)
    if (tasks.length === 0) continue
    note?.(`network ${network.name}: port ${port} of each task of service ${part}`)
    const targets = shuffled(tasks, random).map(task => ({ task, target: `${task.name}.${network.name}` }))
    const additionals = targets.flatMap(({ target, task }): Additional[] => {
      const address6 = address6Of(network, task)
      return [{ name: target, type: 'A', data: task.address },
        ...address6 === null ? [] : [{ name: target, type: 'AAAA', data: address6 } as const]]
    })
    return { ...yes(targets.map(({ target }) => ({ type: 'SRV', data: { port, target } }))), additionals }
  }
  return null
}

function shuffled<T>(things: readonly T[], random: Random32): T[] {
  const order = [...things]
  for (let last = order.length - 1; last > 0; last--) {
    const other = pick(random, last + 1)
    const kept = order[last]!
    order[last] = order[other]!
    order[other] = kept
  }
  return order
}
