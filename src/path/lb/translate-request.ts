// hot: turns the packets of an IPv6 client of a published port into IPv4 for its backend
import { VNET_HEADER_OCTETS } from '../../kernel/io/ring.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV4, writeEtherHeader } from '../../wire/ether.ts'
import { IPV4_HEADER_OCTETS, ipv4Source, PROTOCOL_ICMP, PROTOCOL_UDP, writeIpv4Header } from '../../wire/ipv4.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { TCP_HEADER_OCTETS, tcpHeaderOctets } from '../../wire/tcp.ts'
import { NOT_TRANSLATED, parseQuoted6, translateErrorToIpv4 } from '../../wire/translate-icmp.ts'
import { IPV4_PAYLOAD_BYTES_MAX, isFragment6, parsePacket6, translateToIpv4 } from '../../wire/translate.ts'
import { UDP_HEADER_OCTETS, udpChecksum } from '../../wire/udp.ts'
import {
  clearVirtio, GSO_NONE, GSO_TCPV4, translateVirtio, virtioChecksumStart, virtioGsoSize, virtioGsoType,
  virtioNeedsChecksum,
} from '../../wire/virtio.ts'
import { FLOW_BACKEND, FLOW_REPLY_PORTS, FLOW_SOURCE } from '../conntrack/memory.ts'
import { flowWord } from '../conntrack/table.ts'
import { DROP_MALFORMED, DROP_TOO_LARGE, DROP_VIP_PROTOCOL } from '../counters.ts'
import { VIRTUAL_MAC_HIGH } from '../fib/services.ts'
import { parseFrame } from '../frame.ts'
import type { Plane } from '../plane.ts'
import { noteTranslated } from './translation.ts'

const TTL = 64

/** The reason to drop plane.frame, an IPv6 packet of a client, or -1. Fills plane.translation.packet. */
export function requestFault(plane: Plane): number {
  const { frame } = plane
  const { packet } = plane.translation
  const { view } = plane.ring
  if (!parsePacket6(view, frame.l3At, frame.l3Octets, packet)) return DROP_VIP_PROTOCOL
  if (packet.offset + packet.l4Bytes > IPV4_PAYLOAD_BYTES_MAX) return DROP_TOO_LARGE
  const isOffloaded = virtioNeedsChecksum(view, frame.vnetAt)
  if (isOffloaded && (isFragment6(packet) || frame.at + virtioChecksumStart(view, frame.vnetAt) < packet.l4At
    || packet.l4At + packet.l4Bytes !== frame.at + frame.lengthOctets)) return DROP_MALFORMED
  if (packet.offset !== 0) return -1
  if (packet.protocol !== PROTOCOL_UDP) return packet.l4Bytes < TCP_HEADER_OCTETS ? DROP_MALFORMED : -1
  // IPv6 requires a UDP checksum. In IPv4, the backend would accept the datagram unchecked.
  return packet.l4Bytes < UDP_HEADER_OCTETS || udpChecksum(view, packet.l4At) === 0 ? DROP_MALFORMED : -1
}

/** Translates plane.frame, which has passed requestFault(), in place. Its virtio header stays where it is. */
export function translateRequest(plane: Plane, flow: number): void {
  const { flows, frame, translation } = plane
  const { view } = plane.ring
  const { id, packet } = translation
  const { vnetAt } = frame
  const isPartial = virtioNeedsChecksum(view, vnetAt) && frame.at + virtioChecksumStart(view, vnetAt) === packet.l4At
  let segmentBytes = packet.l4Bytes
  if (virtioGsoType(view, vnetAt) !== GSO_NONE) {
    const size = virtioGsoSize(view, vnetAt)
    segmentBytes = Math.min(segmentBytes, size
      + (packet.protocol === PROTOCOL_UDP ? UDP_HEADER_OCTETS : tcpHeaderOctets(view, packet.l4At, packet.l4Bytes)))
    translation.id += packet.l4Bytes / size | 0
  }
  translation.id = translation.id + 1 & 0xffff
  const at = translateToIpv4(view, packet, flowWord(flows, flow, FLOW_SOURCE), flowWord(flows, flow, FLOW_BACKEND),
    swapPorts(flowWord(flows, flow, FLOW_REPLY_PORTS)), id, segmentBytes, isPartial) - ETHER_HEADER_OCTETS
  translateVirtio(view, vnetAt, vnetAt, frame.at - at, GSO_TCPV4)
  replaceFrame(plane, at, packet.l4Bytes)
  frame.vnetAt = vnetAt
}

/** Replaces plane.frame, an ICMPv6 error about a reply of `flow`, with ICMP. Returns false if there is no such error. */
export function translateClientError(plane: Plane, flow: number): boolean {
  const { flows, frame } = plane
  const { output, packet } = plane.translation
  const { view } = plane.ring
  const node = flowWord(flows, flow, FLOW_SOURCE)
  const backend = flowWord(flows, flow, FLOW_BACKEND)
  const l3At = output + VNET_HEADER_OCTETS + ETHER_HEADER_OCTETS
  const bytes = !parseQuoted6(view, frame.l4At, frame.l4Octets, packet) ? NOT_TRANSLATED
    : translateErrorToIpv4(view, l3At + IPV4_HEADER_OCTETS, frame.l4At, frame.l4Octets, packet, backend, node,
      flowWord(flows, flow, FLOW_REPLY_PORTS))
  if (bytes === NOT_TRANSLATED) return false
  clearVirtio(view, output)
  writeIpv4Header(view, l3At, IPV4_HEADER_OCTETS + bytes, PROTOCOL_ICMP, TTL, 0, node, backend, 0, true)
  replaceFrame(plane, l3At - ETHER_HEADER_OCTETS, bytes)
  return true
}

function replaceFrame(plane: Plane, at: number, l4Bytes: number): void {
  const { frame } = plane
  const { view } = plane.ring
  const bytes = ETHER_HEADER_OCTETS + IPV4_HEADER_OCTETS + l4Bytes
  writeEtherHeader(view, at, frame.destinationHigh, frame.destinationLow, VIRTUAL_MAC_HIGH,
    ipv4Source(view, at + ETHER_HEADER_OCTETS), ETHERTYPE_IPV4)
  parseFrame(view, at, bytes, frame)
  noteTranslated(plane.translation, at, bytes, bytes, 0)
}
