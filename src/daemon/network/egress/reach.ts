// Which destinations a dual-stack task routes to its host. With a default route for a family that the host cannot
// route, programs would try that family and wait for an ICMP error; without one they fail at once and use the other.
import { type Family, Prefix } from '../../../base/ip.ts'
import { routes } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'

export const DEFAULT_ROUTES = { 4: '0.0.0.0/0', 6: '::/0' } as const
export const PRIVATE_RANGES = {
  4: ['10.0.0.0/8', '100.64.0.0/10', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16'],
  6: ['fc00::/7'],
} as const
const UNROUTABLE = { 4: ['127.0.0.0/8', '224.0.0.0/4'], 6: ['fe80::/10', 'ff00::/8'] } as const
/** IPv6 routes of type unreachable name this interface. */
const LOOPBACK_INDEX = 1

/** Whether the host has a route, in any table, to addresses outside the private ranges. */
export async function hasPublicRoute(host: Rtnetlink, family: Family): Promise<boolean> {
  const local = [...PRIVATE_RANGES[family], ...UNROUTABLE[family]].map(range => Prefix.tryParse(range)!)
  return (await routes(host, family)).some(({ destination, device }) => {
    const prefix = device === null || device === LOOPBACK_INDEX ? null : Prefix.tryParse(destination)
    return prefix !== null && !local.some(range => range.length <= prefix.length && range.contains(prefix.first))
  })
}
