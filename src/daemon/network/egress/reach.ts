// Which destinations a dual-stack task routes to its host. With a default route for a family that the host cannot
// route, programs would try that family and wait for an ICMP error; without one they fail at once and use the other.
import { type Family, Prefix } from '../../../base/ip.ts'
import type { HostFacts } from '../host/facts.ts'
import { isOwnDevice } from '../host/names.ts'

export const PRIVATE_RANGES = {
  4: ['10.0.0.0/8', '100.64.0.0/10', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16'],
  6: ['fc00::/7'],
} as const
const UNROUTABLE = { 4: ['127.0.0.0/8', '224.0.0.0/4'], 6: ['fe80::/10', 'ff00::/8'] } as const

/** Whether the host has a route, in any table, to addresses outside the private ranges. */
export function hasPublicRoute(host: HostFacts, family: Family): boolean {
  const local = [...PRIVATE_RANGES[family], ...UNROUTABLE[family]].map(range => Prefix.tryParse(range)!)
  return host.routes[family].some(({ destination, deviceName: device }) => {
    // IPv6 routes of type unreachable name lo.
    const prefix = device === null || device === 'lo' || isOwnDevice(device) ? null : Prefix.tryParse(destination)
    return prefix !== null && !local.some(range => range.length <= prefix.length && range.contains(prefix.first))
  })
}
