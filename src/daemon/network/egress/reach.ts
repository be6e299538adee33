// Which destinations a dual-stack task routes to its host. With a default route for a family that the host cannot
// route, programs would try that family and wait for an ICMP error; without one they fail at once and use the other.
import { type Family, Prefix } from '../../../base/ip.ts'
import type { HostFacts } from '../host/facts.ts'
import { isOwnDevice } from '../host/names.ts'
import { NON_PUBLIC_RANGES } from '../host/routes.ts'

/** Whether the host has a route, in any table, to addresses outside the private ranges. */
export function hasPublicRoute(host: HostFacts, family: Family): boolean {
  const local = NON_PUBLIC_RANGES[family].map(range => Prefix.tryParse(range)!)
  return host.routes[family].some(({ destination, deviceName: device, isLocal }) => {
    // IPv6 routes of type unreachable name lo.
    const isOutward = device !== null && device !== 'lo' && !isOwnDevice(device) && isLocal !== true
    const prefix = isOutward ? Prefix.tryParse(destination) : null
    return prefix !== null && !local.some(range => range.length <= prefix.length && range.contains(prefix.first))
  })
}
