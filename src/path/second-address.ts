// hot: whether an endpoint may use an address that the control plane has given to no endpoint or VIP
//
// Nothing here tracks which endpoint has such an address now. Neighbors find that out with ARP and NDP, as on a LAN.
import { NETWORK_GATEWAY } from './fib/image.ts'
import { ipv4OfIpv6, NOT_DERIVED } from './fib/ipv6.ts'
import { findPermit, isUnfiltered, NO_PERMIT, PERMIT_AT_IPV4, PERMIT_AT_IPV6, WHOLE_NETWORK } from './fib/permits.ts'
import { networkWord } from './fib/tables.ts'
import { isListed } from './lb/allowed-clients.ts'
import type { Plane } from './plane.ts'

/** Whether the user has listed the address at `at` for the endpoint with the IPv4 address `own`. */
export function isListedFor(plane: Plane, network: number, own: number, at: number, isIpv6: boolean): boolean {
  const { words } = plane.tables
  const { view } = plane.ring
  const permit = own === WHOLE_NETWORK ? NO_PERMIT : findPermit(plane.tables, network, own)
  if (permit === NO_PERMIT) return false
  if (!isIpv6) return isListed(words, words[permit + PERMIT_AT_IPV4]!, 0, 0, 0, view.getInt32(at))
  return isListed(words, words[permit + PERMIT_AT_IPV6]!, view.getInt32(at), view.getInt32(at + 4),
    view.getInt32(at + 8), view.getInt32(at + 12))
}

/**
 * As isListedFor(), but also true for an unfiltered endpoint. The gateway has an FDB entry only while there are
 * services.
 */
export function mayUse(plane: Plane, network: number, own: number, at: number, isIpv6: boolean): boolean {
  const { tables } = plane
  const { view } = plane.ring
  const address = isIpv6 ? ipv4OfIpv6(tables, network, view, at) : view.getInt32(at)
  if (own === WHOLE_NETWORK) return false
  if (address !== NOT_DERIVED && address === networkWord(tables, network, NETWORK_GATEWAY)) return false
  return isUnfiltered(tables, network, own) || isListedFor(plane, network, own, at, isIpv6)
}
