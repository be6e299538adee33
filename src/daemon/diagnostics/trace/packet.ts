// What the first octets of a followed frame say: who speaks with whom, and what kind of packet it is.
import { formatIpv4, formatMac } from '../../../base/text.ts'
import { makeFrame, parseFrame } from '../../../path/frame.ts'
import { ARP_REQUEST, arpOperation, arpSenderAddress, arpTargetAddress } from '../../../wire/arp.ts'
import { ETHERTYPE_ARP, ETHERTYPE_IPV4, ETHERTYPE_IPV6 } from '../../../wire/ether.ts'
import { ICMP_ECHO_REPLY, ICMP_ECHO_REQUEST, icmpIsError, icmpType } from '../../../wire/icmp.ts'
import {
  ipv4Destination, ipv4Protocol, ipv4Source, PROTOCOL_ICMP, PROTOCOL_TCP, PROTOCOL_UDP,
} from '../../../wire/ipv4.ts'
import { TCP_ACK, TCP_FIN, TCP_RST, TCP_SYN, tcpFlags } from '../../../wire/tcp.ts'

export type Packet = Readonly<{
  /** "icmp", "tcp", "udp", "arp", "ipv6", "protocol 132", or "ethernet 0x88cc" */
  protocol: string
  /** "ping", "pong", "error"; "asks" of ARP; of TCP what its flags say. */
  kind: 'ping' | 'pong' | 'error' | 'asks' | 'connects' | 'accepts' | 'resets' | 'closes' | 'data'
  /** Empty: it has no IPv4 address. */
  from: string
  to: string
  /** 0: it has none, or shows none. */
  fromPort: number
  toPort: number
  fromMac: string
  toMac: string
  /** It is for several stations. */
  isGroup: boolean
}>

/** Longer than any head with all options of IPv4, so that nothing is read behind its end. */
const ROOM_OCTETS = 256
const GROUP_BIT = 0x0100
const PROTOCOLS: Readonly<Record<number, string>> =
  { [PROTOCOL_ICMP]: 'icmp', [PROTOCOL_TCP]: 'tcp', [PROTOCOL_UDP]: 'udp' }

/** @param lengthOctets of the whole frame, of which `head` is the beginning */
export function packetOf(head: Uint8Array, lengthOctets: number): Packet {
  const room = new Uint8Array(ROOM_OCTETS)
  room.set(head.subarray(0, ROOM_OCTETS))
  const view = new DataView(room.buffer)
  const frame = makeFrame()
  const whole = parseFrame(view, 0, lengthOctets, frame)
  const base = {
    kind: 'data', from: '', to: '', fromPort: 0, toPort: 0,
    fromMac: formatMac(frame.sourceHigh, frame.sourceLow),
    toMac: formatMac(frame.destinationHigh, frame.destinationLow),
    isGroup: (frame.destinationHigh & GROUP_BIT) !== 0,
  } as const
  if (!whole) return { ...base, protocol: 'malformed frame' }
  const { etherType, l3At, l4At } = frame
  if (etherType === ETHERTYPE_ARP) {
    return { ...base, protocol: 'arp', from: formatIpv4(arpSenderAddress(view, l3At)),
      to: formatIpv4(arpTargetAddress(view, l3At)),
      kind: arpOperation(view, l3At, frame.l3Octets) === ARP_REQUEST ? 'asks' : 'data' }
  }
  if (etherType === ETHERTYPE_IPV6) return { ...base, protocol: 'ipv6' }
  if (etherType !== ETHERTYPE_IPV4 || frame.ipHeaderOctets === 0) {
    return { ...base, protocol: `ethernet 0x${etherType.toString(16).padStart(4, '0')}` }
  }
  const number = ipv4Protocol(view, l3At)
  const ends = { from: formatIpv4(ipv4Source(view, l3At)), to: formatIpv4(ipv4Destination(view, l3At)),
    protocol: PROTOCOLS[number] ?? `protocol ${number}` }
  if (frame.protocol === PROTOCOL_ICMP) {
    return { ...base, ...ends, kind: icmpKind(icmpType(view, l4At)) }
  }
  if (frame.protocol !== PROTOCOL_TCP && frame.protocol !== PROTOCOL_UDP) return { ...base, ...ends }
  return {
    ...base, ...ends, fromPort: view.getUint16(l4At), toPort: view.getUint16(l4At + 2),
    kind: frame.protocol === PROTOCOL_TCP ? tcpKind(tcpFlags(view, l4At)) : 'data',
  }
}

function icmpKind(type: number): Packet['kind'] {
  if (type === ICMP_ECHO_REQUEST) return 'ping'
  if (type === ICMP_ECHO_REPLY) return 'pong'
  return icmpIsError(type) ? 'error' : 'data'
}

function tcpKind(flags: number): Packet['kind'] {
  if ((flags & TCP_RST) !== 0) return 'resets'
  if ((flags & TCP_SYN) !== 0) return (flags & TCP_ACK) !== 0 ? 'accepts' : 'connects'
  return (flags & TCP_FIN) !== 0 ? 'closes' : 'data'
}
