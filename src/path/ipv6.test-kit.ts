// IPv6 frames for the tests of the packet path, in the networks of `new Lab({ ipv6: true })`.
import { IpAddress } from '../base/ip.ts'
import { parseIpv4, parseMac } from '../base/text.ts'
import { complementSum, foldSum, pseudoSumIpv6, sumOctets } from '../wire/checksum.ts'
import { ETHERTYPE_IPV4, ETHERTYPE_IPV6, writeMac } from '../wire/ether.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../wire/ipv4.ts'
import { IPV6_FRAGMENT, IPV6_HEADER_OCTETS, PROTOCOL_ICMPV6 } from '../wire/ipv6.ts'
import { ether, ipv4, ipv6, type Station, viewOf, withChecksum, type Words4 } from './frames.test-kit.ts'

/** NetworkRow.ipv6 for 10.0.1.0/24 and fd00:1::/64, so 10.0.1.10 is fd00:1::a. */
export const LAB_IPV6: Words4 = [0xfd000001 | 0, 0, 0, 0x0a000100]

/** The words of an IPv6 address; for an IPv4 address, those of the address that is derived from it. */
export function words6(address: string): Words4 {
  if (!address.includes(':')) return [LAB_IPV6[0], LAB_IPV6[1], LAB_IPV6[2], LAB_IPV6[3] ^ parseIpv4(address)]
  const { value } = IpAddress.tryParse(address)!
  const word = (shift: bigint): number => Number(BigInt.asIntN(32, value >> shift))
  return [word(96n), word(64n), word(32n), word(0n)]
}

export function bytes6(words: Words4): Uint8Array {
  const bytes = new Uint8Array(16)
  words.forEach((word, i) => viewOf(bytes).setInt32(i * 4, word))
  return bytes
}

/** The IPv6 address at `at`, as text. */
export function text6(bytes: Uint8Array, at: number): string {
  const groups = Array.from({ length: 8 }, (_, i) => viewOf(bytes).getUint16(at + i * 2).toString(16))
  return IpAddress.tryParse(groups.join(':'))!.toString()
}

export type Options6 = {
  /** Default: right. A partial checksum is the sum of the pseudo-header. */
  checksum?: 'right' | 'partial'
  /** Types of extension headers of 8 bytes each, outermost first. A fragment header makes an atomic fragment. */
  extensions?: readonly number[]
  hopLimit?: number
  trafficClass?: number
  flowLabel?: number
  tags?: readonly number[]
}

/** An IPv6 packet. The checksum of TCP, UDP and ICMPv6 is filled in. */
export function packet6(source: Words4, destination: Words4, protocol: number, message: Uint8Array,
  options: Options6 = {}): Uint8Array {
  const { checksum = 'right', extensions = [], hopLimit = 64, trafficClass = 0, flowLabel = 0 } = options
  const types = [...extensions, protocol]
  const at = IPV6_HEADER_OCTETS + extensions.length * 8
  const packet = ipv6({ source, destination, nextHeader: types[0]!, trafficClass, flowLabel },
    new Uint8Array(extensions.length * 8 + message.length))
  extensions.forEach((_, i) => { packet[IPV6_HEADER_OCTETS + i * 8] = types[i + 1]! })
  packet.set(message, at)
  packet[7] = hopLimit
  const field = protocol === PROTOCOL_TCP ? 16 : protocol === PROTOCOL_UDP ? 6 : protocol === PROTOCOL_ICMPV6 ? 2 : -1
  if (field < 0 || message.length < field + 2) return packet
  const view = viewOf(packet)
  const pseudo = pseudoSumIpv6(view, 0, protocol, message.length)
  view.setUint16(at + field, 0)
  view.setUint16(at + field, checksum === 'partial' ? foldSum(pseudo)
    : complementSum(sumOctets(view, at, message.length, pseudo)))
  return packet
}

/** A frame between two endpoints. The address of an endpoint is IPv6, or the IPv4 address that it is derived from. */
export function frame6(from: Station, to: Station, protocol: number, message: Uint8Array,
  options: Options6 = {}): Uint8Array {
  return ether(to.mac, from.mac, ETHERTYPE_IPV6,
    packet6(words6(from.address), words6(to.address), protocol, message, options), options.tags)
}

/** Splits a frame without tags or extension headers. @param size payload of each fragment, a multiple of 8 */
export function fragments6(frame: Uint8Array, size: number, id = 1): Uint8Array[] {
  const headBytes = 14 + IPV6_HEADER_OCTETS
  return Array.from({ length: Math.ceil((frame.length - headBytes) / size) }, (_, n) => {
    const piece = frame.subarray(headBytes + n * size, headBytes + (n + 1) * size)
    const fragment = Uint8Array.of(...frame.subarray(0, headBytes), frame[20]!, 0, 0, 0, 0, 0, 0, 0, ...piece)
    const view = viewOf(fragment)
    view.setUint16(18, 8 + piece.length)
    view.setUint8(20, IPV6_FRAGMENT)
    view.setUint16(headBytes + 2, n * size | +(headBytes + (n + 1) * size < frame.length))
    view.setInt32(headBytes + 4, id)
    return fragment
  })
}

/** An ICMPv6 message without its checksum. @param rest the second word: flags, MTU, or identifier and sequence */
export function icmp6(type: number, code: number, rest: number, body: ArrayLike<number> = []): Uint8Array {
  const message = new Uint8Array(8 + body.length)
  message.set([type, code])
  viewOf(message).setInt32(4, rest)
  message.set(body, 8)
  return message
}

/** @param type 1: source link-layer address; 2: target link-layer address */
export function linkLayerOption(type: number, mac: string): Uint8Array {
  const option = Uint8Array.of(type, 1, 0, 0, 0, 0, 0, 0)
  writeMac(viewOf(option), 2, ...parseMac(mac))
  return option
}

/** The solicited-node multicast group of an address. */
export function solicitedNode(address: string): Station {
  const low = [...bytes6(words6(address)).subarray(13)].map(byte => byte.toString(16).padStart(2, '0'))
  return { mac: `33:33:ff:${low.join(':')}`, address: `ff02::1:ff${low[0]}:${low[1]}${low[2]}` }
}

/** A neighbor solicitation. From the address "::" it is duplicate address detection, which has no option. */
export function solicitation(from: Station, target: string, to: Station = solicitedNode(target),
  options: Options6 = {}): Uint8Array {
  const body = [...bytes6(words6(target)), ...from.address === '::' ? [] : linkLayerOption(1, from.mac)]
  return frame6(from, to, PROTOCOL_ICMPV6, icmp6(135, 0, 0, body), { hopLimit: 255, ...options })
}

function frame4(from: Station, to: Station, protocol: number, message: Uint8Array,
  { checksum = 'right', trafficClass: tos = 0, tags }: Options6 = {}): Uint8Array {
  const packet = ipv4({ source: from.address, destination: to.address, protocol, tos }, message)
  const hasChecksum = protocol === PROTOCOL_TCP || protocol === PROTOCOL_UDP
  return ether(to.mac, from.mac, ETHERTYPE_IPV4, hasChecksum ? withChecksum(packet, checksum) : packet, tags)
}

/** For tests that run once for each address family. */
export const FAMILIES = [
  { name: 'IPv4', ipv6: false, l4At: 34, frame: frame4 },
  { name: 'IPv6', ipv6: true, l4At: 54, frame: frame6 },
] as const
export type TestFamily = typeof FAMILIES[number]
