// The MTU of the tasks' egress interfaces on this host. Pure.
import { WIDE_PREFIX_MAX } from '../../../kernel/netlink/route-scan.ts'
import { EGRESS_MTU_MAX, MTU_MIN_OCTETS } from '../endpoints/mtu.ts'
import { type HostFacts, isLinkLocal6 } from '../host/facts.ts'
import { isOwnDevice } from '../host/names.ts'
import { WAY_OUT_MTU_OCTETS } from '../networks/gateway-subnet.ts'

/**
 * The smallest MTU of the default routes in all tables, so that it also fits a VPN with its own table, and a backup
 * uplink that has a carrier. Without a default route, all routes count.
 */
export function uplinkMtu(host: HostFacts): number {
  const routes = [...host.routes[4], ...host.routes[6]].filter(({ destination, deviceName, isLocal }) =>
    deviceName !== null && deviceName !== 'lo' && !isOwnDevice(deviceName) && isLocal !== true
    && !isLinkLocal6(destination)
  )
  const defaults = routes.filter(({ destination }) => Number(destination.split('/')[1]) <= WIDE_PREFIX_MAX)
  const usable = defaults.filter(({ device }) => host.links.get(device!)!.running)
  const mtus = (usable.length > 0 ? usable : defaults.length > 0 ? defaults : routes)
    .map(({ device, mtu = EGRESS_MTU_MAX }) => Math.min(mtu, host.links.get(device!)!.mtu))
  return mtus.length === 0 ? WAY_OUT_MTU_OCTETS : Math.max(MTU_MIN_OCTETS, mtus.reduce((a, b) => Math.min(a, b)))
}
