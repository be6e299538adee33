// hot: a frame too large for the tunnel is answered with ICMP ("packet too big"), so that its
// sender learns the MTU
import { VNET_HEADER_OCTETS } from '../kernel/io/ring.ts'
import {
  ETHERTYPE_IPV4, ETHERTYPE_IPV6, ETHER_HEADER_OCTETS, isGroupMac, writeEtherHeader,
} from '../wire/ether.ts'
import {
  unreachableOctets, icmpIsError, icmpType, icmpv6IsError, packetTooBigOctets,
  writeFragmentationNeeded, writePacketTooBig,
} from '../wire/icmp.ts'
import {
  IPV4_HEADER_OCTETS, ipv4Destination, ipv4FragmentOffset, ipv4Source, ipv4TotalOctets,
  PROTOCOL_ICMP, writeIpv4Header,
} from '../wire/ipv4.ts'
import {
  IPV6_DESTINATION, IPV6_HEADER_OCTETS, IPV6_MTU_MIN_OCTETS, IPV6_SOURCE, ipv6Upper, isIpv6Multicast,
  isIpv6Unspecified, PROTOCOL_ICMPV6, writeIpv6Header,
} from '../wire/ipv6.ts'
import {
  COUNT_TOO_LARGE_LIMITED, COUNT_TOO_LARGE_SENT, DROP_IPV6_MTU, DROP_MALFORMED, DROP_TOO_LARGE,
} from './counters.ts'
import { NETWORK_MTU } from './fib/image.ts'
import { networkWord } from './fib/tables.ts'
import { type Frame, tagOctets } from './frame.ts'
import { largestSegment } from './offload/gso.ts'
import { drop, type Plane, sendTo } from './plane.ts'
import { takeIcmpError } from './shares/icmp-limit.ts'

const TTL = 64
/** 127.0.0.0/8, and from 224.0.0.0 on groups, reserved addresses and the broadcast: RFC 6890. */
const LOOPBACK_NETWORK = 127
const FIRST_GROUP_NETWORK = 224

/**
 * Drop plane.frame when it is too large for the network, and tell its sender. Answers whether it may
 * go on.
 */
export function enforceMtu(plane: Plane, slot: number, network: number): boolean {
  const largestOctets = largestSegment(plane.ring.view, plane.frame)
  const mtu = networkWord(plane.tables, network, NETWORK_MTU)
  if (largestOctets >= 0 && largestOctets <= mtu + ETHER_HEADER_OCTETS) return true
  if (largestOctets < 0) drop(plane, DROP_MALFORMED)
  else if (isWithinIpv6Minimum(plane.frame, largestOctets)) drop(plane, DROP_IPV6_MTU)
  else {
    answerTooLarge(plane, slot, mtu)
    drop(plane, DROP_TOO_LARGE)
  }
  return false
}

/** No ICMP error makes a sender go below 1,280 bytes (RFC 8201 section 4). TCP still works, by MSS clamping. */
function isWithinIpv6Minimum(frame: Frame, largestOctets: number): boolean {
  return frame.etherType === ETHERTYPE_IPV6 && largestOctets - (frame.l3At - frame.at) <= IPV6_MTU_MIN_OCTETS
}

/**
 * Answer plane.frame in the name of its destination: "fragmentation needed" (RFC 1191 section 4) or
 * "packet too big" (RFC 4443 section 3.2), at most ICMP_PER_SECOND. What must not be answered with
 * an ICMP error is not: groups, later fragments, other errors, and sources that are not one host
 * (RFC 1122 section 3.2.2, RFC 4443 section 2.4 (e)).
 */
function answerTooLarge(plane: Plane, slot: number, mtu: number): void {
  const { frame } = plane
  if (frame.ipHeaderOctets === 0 || isGroupMac(plane.ring.view, frame.at)) return
  const isV4 = frame.etherType === ETHERTYPE_IPV4
  if (isV4 ? !mayAnswerIpv4(plane.ring.view, frame) : !mayAnswerIpv6(plane.ring.view, frame)) return
  if (!takeIcmpError(plane, slot)) {
    plane.counters[COUNT_TOO_LARGE_LIMITED]! += 1
    return
  }
  plane.counters[COUNT_TOO_LARGE_SENT]! += 1
  const at = plane.scratch + VNET_HEADER_OCTETS
  plane.ring.octets.fill(0, plane.scratch, at)
  // Tags of the offending frame are copied, so that the answer comes back in the same VLAN.
  const tags = tagOctets(frame)
  writeEtherHeader(plane.ring.view, at, frame.sourceHigh, frame.sourceLow, frame.destinationHigh,
    frame.destinationLow, frame.etherType)
  for (let i = 0; i < tags + 2; i++) {
    plane.ring.octets[at + 12 + i] = plane.ring.octets[frame.at + 12 + i]!
  }
  const l3At = at + ETHER_HEADER_OCTETS + tags
  const octets = isV4 ? writeIpv4Answer(plane.ring.view, frame, l3At, mtu - tags)
    : writeIpv6Answer(plane.ring.view, frame, l3At, Math.max(mtu - tags, IPV6_MTU_MIN_OCTETS))
  sendTo(plane, slot, at, l3At - at + octets)
}

function mayAnswerIpv4(view: DataView, frame: Frame): boolean {
  if (ipv4FragmentOffset(view, frame.l3At) !== 0) return false
  const network = ipv4Source(view, frame.l3At) >>> 24
  if (network === 0 || network === LOOPBACK_NETWORK || network >= FIRST_GROUP_NETWORK) return false
  return frame.protocol !== PROTOCOL_ICMP || frame.l4Octets < 8
    || !icmpIsError(icmpType(view, frame.l4At))
}

function mayAnswerIpv6(view: DataView, frame: Frame): boolean {
  if (frame.etherType !== ETHERTYPE_IPV6) return false
  const at = frame.l3At
  if (isIpv6Multicast(view, at + IPV6_SOURCE) || isIpv6Unspecified(view, at + IPV6_SOURCE)) return false
  const upper = ipv6Upper(view, at, frame.l4Octets)
  const upperAt = at + (upper >> 8)
  return upper < 0 || (upper & 0xff) !== PROTOCOL_ICMPV6 || upperAt >= frame.l4At + frame.l4Octets
    || !icmpv6IsError(icmpType(view, upperAt))
}

function writeIpv4Answer(view: DataView, frame: Frame, at: number, mtu: number): number {
  const original = ipv4TotalOctets(view, frame.l3At)
  const octets = IPV4_HEADER_OCTETS + unreachableOctets(original)
  writeIpv4Header(view, at, octets, PROTOCOL_ICMP, TTL, 0, ipv4Destination(view, frame.l3At),
    ipv4Source(view, frame.l3At), 0, true)
  writeFragmentationNeeded(view, at + IPV4_HEADER_OCTETS, mtu, frame.l3At, original)
  return octets
}

function writeIpv6Answer(view: DataView, frame: Frame, at: number, mtu: number): number {
  const original = IPV6_HEADER_OCTETS + frame.l4Octets
  const octets = packetTooBigOctets(original)
  writeIpv6Header(view, at, octets, PROTOCOL_ICMPV6, TTL, 0, 0, frame.l3At + IPV6_DESTINATION,
    frame.l3At + IPV6_SOURCE)
  writePacketTooBig(view, at + IPV6_HEADER_OCTETS, mtu, frame.l3At, original, at + IPV6_SOURCE)
  return IPV6_HEADER_OCTETS + octets
}
