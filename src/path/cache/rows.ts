// hot: the flow cache: what the switch decided for a single IP frame, kept for the next one with the same headers.
//
// The key holds everything that the source guard and the lookups read. Only the ordinary path writes rows, and all of
// them are cleared when the forwarding tables change or a learned MAC moves or goes. forward.ts uses them.
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV6 } from '../../wire/ether.ts'
import { ICMPV6_ECHO_REPLY } from '../../wire/icmp.ts'
import { isIpv6Unspecified, PROTOCOL_ICMPV6 } from '../../wire/ipv6.ts'
import { VXLAN_HEADER_OCTETS, vxlanMark } from '../../wire/vxlan.ts'
import {
  MEMBER_REMOTE_CHECKSUM, MEMBER_SEALED, MEMBER_TRAFFIC, NETWORK_INGRESS, NETWORK_MTU, NETWORK_SERVICES, NOWHERE,
  PORT_GUARDED, PORT_PROMISCUOUS,
} from '../fib/image.ts'
import { isBalanced, memberWord, networkWord, portWord } from '../fib/tables.ts'
import type { Plane } from '../plane.ts'
import { CACHE_ADDRESSES6, CACHE_ROW_BITS, CACHE_ROW_WORDS } from './state.ts'

// The key. The origin is a port's slot with two zeros, or a VTEP's address with the two words of the VXLAN header.
const ROW_ORIGIN = 0
/** Four words: the MACs, the EtherType, and the first two bytes of the IP header. */
const ROW_ETHER = 3
const ROW_PROTOCOL = 7
const ROW_SOURCE = 8
const ROW_DESTINATION = 9
/** 0: the row is empty. */
const ROW_LENGTH_MAX = 10
// The decision.
export const ROW_NETWORK = 11
/** As STATION_PLACE. */
export const ROW_PLACE = 12
export const ROW_TRAFFIC = 13
export const ROW_FLAGS = 14
/** When the FDB entry of the source was last refreshed. */
export const ROW_SEEN_SECONDS = 15

/** To the tunnel as it is: no network policy, no encryption, no remote checksum offload, and an outer TOS of 0. */
export const IS_PLAIN = 1
export const IS_SOURCE_LEARNED = 2
export const IS_FROM_BACKEND = 4
export const MAY_BE_PARTIAL = 8
export const IS_WATCHED = 16
export const IS_TO_BACKEND = 32

// Offsets of 32-bit words in a frame that has neither VLAN tags nor IP options.
const AT_TYPE = 12
const AT_TOTAL = 16
const AT_FRAGMENT_AND_PROTOCOL = 20
export const AT_SOURCE = 26
export const AT_DESTINATION = 30
export const AT_L4 = 34
const AT_TCP_FLAGS = 44
/** EtherType, IP version and header length. */
const PLAIN_IPV4 = 0x080045
const FRAGMENT_BITS = 0x3fff0000
const SYN = 2
export const TCP = 6
export const UDP = 17
const TCP_FRAME_MIN = AT_L4 + 20
const FRAME_MIN = AT_L4 + 8
// The same for IPv6 without extension headers.
const AT_PAYLOAD_AND_PROTOCOL6 = 18
const AT_ADDRESSES6 = 22
export const AT_L4_IPV6 = 54
const FLOW_LABEL_BITS = 0xf

export function isIpv6At(view: DataView, at: number): boolean {
  return view.getInt32(at + AT_TYPE) >>> 16 === ETHERTYPE_IPV6
}

export function protocol6At(view: DataView, at: number): number {
  return view.getInt32(at + AT_PAYLOAD_AND_PROTOCOL6) >> 8 & 0xff
}

export function protocolAt(view: DataView, at: number): number {
  return view.getInt32(at + AT_FRAGMENT_AND_PROTOCOL) & 0xff
}

function rowOf(plane: Plane, source: number, destination: number, protocol: number): number {
  const hash = Math.imul(Math.imul(source, 0x2c1b3c6d) ^ destination ^ protocol << 16, 0x1e3779b1)
  return plane.cacheRows + (hash >>> 32 - CACHE_ROW_BITS) * CACHE_ROW_WORDS
}

/**
 * The index in ring.words of the row for the frame at `at`, or -1. Fragments, SYNs and padded frames match no row.
 * All frames run the same operations here, because one that has never run makes V8 discard the compiled function.
 */
export function findRow(plane: Plane, origin: number, vxlanFlags: number, vxlanVni: number, at: number,
  length: number): number {
  if (length < FRAME_MIN) return -1
  const { view, words } = plane.ring
  const fragment = view.getInt32(at + AT_FRAGMENT_AND_PROTOCOL)
  const protocol = fragment & 0xff
  const source = view.getInt32(at + AT_SOURCE)
  const destination = view.getInt32(at + AT_DESTINATION)
  const row = rowOf(plane, source, destination, protocol)
  const badTcp = view.getInt32(at + AT_TCP_FLAGS) & SYN | length - TCP_FRAME_MIN >> 31
  const differences = words[row + ROW_ORIGIN]! ^ origin
    | words[row + ROW_ORIGIN + 1]! ^ vxlanFlags | words[row + ROW_ORIGIN + 2]! ^ vxlanVni
    | words[row + ROW_ETHER]! ^ view.getInt32(at) | words[row + ROW_ETHER + 1]! ^ view.getInt32(at + 4)
    | words[row + ROW_ETHER + 2]! ^ view.getInt32(at + 8) | words[row + ROW_ETHER + 3]! ^ view.getInt32(at + 12)
    | words[row + ROW_PROTOCOL]! ^ protocol | words[row + ROW_SOURCE]! ^ source
    | words[row + ROW_DESTINATION]! ^ destination | words[row + ROW_LENGTH_MAX]! - length >> 31
    | (view.getInt32(at + AT_TOTAL) >>> 16) + ETHER_HEADER_OCTETS ^ length | fragment & FRAGMENT_BITS
    | (protocol === TCP ? badTcp : 0)
  return differences === 0 ? row : -1
}

function rowOf6(plane: Plane, at: number, protocol: number): number {
  const { view } = plane.ring
  return rowOf(plane, view.getInt32(at + AT_ADDRESSES6 + 12), view.getInt32(at + AT_ADDRESSES6 + 28), protocol | 0x100)
}

/** As findRow(), for IPv6. Of ICMPv6 only echoes match, because neighbor discovery is checked by its contents. */
export function findRow6(plane: Plane, origin: number, vxlanFlags: number, vxlanVni: number, at: number,
  length: number): number {
  if (length < AT_L4_IPV6 + 8) return -1
  const { view, words } = plane.ring
  const protocol = protocol6At(view, at)
  const row = rowOf6(plane, at, protocol)
  const badTcp = view.getInt32(at + AT_L4_IPV6 + AT_TCP_FLAGS - AT_L4) & SYN | length - AT_L4_IPV6 - 20 >> 31
  const badIcmp = (view.getInt32(at + AT_L4_IPV6) >>> 24 | 1) ^ ICMPV6_ECHO_REPLY
  let differences = words[row + ROW_ORIGIN]! ^ origin
    | words[row + ROW_ORIGIN + 1]! ^ vxlanFlags | words[row + ROW_ORIGIN + 2]! ^ vxlanVni
    | words[row + ROW_ETHER]! ^ view.getInt32(at) | words[row + ROW_ETHER + 1]! ^ view.getInt32(at + 4)
    | words[row + ROW_ETHER + 2]! ^ view.getInt32(at + 8)
    | (words[row + ROW_ETHER + 3]! ^ view.getInt32(at + 12)) & ~FLOW_LABEL_BITS
    | words[row + ROW_PROTOCOL]! ^ protocol | words[row + ROW_LENGTH_MAX]! - length >> 31
    | (view.getInt32(at + AT_PAYLOAD_AND_PROTOCOL6) >>> 16) + AT_L4_IPV6 ^ length
    | (protocol === TCP ? badTcp : 0) | (protocol === PROTOCOL_ICMPV6 ? badIcmp : 0)
  for (let i = 0; i < 8; i++) {
    differences |= words[row + CACHE_ADDRESSES6 + i]! ^ view.getInt32(at + AT_ADDRESSES6 + i * 4)
  }
  return differences === 0 ? row : -1
}

/** plane.frame, from the port in `slot`, has passed the checks and is for `place`. @param tos its outer TOS */
export function cacheFromPort(plane: Plane, slot: number, network: number, place: number, tos: number,
  isBackend: boolean): void {
  const { tables } = plane
  const { words } = plane.ring
  const row = portWord(tables, slot, PORT_PROMISCUOUS) === 0 ? writeRow(plane, slot, 0, 0, network, place) : -1
  if (row < 0) return
  words[row + ROW_FLAGS] = isBackend ? IS_TO_BACKEND : 0
  if (place >= 0 || place <= NOWHERE || tos !== 0 || portWord(tables, slot, PORT_GUARDED) !== 0) return
  const member = ~place
  if ((memberWord(tables, member, MEMBER_SEALED) | memberWord(tables, member, MEMBER_REMOTE_CHECKSUM)) !== 0) return
  words[row + ROW_FLAGS]! |= IS_PLAIN | (plane.watch === null ? 0 : IS_WATCHED)
  words[row + ROW_TRAFFIC] = memberWord(tables, member, MEMBER_TRAFFIC)
}

/** plane.frame, from the tunnel, has passed the checks and is for the port in `slot`. */
export function cacheFromTunnel(plane: Plane, network: number, slot: number): void {
  const { frame, tables } = plane
  const { sourceStation } = frame
  const { view, words } = plane.ring
  const header = frame.at - VXLAN_HEADER_OCTETS
  if (networkWord(tables, network, NETWORK_INGRESS) !== 0 || vxlanMark(view, header) !== 0
    || portWord(tables, slot, PORT_GUARDED) !== 0) return
  const row = writeRow(plane, frame.vtep, view.getInt32(header), view.getInt32(header + 4), network, slot)
  if (row < 0) return
  const isFromBackend = sourceStation >= 0 && networkWord(tables, network, NETWORK_SERVICES) !== 0
    && isBalanced(tables, sourceStation)
  words[row + ROW_FLAGS] = (sourceStation < 0 ? IS_SOURCE_LEARNED : 0) | (isFromBackend ? IS_FROM_BACKEND : 0)
    | (frame.mayBePartial ? MAY_BE_PARTIAL : 0) | (plane.watch === null ? 0 : IS_WATCHED)
  words[row + ROW_TRAFFIC] = frame.vtepTraffic
  words[row + ROW_SEEN_SECONDS] = plane.nowSeconds
}

function writeRow(plane: Plane, origin: number, vxlanFlags: number, vxlanVni: number, network: number,
  place: number): number {
  const { at, protocol } = plane.frame
  const { view, words } = plane.ring
  const row = isIpv6At(view, at) ? writeAddresses6(plane, at, protocol) : writeAddresses(plane, at, protocol)
  if (row < 0) return -1
  words[row + ROW_ORIGIN] = origin
  words[row + ROW_ORIGIN + 1] = vxlanFlags
  words[row + ROW_ORIGIN + 2] = vxlanVni
  for (let i = 0; i < 4; i++) words[row + ROW_ETHER + i] = view.getInt32(at + i * 4)
  words[row + ROW_PROTOCOL] = protocol
  words[row + ROW_LENGTH_MAX] = networkWord(plane.tables, network, NETWORK_MTU) + ETHER_HEADER_OCTETS
  words[row + ROW_NETWORK] = network
  words[row + ROW_PLACE] = place
  plane.isCacheEmpty = false
  return row
}

/** Returns the row of the frame, or -1 if it may have none. */
function writeAddresses(plane: Plane, at: number, protocol: number): number {
  const { view, words } = plane.ring
  if (protocol < 0 || view.getInt32(at + AT_TYPE) >>> 8 !== PLAIN_IPV4) return -1
  const source = view.getInt32(at + AT_SOURCE)
  const destination = view.getInt32(at + AT_DESTINATION)
  const row = rowOf(plane, source, destination, protocol)
  words[row + ROW_SOURCE] = source
  words[row + ROW_DESTINATION] = destination
  return row
}

function writeAddresses6(plane: Plane, at: number, protocol: number): number {
  const { view, words } = plane.ring
  if (protocol !== TCP && protocol !== UDP && protocol !== PROTOCOL_ICMPV6) return -1
  if (isIpv6Unspecified(view, at + AT_ADDRESSES6)) return -1 // allowed for NDP and MLD, but the row would match echoes
  const row = rowOf6(plane, at, protocol)
  for (let i = 0; i < 8; i++) words[row + CACHE_ADDRESSES6 + i] = view.getInt32(at + AT_ADDRESSES6 + i * 4)
  return row
}
