// A TCP keepalive: an ACK without data whose sequence number was acknowledged already. The receiver ignores its
// contents, and responds with an ACK of its own (RFC 9293 sections 3.8.4 and 3.10.7.4).
import { complementSum, pseudoSumIpv4, pseudoSumIpv6, sumOctets } from './checksum.ts'
import { IPV4_HEADER_OCTETS, PROTOCOL_TCP, writeIpv4Header } from './ipv4.ts'
import { IPV6_DESTINATION, IPV6_HEADER_OCTETS, IPV6_SOURCE, writeIpv6Header } from './ipv6.ts'
import { TCP_ACK, TCP_CHECKSUM_FIELD, TCP_HEADER_OCTETS, writeTcpHeader } from './tcp.ts'

const HOP_LIMIT = 64
/** Not 0, which a firewall on the path could take for a closed window. */
const WINDOW = 1024

export type Keepalive = Readonly<{
  sourcePort: number
  destinationPort: number
  sequence: number
  acknowledgment: number
}>

/** The IP packet. Both addresses have 4 bytes, or both have 16. */
export function keepalivePacket(source: Uint8Array, destination: Uint8Array, segment: Keepalive): Uint8Array {
  const isIpv4 = source.length === 4
  const at = isIpv4 ? IPV4_HEADER_OCTETS : IPV6_HEADER_OCTETS
  const packet = Buffer.alloc(at + TCP_HEADER_OCTETS)
  const view = new DataView(packet.buffer, packet.byteOffset, packet.length)
  if (isIpv4) {
    writeIpv4Header(view, 0, packet.length, PROTOCOL_TCP, HOP_LIMIT, 0, Buffer.from(source).readInt32BE(),
      Buffer.from(destination).readInt32BE(), 0, true)
  } else {
    packet.set(source, IPV6_SOURCE)
    packet.set(destination, IPV6_DESTINATION)
    writeIpv6Header(view, 0, TCP_HEADER_OCTETS, PROTOCOL_TCP, HOP_LIMIT, 0, 0, IPV6_SOURCE, IPV6_DESTINATION)
  }
  const { acknowledgment, destinationPort, sequence, sourcePort } = segment
  writeTcpHeader(view, at, sourcePort, destinationPort, sequence, acknowledgment, TCP_HEADER_OCTETS, TCP_ACK, WINDOW, 0)
  const pseudoSum = (isIpv4 ? pseudoSumIpv4 : pseudoSumIpv6)(view, 0, PROTOCOL_TCP, TCP_HEADER_OCTETS)
  view.setUint16(at + TCP_CHECKSUM_FIELD, complementSum(sumOctets(view, at, TCP_HEADER_OCTETS, pseudoSum)))
  return packet
}
