// hot: what the balancer reads from a well-formed IPv4 or IPv6 packet
import { ipv4Destination, ipv4Source, PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE } from '../../wire/ipv6.ts'
import { virtioChecksumStart, virtioNeedsChecksum } from '../../wire/virtio.ts'
import { foldIpv6 } from '../conntrack/addresses.ts'
import { findFragment, noteFragment } from '../conntrack/fragments.ts'
import { KIND_IPV6 } from '../conntrack/memory.ts'
import { NETWORK_VNI } from '../fib/image.ts'
import { ipv4OfIpv6, NOT_DERIVED } from '../fib/ipv6.ts'
import { networkWord } from '../fib/tables.ts'
import { fragmentId, type Frame, isIpv6 } from '../frame.ts'
import type { Plane } from '../plane.ts'

/** The FLOW_KIND of plane.frame, if its flow is not translated. */
export function kindOf(plane: Plane, network: number, protocol: number): number {
  return protocol << 24 | networkWord(plane.tables, network, NETWORK_VNI) | (isIpv6(plane.frame) ? KIND_IPV6 : 0)
}

/** The 32 bits that stand for the IPv6 address at `at` in a flow: see conntrack/addresses.ts. */
export function addressKey(plane: Plane, network: number, at: number): number {
  const derived = ipv4OfIpv6(plane.tables, network, plane.ring.view, at)
  return derived === NOT_DERIVED ? foldIpv6(plane.ring.view, at) : derived
}

/** The IPv4 source of plane.frame, or the addressKey() of its IPv6 source. */
export function sourceKey(plane: Plane, network: number): number {
  const { frame } = plane
  return isIpv6(frame) ? addressKey(plane, network, frame.l3At + IPV6_SOURCE) : ipv4Source(plane.ring.view, frame.l3At)
}

export function destinationKey(plane: Plane, network: number): number {
  const { frame } = plane
  return isIpv6(frame) ? addressKey(plane, network, frame.l3At + IPV6_DESTINATION)
    : ipv4Destination(plane.ring.view, frame.l3At)
}

/** What the fragments of one datagram share besides addresses and identification. In IPv6 the protocol may differ. */
function fragmentKind(plane: Plane, network: number): number {
  const { frame } = plane
  if (isIpv6(frame)) return kindOf(plane, network, 0)
  const protocol = frame.upperProtocol
  return kindOf(plane, network, protocol === PROTOCOL_TCP || protocol === PROTOCOL_UDP ? protocol : 0)
}

/** Remember the flow of plane.frame, a first fragment that has not been rewritten yet. */
export function noteFirstFragment(plane: Plane, network: number, flow: number): void {
  noteFragment(plane.fragments, plane.flows, fragmentKind(plane, network), sourceKey(plane, network),
    destinationKey(plane, network), fragmentId(plane.ring.view, plane.frame), flow, plane.nowSeconds)
}

/** The flow of plane.frame, a later fragment; or NO_FLOW. */
export function flowOfFragment(plane: Plane, network: number): number {
  return findFragment(plane.fragments, plane.flows, fragmentKind(plane, network), sourceKey(plane, network),
    destinationKey(plane, network), fragmentId(plane.ring.view, plane.frame), plane.nowSeconds)
}

/** Whether the virtio header says that the checksum of the transport header is partial. */
export function hasPartialChecksum(view: DataView, frame: Frame): boolean {
  return virtioNeedsChecksum(view, frame.vnetAt)
    && virtioChecksumStart(view, frame.vnetAt) === frame.transportAt - frame.at
}
