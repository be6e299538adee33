// hot: what network policy reads from a frame
//
// Addresses and ports are those between the two endpoints: after DNAT toward a backend, and before reverse NAT for
// replies. So the peer is always the real one.
import { ETHERTYPE_ARP, ETHERTYPE_IPV4 } from '../../wire/ether.ts'
import {
  ICMP_ECHO_REPLY, ICMP_ECHO_REQUEST, ICMP_HEADER_OCTETS, ICMP_REDIRECT, icmpIsError, icmpType, ICMPV6_ECHO_REPLY,
  ICMPV6_ECHO_REQUEST, icmpv6IsError,
} from '../../wire/icmp.ts'
import {
  IPV4_DESTINATION, IPV4_HEADER_OCTETS, IPV4_SOURCE, ipv4FragmentOffset, ipv4Protocol, PROTOCOL_ICMP, PROTOCOL_SCTP,
  PROTOCOL_TCP, PROTOCOL_UDP,
} from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_HEADER_OCTETS, IPV6_SOURCE, ipv6Upper, PROTOCOL_ICMPV6 } from '../../wire/ipv6.ts'
import { isLinkIcmpv6, isLinkIgmp } from '../../wire/link-control.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { TCP_HEADER_OCTETS } from '../../wire/tcp.ts'
import { UDP_HEADER_OCTETS } from '../../wire/udp.ts'
import { virtioChecksumOffset, virtioChecksumStart, virtioNeedsChecksum } from '../../wire/virtio.ts'
import { bytesFrom, fragmentId, type Frame, isIpv6, tagOctets } from '../frame.ts'
import { KEY_FLAGS, KEY_KIND, KEY_LOCAL, KEY_PORTS, KEY_REMOTE, KEY_TASK, KEY_WORDS } from './connections.ts'
import type { Packet } from './state.ts'

// Results of readPacket().
/** It belongs to the connection with this key, or starts it. */
export const PACKET_TRACKED = 0
/** ARP, or NDP, MLD or IGMP that stays on the link. */
export const PACKET_EXEMPT = 1
/** It has a VLAN tag, or is not IP. */
export const PACKET_OPAQUE = 2
export const PACKET_MALFORMED = 3
export const PACKET_LATER_FRAGMENT = 4
/** These two pass with the connection that they refer to. Otherwise each is checked as ICMP, and leaves no state. */
export const PACKET_ECHO_REPLY = 5
export const PACKET_ERROR = 6
/** Any other ICMP message. */
export const PACKET_UNTRACKED = 7

// Bits of KEY_FLAGS.
export const FLAG_IPV6 = 1
/** Keeps echo requests to the task apart from those of the task, which may have the same identifier. */
const FLAG_TASK_REQUESTS = 2
const FLAG_INCOMING_FRAGMENT = 4

const ICMP_CHECKSUM = 2
const ICMP_IDENTIFIER = 4
const PORTS_BYTES = 4

export function protocolOfKey(key: Int32Array): number {
  return key[KEY_KIND]! >>> 24
}

export function usesPorts(protocol: number): boolean {
  return protocol === PROTOCOL_TCP || protocol === PROTOCOL_UDP || protocol === PROTOCOL_SCTP
}

export function isIcmpKey(key: Int32Array): boolean {
  return protocolOfKey(key) === ((key[KEY_FLAGS]! & FLAG_IPV6) === 0 ? PROTOCOL_ICMP : PROTOCOL_ICMPV6)
}

/** Fills `packet` as far as the frame allows, and returns a PACKET_ constant. */
export function readPacket(packet: Packet, view: DataView, frame: Frame, task: number, vni: number,
  isIncoming: boolean): number {
  const { key } = packet
  const isV6 = isIpv6(frame)
  packet.isFragment = false
  if (tagOctets(frame) !== 0) return PACKET_OPAQUE
  if (frame.ipHeaderOctets === 0) {
    if (frame.etherType === ETHERTYPE_ARP) return PACKET_EXEMPT
    return isV6 || frame.etherType === ETHERTYPE_IPV4 ? PACKET_MALFORMED : PACKET_OPAQUE
  }
  const protocol = frame.upperProtocol
  if (protocol < 0) return PACKET_MALFORMED
  packet.remoteAt = readAddresses(key, view, frame.l3At, isV6, isIncoming)
  key[KEY_TASK] = task
  key[KEY_KIND] = protocol << 24 | vni
  if (frame.isFragment) {
    readFragment(packet, view, frame, isIncoming)
    if (frame.isLaterFragment) return PACKET_LATER_FRAGMENT
  }
  const at = frame.transportAt
  const isTcp = protocol === PROTOCOL_TCP
  const hasPorts = usesPorts(protocol)
  if (!hasPorts && !isIcmpKey(key)) return !isV6 && isLinkIgmp(view, frame.l3At) ? PACKET_EXEMPT : PACKET_TRACKED
  if (bytesFrom(frame, at) < (isTcp ? TCP_HEADER_OCTETS : UDP_HEADER_OCTETS)) return PACKET_MALFORMED
  if (!isIncoming && writesChecksumBefore(view, frame, at + (hasPorts ? PORTS_BYTES : ICMP_CHECKSUM))) {
    return PACKET_MALFORMED
  }
  if (hasPorts) return readPorts(key, view, at, isIncoming)
  return isV6 && isLinkIcmpv6(view, frame.l3At, at) ? PACKET_EXEMPT : readIcmp(key, view, at, isIncoming)
}

/** A task could have a partial checksum completed into the ports or the ICMP type, after they have been checked. */
function writesChecksumBefore(view: DataView, frame: Frame, end: number): boolean {
  return virtioNeedsChecksum(view, frame.vnetAt)
    && frame.at + virtioChecksumStart(view, frame.vnetAt) + virtioChecksumOffset(view, frame.vnetAt) < end
}

/** Returns the offset of the peer's address. */
function readAddresses(key: Int32Array, view: DataView, l3At: number, isV6: boolean, isIncoming: boolean): number {
  const source = l3At + (isV6 ? IPV6_SOURCE : IPV4_SOURCE)
  const destination = l3At + (isV6 ? IPV6_DESTINATION : IPV4_DESTINATION)
  const local = isIncoming ? destination : source
  const remote = isIncoming ? source : destination
  // Between two IPv4 packets, the last three words of the addresses stay zero.
  const words = isV6 || (key[KEY_FLAGS]! & FLAG_IPV6) !== 0 ? 4 : 1
  key[KEY_FLAGS] = isV6 ? FLAG_IPV6 : 0
  key[KEY_PORTS] = 0
  key[KEY_LOCAL] = view.getInt32(local)
  key[KEY_REMOTE] = view.getInt32(remote)
  for (let n = 1; n < words; n++) {
    key[KEY_LOCAL + n] = isV6 ? view.getInt32(local + 4 * n) : 0
    key[KEY_REMOTE + n] = isV6 ? view.getInt32(remote + 4 * n) : 0
  }
  return remote
}

function readFragment(packet: Packet, view: DataView, frame: Frame, isIncoming: boolean): void {
  const { fragmentKey, key } = packet
  packet.isFragment = true
  for (let n = 0; n < KEY_WORDS; n++) fragmentKey[n] = key[n]!
  // In IPv6 only the first fragment has to name the protocol.
  if (isIpv6(frame)) fragmentKey[KEY_KIND]! &= 0xffffff
  if (isIncoming) fragmentKey[KEY_FLAGS]! |= FLAG_INCOMING_FRAGMENT
  fragmentKey[KEY_PORTS] = fragmentId(view, frame)
}

/** Completes the key from the transport header at `at`, of which it reads up to 8 bytes. */
function readTransport(key: Int32Array, view: DataView, at: number, isIncoming: boolean): number {
  if (usesPorts(protocolOfKey(key))) return readPorts(key, view, at, isIncoming)
  return isIcmpKey(key) ? readIcmp(key, view, at, isIncoming) : PACKET_TRACKED
}

function readPorts(key: Int32Array, view: DataView, at: number, isIncoming: boolean): number {
  const ports = view.getInt32(at)
  key[KEY_PORTS] = isIncoming ? swapPorts(ports) : ports
  return PACKET_TRACKED
}

function readIcmp(key: Int32Array, view: DataView, at: number, isIncoming: boolean): number {
  const isV6 = protocolOfKey(key) === PROTOCOL_ICMPV6
  const type = icmpType(view, at)
  const isRequest = type === (isV6 ? ICMPV6_ECHO_REQUEST : ICMP_ECHO_REQUEST)
  if (isRequest || type === (isV6 ? ICMPV6_ECHO_REPLY : ICMP_ECHO_REPLY)) {
    key[KEY_PORTS] = view.getUint16(at + ICMP_IDENTIFIER)
    if (isRequest !== isIncoming) key[KEY_FLAGS]! |= FLAG_TASK_REQUESTS
    return isRequest ? PACKET_TRACKED : PACKET_ECHO_REPLY
  }
  // A redirect would let any sender change the task's routes.
  if (isV6 ? icmpv6IsError(type) : icmpIsError(type) && type !== ICMP_REDIRECT) return PACKET_ERROR
  return PACKET_UNTRACKED
}

/** Fills packet.quotedKey for a PACKET_ERROR. False if the quote is incomplete or not from the error's destination. */
export function readQuote(packet: Packet, view: DataView, frame: Frame, isIncoming: boolean): boolean {
  const { key, quotedKey } = packet
  const isV6 = isIpv6(frame)
  const l3At = frame.transportAt + ICMP_HEADER_OCTETS
  const bytes = bytesFrom(frame, l3At)
  const upper = isV6 ? quotedUpper6(view, l3At, bytes) : quotedUpper4(view, l3At, bytes)
  if (upper < 0 || (upper >> 8) + UDP_HEADER_OCTETS > bytes) return false
  packet.quotedRemoteAt = readAddresses(quotedKey, view, l3At, isV6, !isIncoming)
  const sender = isIncoming ? KEY_LOCAL : KEY_REMOTE
  for (let n = sender; n < sender + 4; n++) if (quotedKey[n] !== key[n]) return false
  quotedKey[KEY_TASK] = key[KEY_TASK]!
  quotedKey[KEY_KIND] = upper << 24 | key[KEY_KIND]! & 0xffffff
  const kind = readTransport(quotedKey, view, l3At + (upper >> 8), !isIncoming)
  return kind === PACKET_TRACKED || kind === PACKET_ECHO_REPLY
}

/** As ipv6Upper(): the offset of the transport header times 256, plus the protocol; or -1. */
function quotedUpper4(view: DataView, l3At: number, bytes: number): number {
  if (bytes < IPV4_HEADER_OCTETS || ipv4FragmentOffset(view, l3At) !== 0) return -1
  const header = (view.getUint8(l3At) & 15) << 2
  return header < IPV4_HEADER_OCTETS ? -1 : header << 8 | ipv4Protocol(view, l3At)
}

function quotedUpper6(view: DataView, l3At: number, bytes: number): number {
  return bytes < IPV6_HEADER_OCTETS ? -1 : ipv6Upper(view, l3At, bytes - IPV6_HEADER_OCTETS)
}
