// The routes that plans depend on. Of a router's many routes, a few of each kind on each interface show as much as all.
import { type Family, Prefix } from '../../../base/ip.ts'
import { defaultRouteDevice } from '../../../kernel/netlink/device.ts'
import type { Route } from '../../../kernel/netlink/route.ts'
import { POSITION_BITS, type RouteMessage, type RouteScan, RTPROT_STATIC,
  WIDE_PREFIX_MAX } from '../../../kernel/netlink/route-scan.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { isRoutedTable } from './names.ts'
import { RouteCache } from './route-cache.ts'

export const PRIVATE_RANGES = {
  4: ['10.0.0.0/8', '100.64.0.0/10', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16'],
  6: ['fc00::/7'],
} as const
export const NON_PUBLIC_RANGES = {
  4: [...PRIVATE_RANGES[4], '127.0.0.0/8', '224.0.0.0/4'],
  6: [...PRIVATE_RANGES[6], 'fe80::/10', 'ff00::/8'],
} as const

const ROUTES_PER_KIND = 32

export type Span = Pick<RouteMessage, 'first' | 'last'>

/** The range of a subnet, in the unit of RouteMessage. */
export function spanOf(cidr: string): Span {
  const { first, last } = Prefix.tryParse(cidr)!
  const shift = BigInt((first.family === 4 ? 32 : 128) - POSITION_BITS[first.family])
  return { first: Number(first.value >> shift), last: Number(last.value >> shift) }
}

/** All default routes, and the first routes of each kind on each interface. */
export async function sampleRoutes(scan: RouteScan, family: Family): Promise<Route[]> {
  const nonPublic = NON_PUBLIC_RANGES[family].map(spanOf)
  const counts = new Map<number, number>()
  const routes: Route[] = []
  await scan(family, route => {
    if (isRoutedTable(route.table)) return
    const isPublic = !nonPublic.some(({ first, last }) => first <= route.first && route.last <= last)
    const mayBeOwn = !route.hasGateway && route.protocol <= RTPROT_STATIC
    const kind = route.device * 8 + (route.isLocal ? 4 : 0) + (mayBeOwn ? 2 : 0) + (isPublic ? 1 : 0)
    const count = counts.get(kind) ?? 0
    if (count >= ROUTES_PER_KIND && route.length > WIDE_PREFIX_MAX) return
    counts.set(kind, count + 1)
    routes.push(route.parse())
  })
  return routes
}

const defaultRoutes = { 4: new RouteCache<string | null>(), 6: new RouteCache<string | null>() }

/** The interface of the default route in the host's main table. */
export function uplinkName(host: Rtnetlink, family: Family): Promise<string | null> {
  return defaultRoutes[family].read(null, scan => defaultRouteDevice(host, family, scan))
}
