// hot: what the balancer reads and changes in a well-formed IPv4 or IPv6 packet
import { ICMP_HEADER_OCTETS } from '../../wire/icmp.ts'
import { ipv4Destination, ipv4Source, PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE } from '../../wire/ipv6.ts'
import {
  quotedIsWhole, quotedPortsAt, quotedProtocol, quotedUpper6, rewriteOnlyQuotedPorts, rewritePorts,
} from '../../wire/rewrite.ts'
import { virtioChecksumStart, virtioNeedsChecksum } from '../../wire/virtio.ts'
import { foldIpv6 } from '../conntrack/addresses.ts'
import { findFragment, noteFragment } from '../conntrack/fragments.ts'
import { KIND_IPV6 } from '../conntrack/memory.ts'
import { findForward, findForward6, findReply6 } from '../conntrack/table.ts'
import { NETWORK_INGRESS, NETWORK_VNI } from '../fib/image.ts'
import { ipv4OfIpv6, NOT_DERIVED } from '../fib/ipv6.ts'
import { networkWord } from '../fib/tables.ts'
import { bytesFrom, fragmentId, type Frame, isIpv6 } from '../frame.ts'
import type { Plane } from '../plane.ts'
import { icmpProtocol, isIcmpError } from './vip-replies.ts'

/** The FLOW_KIND of plane.frame, if its flow is not translated. */
export function kindOf(plane: Plane, network: number, protocol: number): number {
  return protocol << 24 | networkWord(plane.tables, network, NETWORK_VNI) | (isIpv6(plane.frame) ? KIND_IPV6 : 0)
}

/** That network has no direct conversations. */
export function isIngress(plane: Plane, network: number): boolean {
  return networkWord(plane.tables, network, NETWORK_INGRESS) === 1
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

/** The flow of plane.frame, a client's packet with ports; or NO_FLOW. */
export function findByRequest(plane: Plane, kind: number): number {
  const { flows, frame } = plane
  const { view } = plane.ring
  const { l3At } = frame
  const ports = view.getInt32(frame.transportAt)
  return isIpv6(frame) ? findForward6(flows, kind, view, l3At + IPV6_SOURCE, l3At + IPV6_DESTINATION, ports)
    : findForward(flows, kind, ipv4Source(view, l3At), ipv4Destination(view, l3At), ports)
}

/** The flow that already has the reply that plane.frame would get; or NO_FLOW. @param skip as for findReply() */
export function findByReply(plane: Plane, kind: number, backend: number, source: number, ports: number,
  skip: number): number {
  return findReply6(plane.flows, kind, backend, source, plane.ring.view, plane.frame.l3At + IPV6_SOURCE, ports, skip)
}

/** Changes the ports of plane.frame. */
export function setPorts(plane: Plane, ports: number, isPartial: boolean): void {
  const { frame } = plane
  rewritePorts(plane.ring.view, frame.transportAt, bytesFrom(frame, frame.transportAt), frame.portedProtocol, 0, ports,
    isPartial)
}

/** If plane.frame is an ICMP error about TCP or UDP: the offset of the ports in the quote << 8 | the protocol. Else -1. */
export function quotedTransport(plane: Plane): number {
  const { frame } = plane
  const { view } = plane.ring
  if (frame.upperProtocol !== icmpProtocol(frame) || frame.isFragment) return -1
  const at = frame.transportAt
  const bytes = bytesFrom(frame, at)
  if (bytes < ICMP_HEADER_OCTETS || !isIcmpError(view, frame, at)) return -1
  if (isIpv6(frame)) return quotedUpper6(view, at, bytes)
  return quotedIsWhole(view, at, bytes) ? quotedPortsAt(view, at) - at - ICMP_HEADER_OCTETS << 8 | quotedProtocol(view, at) : -1
}

/** @param quoted the result of quotedTransport() */
export function quotedPorts(plane: Plane, quoted: number): number {
  return plane.ring.view.getInt32(plane.frame.transportAt + ICMP_HEADER_OCTETS + (quoted >> 8))
}

/** @param quoted the result of quotedTransport() */
export function setQuotedPorts(plane: Plane, quoted: number, ports: number): void {
  const at = plane.frame.transportAt
  rewriteOnlyQuotedPorts(plane.ring.view, at, bytesFrom(plane.frame, at), at + ICMP_HEADER_OCTETS + (quoted >> 8),
    quoted & 0xff, ports)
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

/** Whether the virtio header indicates that the checksum of the transport header is partial. */
export function hasPartialChecksum(view: DataView, frame: Frame): boolean {
  return virtioNeedsChecksum(view, frame.vnetAt)
    && virtioChecksumStart(view, frame.vnetAt) === frame.transportAt - frame.at
}
