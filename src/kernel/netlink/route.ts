// IPv4 and IPv6 routes of a network namespace.
import netlink from 'netlink'
import type { Family } from '../../base/ip.ts'
import { AF_INET, AF_INET6, EACCES, EHOSTUNREACH, EINVAL, ENETUNREACH, ESRCH } from '../constants.ts'
import { ignoring } from '../node-error.ts'
import { familyOf, ipOfOctets, octetsOfIp, parseIpPrefix } from '../ip-octets.ts'
import { type Attribute, type Attributes, formatBody, parseAttributes, u32, u32Of } from './message.ts'
import type { Rtnetlink } from './rtnetlink.ts'

export type Route = Readonly<{
  /** "10.0.2.0/24"; the default route is "0.0.0.0/0" or "::/0" */
  destination: string
  /** The next router, which may be an IPv6 address; null when the destination is on the link. */
  gateway: string | null
  /** Index of the link; null for a route that goes nowhere (blackhole, unreachable). */
  device: number | null
  table: number
  /** The address that packets of this host take there by preference. */
  source: string | null
  /** The lowest of several routes to one destination counts. */
  metric: number
  /** Only if the route has its own. */
  mtu?: number
  /** Of type local: its packets are delivered to this host. */
  isLocal?: true
}>

export type RouteSpec = Readonly<{
  destination: string
  /** null: the destination is unreachable. */
  device: number | null
  gateway?: string | null | undefined
  table?: number | undefined
  source?: string | null | undefined
  metric?: number | undefined
  mtu?: number | undefined
  isLocal?: true | undefined
}>

type RouteHeader = Parameters<typeof netlink.rt.formatRoute>[0]

// linux/rtnetlink.h
const RTA_DST = 1
const RTA_OIF = 4
const RTA_GATEWAY = 5
const RTA_PRIORITY = 6
const RTA_PREFSRC = 7
const RTA_METRICS = 8
const RTA_MULTIPATH = 9
const RTA_TABLE = 15
const RTA_VIA = 18
const RTAX_MTU = 2
export const MAIN_TABLE = 254
export const LOCAL_TABLE = 255
// struct rtnexthop { u16 len; u8 flags; u8 hops; int ifindex; } and its attributes.
const NEXTHOP_INDEX_AT = 4
const NEXTHOP_OCTETS = 8
// struct rtvia { u16 family; u8 address[]; }
const VIA_ADDRESS_AT = 2

const { NEWROUTE, DELROUTE, GETROUTE } = netlink.rt.MessageType
const { CREATE, REPLACE } = netlink.FlagsNew
const HEADER_OCTETS = netlink.rt.__LENGTH_Route
/** IP6_RT_PRIO_USER: the kernel gives it to an IPv6 route with metric 0. */
const IPV6_DEFAULT_METRIC = 1024

/** What makes two routes the same. */
const ROUTE_KEYS = ['destination', 'gateway', 'device', 'table', 'source', 'metric', 'mtu', 'isLocal'] as const

/**
 * The routes of all tables; of `local`, which repeats the addresses, only those from putRoute(). Of a route with several
 * next hops, the first. A kernel without IPv6 has no IPv6 routes. The host may have too many for this: see route-scan.ts.
 */
export async function routes(rt: Rtnetlink, version: Family = 4): Promise<Route[]> {
  const family = version === 4 ? AF_INET : AF_INET6
  const messages = await rt.dump(GETROUTE, formatBody(netlink.rt.formatRoute({ family }), []))
  return messages.map(message => parseRoute(message, family)).filter(route => route !== null)
}

/**
 * Route `destination` over a link. One that is so already is not touched; another one with the same
 * destination, table and metric is replaced.
 * @throws KernelError ENETUNREACH (the gateway is not on the link), ENETDOWN (the link is down)
 */
export async function setRoute(rt: Rtnetlink, spec: RouteSpec): Promise<void> {
  const wanted = routeOf(spec)
  const same = (route: Route): boolean => ROUTE_KEYS.every(key => route[key] === wanted[key])
  if (!(await routes(rt, spec.destination.includes(':') ? 6 : 4)).some(same)) await putRoute(rt, spec)
}

/**
 * As setRoute, but without a look at what is there: for tables of many routes.
 * @throws KernelError as setRoute
 */
export async function putRoute(rt: Rtnetlink, spec: RouteSpec): Promise<void> {
  const wanted = routeOf(spec)
  const scope = wanted.isLocal === true ? 'HOST' : wanted.gateway === null ? 'LINK' : 'UNIVERSE'
  const body = formatRoute(wanted, { protocol: 'STATIC', scope })
  await rt.change(NEWROUTE, CREATE | REPLACE, body, spec)
}

/** Index of the link by which packets to `address` leave, null when they cannot. */
export async function deviceTowards(rt: Rtnetlink, address: string): Promise<number | null> {
  const octets = octetsOfIp(address)
  const header = netlink.rt.formatRoute({ family: familyOf(octets), dstLen: octets.length * 8 })
  const body = formatBody(header, [[RTA_DST, octets]])
  // The last two come from routes of the types "prohibit" and "blackhole".
  const message = await rt.get(GETROUTE, body, { address }).catch(ignoring(ENETUNREACH, EHOSTUNREACH, EACCES, EINVAL))
  return message === null ? null : u32Of(parseAttributes(message.subarray(HEADER_OCTETS)), RTA_OIF) || null
}

/** A route that is not there is no error. */
export async function deleteRoute(rt: Rtnetlink, spec: RouteSpec): Promise<void> {
  // To a deletion NOWHERE means any scope, and no protocol means any: fib_table_delete() of the
  // kernel.
  const body = formatRoute(routeOf(spec), { scope: 'NOWHERE' })
  await rt.change(DELROUTE, 0, body, spec).catch(ignoring(ESRCH))
}

function routeOf(spec: RouteSpec): Route {
  const { octets, prefix } = parseIpPrefix(spec.destination)
  const subnet = Buffer.from(octets.map((byte, at) => byte & 0xff00 >> Math.min(8, Math.max(0, prefix - at * 8))))
  return {
    destination: `${ipOfOctets(subnet)}/${prefix}`,
    gateway: spec.gateway ?? null,
    device: spec.device,
    table: spec.table ?? MAIN_TABLE,
    source: spec.source ?? null,
    metric: spec.metric || (familyOf(octets) === AF_INET6 ? IPV6_DEFAULT_METRIC : 0),
    ...spec.mtu !== undefined && { mtu: spec.mtu },
    ...spec.isLocal === true && { isLocal: true },
  }
}

function formatRoute(route: Route, kind: Pick<RouteHeader, 'protocol' | 'scope'>): Buffer {
  const { octets, prefix } = parseIpPrefix(route.destination)
  const fixed: RouteHeader = { family: familyOf(octets), dstLen: prefix, ...kind,
    type: route.device === null ? 'UNREACHABLE' : route.isLocal === true ? 'LOCAL' : 'UNICAST' }
  const header = netlink.rt.formatRoute(fixed)
  const attributes: Attribute[] = [[RTA_TABLE, u32(route.table)]]
  if (prefix > 0) attributes.push([RTA_DST, octets])
  if (route.gateway !== null) attributes.push([RTA_GATEWAY, octetsOfIp(route.gateway)])
  if (route.device !== null) attributes.push([RTA_OIF, u32(route.device)])
  if (route.source !== null) attributes.push([RTA_PREFSRC, octetsOfIp(route.source)])
  if (route.metric > 0) attributes.push([RTA_PRIORITY, u32(route.metric)])
  if (route.mtu !== undefined) attributes.push([RTA_METRICS, formatBody(new Uint8Array(), [[RTAX_MTU, u32(route.mtu)]])])
  return formatBody(header, attributes)
}

/** @param message without its struct nlmsghdr */
export function parseRoute(message: Buffer, family: number): Route | null {
  const header = netlink.rt.parseRoute(message.subarray(0, HEADER_OCTETS))
  const attributes = parseAttributes(message.subarray(HEADER_OCTETS))
  const table = u32Of(attributes, RTA_TABLE) || (header.table ?? 0)
  // Cloned: not a route but what the kernel learned of one destination, a path MTU for example.
  const listed = header.flags?.cloned !== true && (table !== LOCAL_TABLE || header.protocol === 'STATIC')
  if (!listed || header.family !== family) return null
  const hop = firstHop(attributes)
  const mtu = u32Of(parseAttributes(attributes.get(RTA_METRICS) ?? Buffer.alloc(0)), RTAX_MTU)
  return Object.freeze({
    destination: `${ipOf(attributes, RTA_DST) ?? (family === AF_INET ? '0.0.0.0' : '::')}/${header.dstLen ?? 0}`,
    gateway: ipOf(hop, RTA_GATEWAY) ?? viaOf(hop),
    device: u32Of(hop, RTA_OIF) || null,
    table,
    source: ipOf(attributes, RTA_PREFSRC),
    metric: u32Of(attributes, RTA_PRIORITY),
    ...mtu > 0 && { mtu },
    ...header.type === 'LOCAL' && { isLocal: true },
  })
}

/** The attributes that say where to: the route's own, or the first of RTA_MULTIPATH. */
function firstHop(attributes: Attributes): Attributes {
  const hops = attributes.get(RTA_MULTIPATH)
  if (hops === undefined) return attributes
  const { len = 0 } = netlink.rt.parseRouteNextHop(hops.subarray(0, NEXTHOP_OCTETS))
  const hop = new Map(parseAttributes(hops.subarray(NEXTHOP_OCTETS, len)))
  return hop.set(RTA_OIF, hops.subarray(NEXTHOP_INDEX_AT, NEXTHOP_OCTETS))
}

function ipOf(attributes: Attributes, type: number): string | null {
  const octets = attributes.get(type)
  return octets === undefined ? null : ipOfOctets(octets)
}

function viaOf(attributes: Attributes): string | null {
  const via = attributes.get(RTA_VIA)
  return via === undefined ? null : ipOfOctets(via.subarray(VIA_ADDRESS_AT))
}
