// Frames as a task or the host would send them, for a packet that is only thought of.
import { sumOctets, complementSum, pseudoSumIpv4 } from '../../../wire/checksum.ts'
import { ARP_OCTETS, ARP_REQUEST, writeArp } from '../../../wire/arp.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_ARP, ETHERTYPE_IPV4, writeEtherHeader } from '../../../wire/ether.ts'
import { ICMP_ECHO_REQUEST, ICMP_HEADER_OCTETS, writeIcmpEcho } from '../../../wire/icmp.ts'
import {
  IPV4_HEADER_OCTETS, PROTOCOL_ICMP, PROTOCOL_TCP, PROTOCOL_UDP, writeIpv4Header,
} from '../../../wire/ipv4.ts'
import { TCP_CHECKSUM_FIELD, TCP_HEADER_OCTETS, TCP_SYN, writeTcpHeader } from '../../../wire/tcp.ts'
import { UDP_CHECKSUM_FIELD, UDP_HEADER_OCTETS, udpChecksumOnWire, writeUdpHeader } from '../../../wire/udp.ts'

/** A MAC as its upper 16 and lower 32 bits. */
export type Mac = readonly [high: number, low: number]

/** IPv4 addresses are 32-bit numbers. */
export type ThoughtPacket = Readonly<{
  protocol: 'icmp' | 'tcp' | 'udp'
  from: number
  to: number
  fromPort: number
  toPort: number
}>

const TTL = 64
const WINDOW = 64_240
const BROADCAST: Mac = [0xffff, 0xffffffff]
/** As ping(8) sends. */
const ECHO_OCTETS = 56
/** A question of DNS has some. */
const DATAGRAM_OCTETS = 32
const NUMBERS = { icmp: PROTOCOL_ICMP, tcp: PROTOCOL_TCP, udp: PROTOCOL_UDP } as const

/** The first packet of a connection, a datagram, or an echo request. */
export function makeFrame(packet: ThoughtPacket, source: Mac, destination: Mac): Uint8Array {
  const { from, fromPort, protocol, to, toPort } = packet
  const l4Octets = protocol === 'tcp' ? TCP_HEADER_OCTETS
    : protocol === 'udp' ? UDP_HEADER_OCTETS + DATAGRAM_OCTETS : ICMP_HEADER_OCTETS + ECHO_OCTETS
  const l3At = ETHER_HEADER_OCTETS
  const l4At = l3At + IPV4_HEADER_OCTETS
  const frame = new Uint8Array(l4At + l4Octets)
  const view = new DataView(frame.buffer)
  const number = NUMBERS[protocol]
  writeEtherHeader(view, 0, ...destination, ...source, ETHERTYPE_IPV4)
  writeIpv4Header(view, l3At, IPV4_HEADER_OCTETS + l4Octets, number, TTL, 0, from, to, 0, true)
  if (protocol === 'icmp') {
    writeIcmpEcho(view, l4At, ICMP_ECHO_REQUEST, 1, 1, l4Octets)
    return frame
  }
  if (protocol === 'tcp') writeTcpHeader(view, l4At, fromPort, toPort, 1, 0, TCP_HEADER_OCTETS, TCP_SYN, WINDOW, 0)
  else writeUdpHeader(view, l4At, fromPort, toPort, l4Octets, 0)
  const sum = complementSum(sumOctets(view, l4At, l4Octets, pseudoSumIpv4(view, l3At, number, l4Octets)))
  if (protocol === 'tcp') view.setUint16(l4At + TCP_CHECKSUM_FIELD, sum)
  else view.setUint16(l4At + UDP_CHECKSUM_FIELD, udpChecksumOnWire(sum))
  return frame
}

/** "Who has `address`?" */
export function makeQuestion(source: Mac, from: number, address: number): Uint8Array {
  const frame = new Uint8Array(ETHER_HEADER_OCTETS + ARP_OCTETS)
  const view = new DataView(frame.buffer)
  writeEtherHeader(view, 0, ...BROADCAST, ...source, ETHERTYPE_ARP)
  writeArp(view, ETHER_HEADER_OCTETS, ARP_REQUEST, ...source, from, 0, 0, address)
  return frame
}
