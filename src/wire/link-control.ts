// hot: recognizes the control messages that no router forwards: NDP, MLD and IGMP
import { ICMPV6_REDIRECT, ICMPV6_ROUTER_SOLICITATION, icmpType } from './icmp.ts'
import { ipv4Destination, ipv4Protocol, ipv4Ttl } from './ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE, ipv6HopLimit, isIpv6Multicast } from './ipv6.ts'

const PROTOCOL_IGMP = 2
const MLD_QUERY = 130
const MLD_DONE = 132
const MLD2_REPORT = 143
const NDP_HOP_LIMIT = 255

/** Whether the IPv4 packet at `at` is IGMP for a group, with a TTL of 1: RFC 3376 section 4. */
export function isLinkIgmp(view: DataView, at: number): boolean {
  return ipv4Protocol(view, at) === PROTOCOL_IGMP && ipv4Destination(view, at) >>> 28 === 0xe && ipv4Ttl(view, at) === 1
}

/**
 * Whether the ICMPv6 message at `at` is MLD (RFC 3810 section 5) or NDP (RFC 4861 section 7.1) within one link. The
 * type alone does not show that: routers forward it like any other.
 */
export function isLinkIcmpv6(view: DataView, ipv6At: number, at: number): boolean {
  const type = icmpType(view, at)
  if (type >= ICMPV6_ROUTER_SOLICITATION && type <= ICMPV6_REDIRECT) {
    return ipv6HopLimit(view, ipv6At) === NDP_HOP_LIMIT
      && isOnLink(view, ipv6At + IPV6_SOURCE, ipv6At + IPV6_DESTINATION)
  }
  const isMld = (type >= MLD_QUERY && type <= MLD_DONE) || type === MLD2_REPORT
  return isMld && ipv6HopLimit(view, ipv6At) === 1 && isIpv6Multicast(view, ipv6At + IPV6_DESTINATION)
}

/** Either address has link scope, or both are in one /64. */
function isOnLink(view: DataView, source: number, destination: number): boolean {
  const scope = view.getUint16(destination)
  return scope === 0xff02 || scope === 0xfe80 || view.getUint16(source) === 0xfe80
    || (view.getInt32(source) === view.getInt32(destination)
      && view.getInt32(source + 4) === view.getInt32(destination + 4))
}
