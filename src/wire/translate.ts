// hot: translation of TCP and UDP packets between IPv6 and IPv4: RFC 7915
//
// The payload never moves. Checksums are updated by difference, so a damaged packet stays damaged. The hop limit and
// the TTL are copied, because the host decrements them when it routes the packet.
import { complementSum, foldSum, sumOctets } from './checksum.ts'
import {
  IPV4_HEADER_OCTETS, IPV4_SOURCE, ipv4Protocol, ipv4Tos, ipv4Ttl, PROTOCOL_TCP, PROTOCOL_UDP,
} from './ipv4.ts'
import {
  IPV6_EXTENSIONS_MAX, IPV6_FRAGMENT, IPV6_HEADER_OCTETS, IPV6_HOP_BY_HOP, IPV6_MTU_MIN_OCTETS, IPV6_PAYLOAD,
  IPV6_SOURCE, ipv6HopLimit, ipv6NextHeader, ipv6TrafficClass, writeIpv6Header,
} from './ipv6.ts'
import { TCP_CHECKSUM_FIELD } from './tcp.ts'
import { UDP_CHECKSUM_FIELD } from './udp.ts'

/** How much longer an IPv6 header is than an IPv4 header. */
export const HEADER_GROWTH_BYTES = IPV6_HEADER_OCTETS - IPV4_HEADER_OCTETS
export const FRAGMENT_HEADER_BYTES = 8
/** The source address, then the destination. */
export const ADDRESSES6_BYTES = 32
export const IPV4_PAYLOAD_BYTES_MAX = 65_535 - IPV4_HEADER_OCTETS

const ROUTING = 43
const DESTINATION_OPTIONS = 60
const SEGMENTS_LEFT = 3
const DONT_FRAGMENT = 0x4000
const MORE_FRAGMENTS = 0x2000
const IPV4_CHECKSUM = 10

/** An IPv6 packet that carries TCP or UDP. One record is reused. */
export type Packet6 = {
  l3At: number
  protocol: number
  /** What follows the extension headers, and its length according to the IPv6 header. */
  l4At: number
  l4Bytes: number
  /** Position in the datagram, in bytes. Both are 0 unless the packet is a fragment. */
  offset: number
  moreFragments: number
  id: number
}

export function makePacket6(): Packet6 {
  return { l3At: 0, protocol: 0, l4At: 0, l4Bytes: 0, offset: 0, moreFragments: 0, id: 0 }
}

export function isFragment6(packet: Packet6): boolean {
  return (packet.offset | packet.moreFragments) !== 0
}

/**
 * Fills `packet`, and returns false if it cannot be translated: another protocol, a routing header with segments left,
 * or an extension header after the fragment header (RFC 7915 sections 5.1 and 5.1.1).
 * @param availableBytes may be less than the packet's length, as in an ICMPv6 error
 */
export function parsePacket6(dv: DataView, l3At: number, availableBytes: number, packet: Packet6): boolean {
  if (availableBytes < IPV6_HEADER_OCTETS || dv.getUint8(l3At) >>> 4 !== 6) return false
  const packetEnd = l3At + IPV6_HEADER_OCTETS + dv.getUint16(l3At + IPV6_PAYLOAD)
  const end = Math.min(packetEnd, l3At + availableBytes)
  let protocol = ipv6NextHeader(dv, l3At)
  let at = l3At + IPV6_HEADER_OCTETS
  for (let n = 0; protocol === DESTINATION_OPTIONS || protocol === ROUTING || (protocol === IPV6_HOP_BY_HOP && n === 0);
    n++) {
    if (n === IPV6_EXTENSIONS_MAX || at + 8 > end) return false
    if (protocol === ROUTING && dv.getUint8(at + SEGMENTS_LEFT) !== 0) return false
    protocol = dv.getUint8(at)
    at += (dv.getUint8(at + 1) + 1) << 3
  }
  let position = 0
  if (protocol === IPV6_FRAGMENT) {
    if (at + FRAGMENT_HEADER_BYTES > end) return false
    protocol = dv.getUint8(at)
    position = dv.getUint16(at + 2)
    packet.id = dv.getInt32(at + 4)
    at += FRAGMENT_HEADER_BYTES
  }
  packet.l3At = l3At
  packet.protocol = protocol
  packet.l4At = at
  packet.l4Bytes = packetEnd - at
  packet.offset = position & 0xfff8
  packet.moreFragments = position & 1
  return at <= end && (protocol === PROTOCOL_TCP || protocol === PROTOCOL_UDP)
}

/**
 * Translates a packet in place, and returns the offset of its IPv4 header, which ends at packet.l4At.
 * @param ports        source port in the upper 16 bits, destination port in the lower
 * @param id           identification, unless it is a fragment
 * @param segmentBytes IP payload of the largest segment of a GSO packet; otherwise packet.l4Bytes
 * @param isPartial    the checksum covers only the pseudo-header
 */
export function translateToIpv4(dv: DataView, packet: Packet6, source: number, destination: number, ports: number,
  id: number, segmentBytes: number, isPartial: boolean): number {
  if (packet.offset === 0) {
    rewriteTransport(dv, packet.l4At, packet.l4Bytes, packet.protocol, addressSum6(dv, packet.l3At + IPV6_SOURCE),
      addressSum4(source, destination), ports, isPartial)
  }
  const at = packet.l4At - IPV4_HEADER_OCTETS
  writeIpv4For(dv, at, packet, source, destination, id, segmentBytes)
  return at
}

/** Writes the IPv4 header for `packet` at `at`, which may overlap the IPv6 headers. */
export function writeIpv4For(dv: DataView, at: number, packet: Packet6, source: number, destination: number, id: number,
  segmentBytes: number): void {
  const trafficClass = ipv6TrafficClass(dv, packet.l3At)
  const hopLimit = ipv6HopLimit(dv, packet.l3At)
  const isFragment = isFragment6(packet)
  // An IPv6 sender cannot be asked for packets below 1,280 bytes, so routers must be able to fragment those.
  const flags = isFragment ? packet.moreFragments * MORE_FRAGMENTS | packet.offset >> 3
    : IPV6_HEADER_OCTETS + segmentBytes > IPV6_MTU_MIN_OCTETS ? DONT_FRAGMENT : 0
  dv.setInt32(at, (0x4500 | trafficClass) << 16 | IPV4_HEADER_OCTETS + packet.l4Bytes & 0xffff)
  dv.setInt32(at + 4, (isFragment ? packet.id : id) << 16 | flags)
  dv.setInt32(at + 8, hopLimit << 24 | packet.protocol << 16)
  dv.setInt32(at + IPV4_SOURCE, source)
  dv.setInt32(at + IPV4_SOURCE + 4, destination)
  dv.setUint16(at + IPV4_CHECKSUM, complementSum(sumOctets(dv, at, IPV4_HEADER_OCTETS, 0)))
}

/**
 * Writes the IPv6 header for the IPv4 header at `l3At`, and returns its length. IPv4 options are omitted.
 * @param addressesAt the new source and destination
 */
export function writeIpv6For(dv: DataView, at: number, l3At: number, addressesAt: number, l4Bytes: number): number {
  writeIpv6Header(dv, at, l4Bytes, ipv4Protocol(dv, l3At), ipv4Ttl(dv, l3At), ipv4Tos(dv, l3At), 0, addressesAt,
    addressesAt + 16)
  return IPV6_HEADER_OCTETS
}

/** As writeIpv6For(), followed by a fragment header. */
export function writeFragmentFor(dv: DataView, at: number, l3At: number, addressesAt: number, l4Bytes: number,
  offset: number, hasMore: boolean, id: number): number {
  writeIpv6Header(dv, at, FRAGMENT_HEADER_BYTES + l4Bytes, IPV6_FRAGMENT, ipv4Ttl(dv, l3At), ipv4Tos(dv, l3At), 0,
    addressesAt, addressesAt + 16)
  dv.setInt32(at + IPV6_HEADER_OCTETS, ipv4Protocol(dv, l3At) << 24 | offset | (hasMore ? 1 : 0))
  dv.setInt32(at + IPV6_HEADER_OCTETS + 4, id)
  return IPV6_HEADER_OCTETS + FRAGMENT_HEADER_BYTES
}

/**
 * Sets the ports of a TCP or UDP header, and updates its checksum for new addresses. The pseudo-headers of the two
 * families differ in nothing else. A zero UDP checksum stays zero.
 * @param bytes         at least 4; a checksum beyond them is not touched
 * @param before, after sums of the addresses
 */
export function rewriteTransport(dv: DataView, l4At: number, bytes: number, protocol: number, before: number,
  after: number, ports: number, isPartial: boolean): void {
  const oldPorts = dv.getInt32(l4At)
  dv.setInt32(l4At, ports)
  const field = protocol === PROTOCOL_TCP ? TCP_CHECKSUM_FIELD : UDP_CHECKSUM_FIELD
  if (bytes < field + 2) return
  const checksum = dv.getUint16(l4At + field)
  const change = complementSum(before) + after
  if (isPartial) return dv.setUint16(l4At + field, foldSum(checksum + change))
  if (checksum === 0 && protocol === PROTOCOL_UDP) return
  const next = complementSum((~checksum & 0xffff) + change + addressSum4(~oldPorts, ports))
  dv.setUint16(l4At + field, next === 0 && protocol === PROTOCOL_UDP ? 0xffff : next)
}

export function addressSum4(source: number, destination: number): number {
  return (source >>> 16) + (source & 0xffff) + (destination >>> 16) + (destination & 0xffff)
}

export function addressSum6(dv: DataView, addressesAt: number): number {
  return sumOctets(dv, addressesAt, ADDRESSES6_BYTES, 0)
}
