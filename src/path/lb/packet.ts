// hot: what the balancer reads from a well-formed IPv4 or IPv6 packet
//
// A Frame does not look past IPv6 extension headers. These functions do, and cost a comparison when there are none.
import { ETHERTYPE_IPV6 } from '../../wire/ether.ts'
import {
  ipv4Destination, ipv4FragmentOffset, ipv4Identification, ipv4Protocol, ipv4Source, PROTOCOL_TCP, PROTOCOL_UDP,
} from '../../wire/ipv4.ts'
import {
  IPV6_DESTINATION, IPV6_FRAGMENT, IPV6_ROUTING, IPV6_SOURCE, ipv6ExtensionAt, ipv6Upper,
} from '../../wire/ipv6.ts'
import { TCP_HEADER_OCTETS } from '../../wire/tcp.ts'
import { UDP_HEADER_OCTETS } from '../../wire/udp.ts'
import { virtioChecksumStart, virtioNeedsChecksum } from '../../wire/virtio.ts'
import { foldIpv6 } from '../conntrack/addresses.ts'
import { findFragment, noteFragment } from '../conntrack/fragments.ts'
import { KIND_IPV6 } from '../conntrack/memory.ts'
import { NETWORK_VNI } from '../fib/image.ts'
import { ipv4OfIpv6, NOT_DERIVED } from '../fib/ipv6.ts'
import { networkWord } from '../fib/tables.ts'
import type { Frame } from '../frame.ts'
import type { Plane } from '../plane.ts'

// Offsets in the routing and fragment headers: RFC 8200 sections 4.4 and 4.5.
const SEGMENTS_LEFT = 3
const FRAGMENT_POSITION = 2
const FRAGMENT_ID = 4

export function isIpv6(frame: Frame): boolean {
  return frame.etherType === ETHERTYPE_IPV6
}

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

/** Whether frame.protocol and frame.l4At describe the transport header, or the packet is IPv4. */
function isPlain(frame: Frame): boolean {
  return frame.protocol === PROTOCOL_TCP || frame.protocol === PROTOCOL_UDP || !isIpv6(frame)
}

/**
 * The protocol that the datagram carries, in any of its fragments. -1 if the extension headers are malformed, or if a
 * routing header names another final destination, which the checksum would cover.
 */
export function upperProtocol(view: DataView, frame: Frame): number {
  if (!isIpv6(frame)) return ipv4Protocol(view, frame.l3At)
  if (isPlain(frame)) return frame.protocol
  const upper = ipv6Upper(view, frame.l3At, frame.l4Octets)
  if (upper < 0) return -1
  const at = frame.l3At + (upper >> 8)
  const routing = ipv6ExtensionAt(view, frame.l3At, at, IPV6_ROUTING)
  if (routing >= 0 && view.getUint8(routing + SEGMENTS_LEFT) !== 0) return -1
  return (upper & 0xff) === IPV6_FRAGMENT ? view.getUint8(at) : upper & 0xff
}

/** Where the transport header begins. In a later IPv6 fragment, where the fragment header begins. */
export function transportAt(view: DataView, frame: Frame): number {
  if (isPlain(frame)) return frame.l4At
  const upper = ipv6Upper(view, frame.l3At, frame.l4Octets)
  return upper < 0 ? frame.l4At + frame.l4Octets : frame.l3At + (upper >> 8)
}

/** The bytes from `at` to the end of the packet. */
export function bytesFrom(frame: Frame, at: number): number {
  return frame.l4At + frame.l4Octets - at
}

/** The offset of the IPv6 fragment header, or -1. */
function fragmentAt(view: DataView, frame: Frame): number {
  const upper = isPlain(frame) ? -1 : ipv6Upper(view, frame.l3At, frame.l4Octets)
  if (upper < 0) return -1
  const at = frame.l3At + (upper >> 8)
  return (upper & 0xff) === IPV6_FRAGMENT ? at : ipv6ExtensionAt(view, frame.l3At, at, IPV6_FRAGMENT)
}

export function isFragment(view: DataView, frame: Frame): boolean {
  return isIpv6(frame) ? fragmentAt(view, frame) >= 0 : frame.protocol < 0
}

/** Whether it is a fragment other than the first, and so has no transport header. */
export function isLaterFragment(view: DataView, frame: Frame): boolean {
  if (!isIpv6(frame)) return ipv4FragmentOffset(view, frame.l3At) !== 0
  const at = fragmentAt(view, frame)
  return at >= 0 && (view.getUint16(at + FRAGMENT_POSITION) & 0xfff8) !== 0
}

/** The identification of a fragment. */
export function fragmentId(view: DataView, frame: Frame): number {
  return isIpv6(frame) ? view.getInt32(fragmentAt(view, frame) + FRAGMENT_ID) : ipv4Identification(view, frame.l3At)
}

/** What the fragments of one datagram share besides addresses and identification. In IPv6 the protocol may differ. */
function fragmentKind(plane: Plane, network: number): number {
  const { frame } = plane
  if (isIpv6(frame)) return kindOf(plane, network, 0)
  const protocol = ipv4Protocol(plane.ring.view, frame.l3At)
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

/** Protocol of a packet that shows ports, first fragments too; -1 of any other. */
export function portedProtocol(view: DataView, frame: Frame): number {
  let { protocol, l4Octets: bytes } = frame
  if (protocol !== PROTOCOL_TCP && protocol !== PROTOCOL_UDP) {
    if (isLaterFragment(view, frame)) return -1
    protocol = upperProtocol(view, frame)
    bytes = bytesFrom(frame, transportAt(view, frame))
  }
  if (protocol === PROTOCOL_TCP) return bytes < TCP_HEADER_OCTETS ? -1 : protocol
  return protocol === PROTOCOL_UDP && bytes >= UDP_HEADER_OCTETS ? protocol : -1
}

/** Whether the virtio header says that the checksum of the transport header is partial. */
export function hasPartialChecksum(view: DataView, frame: Frame): boolean {
  return virtioNeedsChecksum(view, frame.vnetAt)
    && virtioChecksumStart(view, frame.vnetAt) === transportAt(view, frame) - frame.at
}
