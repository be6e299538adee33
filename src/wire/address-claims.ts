// The frames with which a host announces an address on its link, and asks whether another host has it: RFC 5227 for IPv4,
// RFC 4861 section 7.2.6 and RFC 4862 section 5.4 for IPv6. An address is 4 or 16 bytes, and a MAC is 6.
import { ARP_OCTETS, ARP_REPLY, ARP_REQUEST, ARP_SENDER_ADDRESS, arpOperation, writeArp } from './arp.ts'
import { complementSum, pseudoSumIpv6, sumOctets } from './checksum.ts'
import { ETHER_HEADER_OCTETS, ETHER_SOURCE, ETHER_TYPE, ETHERTYPE_ARP, ETHERTYPE_IPV6, macHigh,
  macLow } from './ether.ts'
import { ICMPV6_NEIGHBOUR_ADVERTISEMENT, ICMPV6_NEIGHBOUR_SOLICITATION } from './icmp.ts'
import { IPV6_HEADER_OCTETS, ipv6NextHeader, PROTOCOL_ICMPV6, writeIpv6Header } from './ipv6.ts'
import { NDP_OCTETS, NDP_TARGET, NEIGHBOUR_ADVERTISEMENT_OCTETS, writeNeighbourAdvertisement } from './ndp.ts'

const L3 = ETHER_HEADER_OCTETS
const L4 = L3 + IPV6_HEADER_OCTETS
/** Two IPv6 addresses wait here, behind the longest frame, until they are copied into its header. */
const SOURCE = L3 + NEIGHBOUR_ADVERTISEMENT_OCTETS
const DESTINATION = SOURCE + 16
const BROADCAST = new Uint8Array(6).fill(0xff)
const ALL_NODES = Buffer.from('ff020000000000000000000000000001', 'hex')
const SOLICITED_NODE_PREFIX = Buffer.from('ff0200000000000000000001ff', 'hex')
/** The type and length of the option, RFC 4861 section 4.6.1. */
const SOURCE_LINK_LAYER = Uint8Array.of(1, 1)
const HOP_LIMIT = 255
const ICMP_CHECKSUM = 2

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

/** For IPv4 both a request and a reply, because some hosts accept only one of them. */
export function announcements(address: Uint8Array, mac: Uint8Array): Uint8Array[] {
  if (address.length === 4) return [ARP_REQUEST, ARP_REPLY].map(operation => arpFrame(operation, mac, address, address))
  const frame = ipv6Frame(mac, address, ALL_NODES)
  const view = viewOf(frame)
  writeNeighbourAdvertisement(view, L3, SOURCE, DESTINATION, macHigh(view, ETHER_SOURCE), macLow(view, ETHER_SOURCE), 0)
  return [frame.subarray(0, SOURCE)]
}

/** It has no source address, so it changes no host's neighbor table. */
export function addressProbe(address: Uint8Array, mac: Uint8Array): Uint8Array {
  return address.length === 4 ? arpFrame(ARP_REQUEST, mac, new Uint8Array(4), address)
    : solicitation(address, new Uint8Array(16), mac, new Uint8Array(0))
}

/** An ordinary request for the MAC of `address`. @param to its known MAC; absent: any host may respond */
export function neighborRequest(address: Uint8Array, source: Uint8Array, mac: Uint8Array, to?: Uint8Array): Uint8Array {
  const frame = address.length === 4 ? arpFrame(ARP_REQUEST, mac, source, address)
    : solicitation(address, source, mac, Buffer.concat([SOURCE_LINK_LAYER, mac]),
      to === undefined ? undefined : address)
  if (to !== undefined) frame.set(to)
  return frame
}

function solicitation(address: Uint8Array, source: Uint8Array, mac: Uint8Array, options: Uint8Array,
  destination: Uint8Array = Buffer.concat([SOLICITED_NODE_PREFIX, address.subarray(13)])): Uint8Array {
  const frame = ipv6Frame(mac, source, destination)
  const view = viewOf(frame)
  const length = NDP_OCTETS + options.length
  writeIpv6Header(view, L3, length, PROTOCOL_ICMPV6, HOP_LIMIT, 0, 0, SOURCE, DESTINATION)
  frame[L4] = ICMPV6_NEIGHBOUR_SOLICITATION
  frame.set(address, L4 + NDP_TARGET)
  frame.set(options, L4 + NDP_OCTETS)
  const sum = sumOctets(view, L4, length, pseudoSumIpv6(view, L3, PROTOCOL_ICMPV6, length))
  view.setUint16(L4 + ICMP_CHECKSUM, complementSum(sum))
  return frame.subarray(0, L4 + length)
}

/** As claimIn(), but only for a response to the host with this MAC, which proves that both directions work. */
export function responseIn(frame: Uint8Array, mac: Uint8Array): ReturnType<typeof claimIn> {
  const claim = claimIn(frame)
  if (claim === null || !mac.every((byte, n) => frame[n] === byte)) return null
  return claim.address.length === 16 || arpOperation(viewOf(frame), L3, frame.length - L3) === ARP_REPLY ? claim : null
}

/** The address that an ARP frame or a neighbor advertisement claims for its sender; null for any other frame. */
export function claimIn(frame: Uint8Array): Readonly<{ address: Uint8Array; mac: Uint8Array }> | null {
  if (frame.length < L3) return null
  const view = viewOf(frame)
  const type = view.getUint16(ETHER_TYPE)
  const claim = (at: number, length: number) => ({ address: frame.subarray(at, at + length),
    mac: frame.subarray(ETHER_SOURCE, ETHER_TYPE) })
  if (type === ETHERTYPE_ARP)
    return arpOperation(view, L3, frame.length - L3) < 0 ? null : claim(L3 + ARP_SENDER_ADDRESS, 4)
  const isAdvertisement = type === ETHERTYPE_IPV6 && frame.length >= L4 + NDP_OCTETS
    && ipv6NextHeader(view, L3) === PROTOCOL_ICMPV6 && frame[L4] === ICMPV6_NEIGHBOUR_ADVERTISEMENT
  return isAdvertisement ? claim(L4 + NDP_TARGET, 16) : null
}

function emptyFrame(length: number, to: Uint8Array, from: Uint8Array, type: number): Uint8Array {
  const frame = new Uint8Array(length)
  frame.set(to)
  frame.set(from, ETHER_SOURCE)
  viewOf(frame).setUint16(ETHER_TYPE, type)
  return frame
}

/** In a gratuitous reply, the target MAC is the sender's. */
function arpFrame(operation: number, mac: Uint8Array, sender: Uint8Array, target: Uint8Array): Uint8Array {
  const frame = emptyFrame(L3 + ARP_OCTETS, BROADCAST, mac, ETHERTYPE_ARP)
  const view = viewOf(frame)
  const [high, low] = [macHigh(view, ETHER_SOURCE), macLow(view, ETHER_SOURCE)]
  const isReply = operation === ARP_REPLY
  writeArp(view, L3, operation, high, low, viewOf(sender).getInt32(0), isReply ? high : 0, isReply ? low : 0,
    viewOf(target).getInt32(0))
  return frame
}

function ipv6Frame(mac: Uint8Array, source: Uint8Array, group: Uint8Array): Uint8Array {
  const frame = emptyFrame(DESTINATION + 16, Uint8Array.of(0x33, 0x33, ...group.subarray(12)), mac, ETHERTYPE_IPV6)
  frame.set(source, SOURCE)
  frame.set(group, DESTINATION)
  return frame
}
