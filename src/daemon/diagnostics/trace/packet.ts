// Parses the recorded start of a frame: its addresses, ports, protocol and kind.
import { readIpv6 } from '../../../base/ip-bytes.ts'
import { formatIpv4, formatMac } from '../../../base/text.ts'
import { type Frame, makeFrame, parseFrame } from '../../../path/frame.ts'
import { ARP_REQUEST, arpOperation, arpSenderAddress, arpTargetAddress } from '../../../wire/arp.ts'
import { ETHERTYPE_ARP, ETHERTYPE_IPV4 } from '../../../wire/ether.ts'
import { ICMP_ECHO_REPLY, ICMP_ECHO_REQUEST, icmpIsError, icmpType, ICMPV6_ECHO_REPLY, ICMPV6_ECHO_REQUEST,
  ICMPV6_NEIGHBOUR_SOLICITATION, icmpv6IsError } from '../../../wire/icmp.ts'
import { ipv4Destination, ipv4Protocol, ipv4Source, PROTOCOL_ICMP, PROTOCOL_TCP,
  PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE, PROTOCOL_ICMPV6 } from '../../../wire/ipv6.ts'
import { NDP_TARGET } from '../../../wire/ndp.ts'
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN, tcpFlags } from '../../../wire/tcp.ts'

export type Packet = Readonly<{
  /** "icmp" (also for ICMPv6), "tcp", "udp", "arp", "ndp", "protocol 132", or "ethernet 0x88cc" */
  protocol: string
  /** The ICMP type, "request" for ARP and NDP, or the TCP flags. */
  kind: 'ping' | 'pong' | 'error' | 'request' | 'syn' | 'syn-ack' | 'rst' | 'fin' | 'data'
  /** Empty if the frame has no IP address. */
  from: string
  /** For a neighbor solicitation, its target address. */
  to: string
  /** 0 if the packet has no ports, or they were not recorded. */
  fromPort: number
  toPort: number
  fromMac: string
  toMac: string
  /** The destination MAC address is multicast or broadcast. */
  isMulticast: boolean
}>

/** Longer than any headers with all IPv4 options, so that the parser never reads past the end. */
const BUFFER_BYTES_MIN = 256
/** More than any IP packet with its Ethernet header. Other nodes can report any length. */
const PARSED_BYTES_MAX = 1 << 17
const GROUP_BIT = 0x0100
const PROTOCOLS: Readonly<Record<number, string>> = { [PROTOCOL_ICMP]: 'icmp', [PROTOCOL_TCP]: 'tcp',
  [PROTOCOL_UDP]: 'udp', [PROTOCOL_ICMPV6]: 'icmp' }
/** From router advertisement to redirect. Router solicitations are routine, like multicast reports. */
const NDP_TYPES = { first: 134, last: 137 }

/** @param lengthOctets the length of the whole frame, which starts with `head` */
export function parseHead(head: Uint8Array, lengthOctets: number): { view: DataView; frame: Frame; isValid: boolean } {
  const length = Math.min(lengthOctets, PARSED_BYTES_MAX)
  // The parser follows IPv6 extension headers, which may lead beyond the head.
  const buffer = new Uint8Array(Math.max(BUFFER_BYTES_MIN, length))
  buffer.set(head.subarray(0, BUFFER_BYTES_MIN))
  const view = new DataView(buffer.buffer)
  const frame = makeFrame()
  return { view, frame, isValid: parseFrame(view, 0, length, frame) }
}

export function packetOf(head: Uint8Array, lengthOctets: number): Packet {
  const { frame, isValid, view } = parseHead(head, lengthOctets)
  const base = {
    kind: 'data',
    from: '',
    to: '',
    fromPort: 0,
    toPort: 0,
    fromMac: formatMac(frame.sourceHigh, frame.sourceLow),
    toMac: formatMac(frame.destinationHigh, frame.destinationLow),
    isMulticast: (frame.destinationHigh & GROUP_BIT) !== 0,
  } as const
  if (!isValid) return { ...base, protocol: 'malformed frame' }
  const { etherType, l3At, l4At } = frame
  if (etherType === ETHERTYPE_ARP) {
    return { ...base, protocol: 'arp', from: formatIpv4(arpSenderAddress(view, l3At)),
      to: formatIpv4(arpTargetAddress(view, l3At)),
      kind: arpOperation(view, l3At, frame.l3Octets) === ARP_REQUEST ? 'request' : 'data' }
  }
  if (frame.ipHeaderOctets === 0) {
    return { ...base, protocol: `ethernet 0x${etherType.toString(16).padStart(4, '0')}` }
  }
  const ends = endsOf(view, frame)
  if (frame.protocol === PROTOCOL_ICMPV6) return { ...base, ...ends, ...icmpv6Parts(view, l4At, ends.from) }
  if (frame.protocol === PROTOCOL_ICMP) {
    return { ...base, ...ends, kind: icmpKind(icmpType(view, l4At)) }
  }
  if (frame.protocol !== PROTOCOL_TCP && frame.protocol !== PROTOCOL_UDP) return { ...base, ...ends }
  return {
    ...base,
    ...ends,
    fromPort: view.getUint16(l4At),
    toPort: view.getUint16(l4At + 2),
    kind: frame.protocol === PROTOCOL_TCP ? tcpKind(tcpFlags(view, l4At)) : 'data',
  }
}

/** Whether it is ARP or its IPv6 counterpart. */
export function isNeighborDiscovery({ protocol }: Packet): boolean {
  return protocol === 'arp' || protocol === 'ndp'
}

function endsOf(view: DataView, { etherType, l3At, protocol }: Frame): Pick<Packet, 'from' | 'to' | 'protocol'> {
  const isIpv4 = etherType === ETHERTYPE_IPV4
  const number = isIpv4 ? ipv4Protocol(view, l3At) : protocol
  return {
    from: isIpv4 ? formatIpv4(ipv4Source(view, l3At)) : readIpv6(view, l3At + IPV6_SOURCE),
    to: isIpv4 ? formatIpv4(ipv4Destination(view, l3At)) : readIpv6(view, l3At + IPV6_DESTINATION),
    protocol: PROTOCOLS[number] ?? `protocol ${number}`,
  }
}

function icmpv6Parts(view: DataView, at: number, from: string): Partial<Packet> {
  const type = icmpType(view, at)
  if (type === ICMPV6_ECHO_REQUEST) return { kind: 'ping' }
  if (type === ICMPV6_ECHO_REPLY) return { kind: 'pong' }
  if (icmpv6IsError(type)) return { kind: 'error' }
  // Duplicate address detection, which has no source address, expects no reply.
  if (type < NDP_TYPES.first || type > NDP_TYPES.last || from === '::') return {}
  return type === ICMPV6_NEIGHBOUR_SOLICITATION
    ? { protocol: 'ndp', kind: 'request', to: readIpv6(view, at + NDP_TARGET) }
    : { protocol: 'ndp' }
}

function icmpKind(type: number): Packet['kind'] {
  if (type === ICMP_ECHO_REQUEST) return 'ping'
  if (type === ICMP_ECHO_REPLY) return 'pong'
  return icmpIsError(type) ? 'error' : 'data'
}

function tcpKind(flags: number): Packet['kind'] {
  if ((flags & TCP_RST) !== 0) return 'rst'
  if ((flags & TCP_SYN) !== 0) return (flags & TCP_ACK) !== 0 ? 'syn-ack' : 'syn'
  return (flags & TCP_FIN) !== 0 ? 'fin' : 'data'
}
