// hot: translation of ICMP and ICMPv6 errors, with the packets that they quote: RFC 7915 sections 4.2, 4.3, 5.2 and 5.3
//
// The new message is written separately from the old one. Its checksum is recomputed, so the caller verifies the old
// one.
import { complementSum, pseudoSumIpv6, sumOctets } from './checksum.ts'
import {
  ICMP_FRAGMENTATION_NEEDED_CODE, ICMP_HEADER_OCTETS, ICMP_TIME_EXCEEDED, ICMP_UNREACHABLE, icmpCode, icmpMtu, icmpType,
  ICMPV6_PACKET_TOO_BIG, icmpv6Mtu,
} from './icmp.ts'
import {
  IPV4_HEADER_OCTETS, ipv4Destination, ipv4Identification, ipv4IsFragment, ipv4Protocol, ipv4Source, ipv4TotalOctets,
} from './ipv4.ts'
import { IPV6_HEADER_OCTETS, IPV6_MTU_MIN_OCTETS, IPV6_SOURCE, PROTOCOL_ICMPV6 } from './ipv6.ts'
import { quotedPortsAt } from './rewrite.ts'
import {
  addressSum4, addressSum6, HEADER_GROWTH_BYTES, IPV4_PAYLOAD_BYTES_MAX, isFragment6, type Packet6, parsePacket6,
  rewriteTransport, writeFragmentFor, writeIpv4For, writeIpv6For,
} from './translate.ts'

/** RFC 1812 section 4.3.2.3. */
export const ICMP_ERROR_BYTES_MAX = 576
export const NOT_TRANSLATED = -1

const ICMP_PARAMETER_PROBLEM = 12
const ICMP_PROTOCOL_UNREACHABLE_CODE = 2
const ICMPV6_UNREACHABLE = 1
const ICMPV6_TIME_EXCEEDED = 3
const ICMPV6_PARAMETER_PROBLEM = 4
const CHECKSUM = 2
const PORTS_BYTES = 4

/** The codes of "destination unreachable" in the other family; -1: none. */
const CODES_TO_IPV4 = Int8Array.of(1, 10, 1, 1, 3, 10, 10)
const CODES_TO_IPV6 = Int8Array.of(0, 0, -1, 4, -1, 0, 0, 0, 0, 1, 1, 0, 0, 1, -1, 1)
/** The pointers of "parameter problem" in the other family, up to the addresses: figures 3 and 6. */
const POINTERS_TO_IPV4 = Int8Array.of(0, 1, -1, -1, 2, 2, 9, 8)
const POINTERS_TO_IPV6 = Int8Array.of(0, 1, 4, 4, -1, -1, -1, -1, 7, 6, -1, -1)

/** Fills `quoted`, and returns whether the ICMPv6 message is an error that shows the ports of a TCP or UDP packet. */
export function parseQuoted6(dv: DataView, icmpAt: number, bytes: number, quoted: Packet6): boolean {
  if (bytes < ICMP_HEADER_OCTETS) return false
  const type = icmpType(dv, icmpAt)
  return type >= ICMPV6_UNREACHABLE && type <= ICMPV6_PARAMETER_PROBLEM
    && parsePacket6(dv, icmpAt + ICMP_HEADER_OCTETS, bytes - ICMP_HEADER_OCTETS, quoted) && quoted.offset === 0
    && Math.min(quoted.l4Bytes, icmpAt + bytes - quoted.l4At) >= PORTS_BYTES
}

/**
 * Writes the ICMP message for an ICMPv6 error at `to`. Returns its length, or NOT_TRANSLATED.
 * @param quoted from parseQuoted6()
 * @param source, destination, ports of the quoted packet in IPv4
 */
export function translateErrorToIpv4(dv: DataView, to: number, icmpAt: number, bytes: number, quoted: Packet6,
  source: number, destination: number, ports: number): number {
  if (quoted.l4Bytes > IPV4_PAYLOAD_BYTES_MAX || !writeIcmpFor(dv, to, icmpAt, quoted)) return NOT_TRANSLATED
  const l4At = to + ICMP_HEADER_OCTETS + IPV4_HEADER_OCTETS
  const l4Bytes = Math.min(quoted.l4Bytes, icmpAt + bytes - quoted.l4At,
    ICMP_ERROR_BYTES_MAX - IPV4_HEADER_OCTETS - (l4At - to))
  writeIpv4For(dv, to + ICMP_HEADER_OCTETS, quoted, source, destination, 0, quoted.l4Bytes)
  copyBytes(dv, l4At, quoted.l4At, l4Bytes)
  rewriteTransport(dv, l4At, l4Bytes, quoted.protocol, addressSum6(dv, quoted.l3At + IPV6_SOURCE),
    addressSum4(source, destination), ports, false)
  dv.setUint16(to + CHECKSUM, complementSum(sumOctets(dv, to, l4At + l4Bytes - to, 0)))
  return l4At + l4Bytes - to
}

/**
 * Writes the IPv6 packet for an ICMP error that passed quotedIsWhole() at `to`. Returns its length, or NOT_TRANSLATED.
 * @param addressesAt the new source and destination of the error; the quoted packet gets them in reverse
 * @param ports       of the quoted packet in IPv6
 */
export function translateErrorToIpv6(dv: DataView, to: number, l3At: number, icmpAt: number, bytes: number,
  addressesAt: number, ports: number): number {
  const quotedAt = icmpAt + ICMP_HEADER_OCTETS
  const portsAt = quotedPortsAt(dv, icmpAt)
  const payloadBytes = quotedAt + ipv4TotalOctets(dv, quotedAt) - portsAt
  const messageAt = to + IPV6_HEADER_OCTETS
  if (payloadBytes < PORTS_BYTES || !writeIcmpv6For(dv, messageAt, icmpAt)) return NOT_TRANSLATED
  const innerAt = messageAt + ICMP_HEADER_OCTETS
  const l4At = innerAt + (ipv4IsFragment(dv, quotedAt)
    ? writeFragmentFor(dv, innerAt, quotedAt, addressesAt, payloadBytes, 0, true, ipv4Identification(dv, quotedAt))
    : writeIpv6For(dv, innerAt, quotedAt, addressesAt, payloadBytes))
  copyBytes(dv, innerAt + IPV6_SOURCE, addressesAt + 16, 16)
  copyBytes(dv, innerAt + IPV6_SOURCE + 16, addressesAt, 16)
  const l4Bytes = Math.min(payloadBytes, icmpAt + bytes - portsAt, to + IPV6_MTU_MIN_OCTETS - l4At)
  copyBytes(dv, l4At, portsAt, l4Bytes)
  rewriteTransport(dv, l4At, l4Bytes, ipv4Protocol(dv, quotedAt),
    addressSum4(ipv4Source(dv, quotedAt), ipv4Destination(dv, quotedAt)), addressSum6(dv, addressesAt), ports, false)
  const messageBytes = l4At + l4Bytes - messageAt
  writeIpv6For(dv, to, l3At, addressesAt, messageBytes)
  dv.setUint8(to + 6, PROTOCOL_ICMPV6)
  dv.setUint16(messageAt + CHECKSUM,
    complementSum(sumOctets(dv, messageAt, messageBytes, pseudoSumIpv6(dv, to, PROTOCOL_ICMPV6, messageBytes))))
  return IPV6_HEADER_OCTETS + messageBytes
}

/** Writes the ICMP header for an ICMPv6 header, and returns false if there is none. */
function writeIcmpFor(dv: DataView, to: number, icmpAt: number, quoted: Packet6): boolean {
  const type = icmpType(dv, icmpAt)
  const code = icmpCode(dv, icmpAt)
  if (type === ICMPV6_UNREACHABLE) return writeHeader(dv, to, ICMP_UNREACHABLE, lookUp(CODES_TO_IPV4, code), 0)
  if (type === ICMPV6_TIME_EXCEEDED) return writeHeader(dv, to, ICMP_TIME_EXCEEDED, code, 0)
  if (type === ICMPV6_PACKET_TOO_BIG) {
    // No IPv6 path is narrower than 1,280 bytes: RFC 8201 section 4.
    const mtu = Math.max(IPV6_MTU_MIN_OCTETS, Math.min(icmpv6Mtu(dv, icmpAt), 0xffff))
    return writeHeader(dv, to, ICMP_UNREACHABLE, ICMP_FRAGMENTATION_NEEDED_CODE,
      mtu - HEADER_GROWTH_BYTES - (isFragment6(quoted) ? 8 : 0))
  }
  if (code === 1) return writeHeader(dv, to, ICMP_UNREACHABLE, ICMP_PROTOCOL_UNREACHABLE_CODE, 0)
  const field = dv.getInt32(icmpAt + 4)
  const pointer = field < 8 ? lookUp(POINTERS_TO_IPV4, field) : field < 24 ? 12 : field < 40 ? 16 : -1
  return code === 0 && pointer >= 0 && writeHeader(dv, to, ICMP_PARAMETER_PROBLEM, 0, pointer << 24)
}

/** Writes the ICMPv6 header for an ICMP header, and returns false if there is none. */
function writeIcmpv6For(dv: DataView, to: number, icmpAt: number): boolean {
  const type = icmpType(dv, icmpAt)
  const code = icmpCode(dv, icmpAt)
  if (type === ICMP_TIME_EXCEEDED) return writeHeader(dv, to, ICMPV6_TIME_EXCEEDED, code, 0)
  if (type === ICMP_PARAMETER_PROBLEM) {
    const field = dv.getUint8(icmpAt + 4)
    const pointer = field < 12 ? lookUp(POINTERS_TO_IPV6, field) : field < 16 ? 8 : field < 20 ? 24 : -1
    return (code === 0 || code === 2) && pointer >= 0 && writeHeader(dv, to, ICMPV6_PARAMETER_PROBLEM, 0, pointer)
  }
  if (type !== ICMP_UNREACHABLE) return false
  if (code === ICMP_PROTOCOL_UNREACHABLE_CODE) return writeHeader(dv, to, ICMPV6_PARAMETER_PROBLEM, 1, 6)
  if (code !== ICMP_FRAGMENTATION_NEEDED_CODE) {
    return writeHeader(dv, to, ICMPV6_UNREACHABLE, lookUp(CODES_TO_IPV6, code), 0)
  }
  return writeHeader(dv, to, ICMPV6_PACKET_TOO_BIG, 0,
    Math.max(IPV6_MTU_MIN_OCTETS, icmpMtu(dv, icmpAt) + HEADER_GROWTH_BYTES))
}

function writeHeader(dv: DataView, at: number, type: number, code: number, rest: number): boolean {
  if (code < 0) return false
  dv.setInt32(at, type << 24 | code << 16)
  dv.setInt32(at + 4, rest)
  return true
}

function lookUp(table: Int8Array, index: number): number {
  return index >= 0 && index < table.length ? table[index]! : -1
}

function copyBytes(dv: DataView, to: number, from: number, bytes: number): void {
  for (let i = 0; i < bytes; i++) dv.setUint8(to + i, dv.getUint8(from + i))
}
