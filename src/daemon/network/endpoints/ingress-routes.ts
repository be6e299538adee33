// How a task of a published port answers: what it sends from its address in the ingress network
// leaves there, whoever the client is and whatever other ways out the task has.
import { type Family, familyOf, IpAddress } from '../../../base/ip.ts'
import { INGRESS_SUBNET6, ipv4Of, ipv6CidrOf, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { DEFAULT_ROUTES } from './destinations.ts'
import { addresses, deleteAddress, setAddress } from '../../../kernel/netlink/address.ts'
import { linkByName } from '../../../kernel/netlink/link.ts'
import { MAIN_TABLE, setRoute } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import {
  addRule, deleteRule, isSameRule, type Rule, rules, type RuleSpec,
} from '../../../kernel/netlink/rule.ts'
import { PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { EndpointRecord, NetworkRecord, TaskRecord } from '../../store/state.ts'

/** In a task's namespace. Its number is the VNI of the ingress network. */
export const INGRESS_TABLE = 4096
export const SOURCE_PRIORITY = 99
/** The kernel stores a path MTU with the route for the reply's source. A socket without an address must use that route too. */
const DATAGRAMS_TO_NODES: RuleSpec = { priority: 97, table: INGRESS_TABLE, protocol: PROTOCOL_UDP, suppressedPrefix: 0 }
/** The device group of the task's egress interface: see attachment/first-datagrams.ts. */
export const EGRESS_GROUP = 4096
/** Releases up to 0.3.0 use this one. */
const OLD_KNOWN_ROUTES: RuleSpec = { priority: 100, table: MAIN_TABLE, suppressedPrefix: 0 }
/**
 * The routes of the main table apply, except those that lead outside. The prefix length alone does not show that: egress
 * may have routes to private ranges, and in IPv6 a learned path MTU is a host route.
 */
export const KNOWN_ROUTES: RuleSpec = { ...OLD_KNOWN_ROUTES, suppressedGroup: EGRESS_GROUP }
const DATAGRAM_PRIORITY = 101

/** A UDP port on which the task sees its clients' addresses, and the node's port that stands for it. */
export type DatagramPort = Readonly<{ target: number; published: number }>

/** @param device index of the endpoint's device, in the namespace of `rt` */
export async function routeAnswers(rt: Rtnetlink, device: number, { address }: Pick<EndpointRecord, 'address'>,
  { gateway, subnet }: Pick<NetworkRecord, 'gateway' | 'subnet'>): Promise<void> {
  const family = familyOf(address)
  // A new IPv6 address is tentative for a moment, even without DAD, and cannot be the source of a route then.
  const way = { device, table: INGRESS_TABLE, source: family === 4 ? address : null }
  await setRoute(rt, { destination: subnet, ...way })
  await setRoute(rt, { destination: DEFAULT_ROUTES[family], gateway, ...way })
  const wanted = { family, priority: SOURCE_PRIORITY, table: INGRESS_TABLE, source: address }
  await addRule(rt, wanted)
  if (family === 4) await addRule(rt, DATAGRAMS_TO_NODES)
  for (const rule of await rules(rt, family)) {
    if (rule.table !== INGRESS_TABLE || rule.priority !== SOURCE_PRIORITY) continue
    if (!isSameRule(rule, wanted)) await deleteRule(rt, rule)
  }
}

/**
 * The same for IPv6, with the address. A dual-stack task always gets it, because a port can begin to preserve the
 * client's address without a restart.
 * @returns false: the interface is missing or has no IPv6
 */
export async function routeAnswers6(rt: Rtnetlink, endpoint: EndpointRecord, network: NetworkRecord): Promise<boolean> {
  const link = await linkByName(rt, endpoint.interface)
  const present = (await addresses(rt)).filter(one => one.index === link?.index && familyOf(one.address) === 6)
  if (link === null || present.length === 0) return false
  const subnets = { subnet: network.subnet, subnet6: INGRESS_SUBNET6 }
  const address = ipv6Of(subnets, endpoint.address)!
  for (const other of present) {
    const isOld = other.address !== address && ipv4Of(subnets, IpAddress.tryParse(other.address)!) !== null
    if (isOld) await deleteAddress(rt, link.index, `${other.address}/${other.prefix}`)
  }
  await setAddress(rt, link.index, ipv6CidrOf(subnets, endpoint.address)!, { noDad: true })
  await routeAnswers(rt, link.index, { address }, { gateway: ipv6Of(subnets, network.gateway)!, subnet: INGRESS_SUBNET6 })
  return true
}

/**
 * Who listens for datagrams on all addresses answers from none in particular, so the port must tell
 * that it is an answer: to clients whose own address the task sees.
 * @param ports on which the task is asked so
 */
export async function routeDatagrams(rt: Rtnetlink, ports: readonly DatagramPort[], family: Family = 4): Promise<void> {
  const wanted = ports.length === 0 ? [] : [KNOWN_ROUTES, ...ports.map(({ target: sourcePort }): RuleSpec =>
    ({ priority: DATAGRAM_PRIORITY, table: INGRESS_TABLE, protocol: PROTOCOL_UDP, sourcePort }))]
  const seen = (await rules(rt, family)).filter(rule => isSameRule(rule, OLD_KNOWN_ROUTES)
    || isSameRule(rule, KNOWN_ROUTES) || isDatagramRule(rule))
  for (const spec of wanted) {
    if (!seen.some(rule => isSameRule(rule, spec))) await addRule(rt, { ...spec, family })
  }
  for (const rule of seen) {
    if (!wanted.some(spec => isSameRule(rule, spec))) await deleteRule(rt, rule)
  }
}

export function isDatagramRule({ priority, table }: Rule): boolean {
  return table === INGRESS_TABLE && priority === DATAGRAM_PRIORITY
}

/** As routeDatagrams() wants them; null: the service of the task is not known yet. */
export function datagramPorts({ link }: Pick<NodeState, 'link'>, { service }: TaskRecord): DatagramPort[] | null {
  if (service === null) return []
  const ports = link?.records.services.get(service.service)?.spec.ports
  if (ports === undefined) return null
  const preserving = ports.filter(({ mode, protocol, source }) => protocol === 'udp' && (mode === 'host' || source === 'preserve'))
  return [...Map.groupBy(preserving, ({ target }) => target)].map(([target, some]) =>
    ({ target, published: (some.find(({ mode }) => mode === 'host') ?? some[0]!).published }))
}
