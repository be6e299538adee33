// hot: turns the IPv4 replies of a backend into IPv6 for a client of a published port, and writes them to the host
//
// The IPv6 header does not fit in place, so each write gathers new headers and the payload where it is.
import { VNET_HEADER_OCTETS } from '../../kernel/io/ring.ts'
import { complementSum } from '../../wire/checksum.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV6, writeEtherHeader } from '../../wire/ether.ts'
import {
  ipv4Destination, ipv4DontFragment, ipv4FragmentOffset, ipv4Identification, ipv4MoreFragments, ipv4Protocol, ipv4Source,
  PROTOCOL_ICMP, PROTOCOL_UDP,
} from '../../wire/ipv4.ts'
import { IPV6_HEADER_OCTETS, IPV6_MTU_MIN_OCTETS } from '../../wire/ipv6.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { lowerTcpMss } from '../../wire/tcp-options.ts'
import { TCP_HEADER_OCTETS, tcpHeaderOctets } from '../../wire/tcp.ts'
import { NOT_TRANSLATED, translateErrorToIpv6 } from '../../wire/translate-icmp.ts'
import {
  addressSum4, addressSum6, FRAGMENT_HEADER_BYTES, IPV4_PAYLOAD_BYTES_MAX, rewriteTransport, writeFragmentFor, writeIpv6For,
} from '../../wire/translate.ts'
import {
  UDP_CHECKSUM_FIELD, UDP_HEADER_OCTETS, udpChecksum, udpChecksumOnWire, udpOctets, writeUdpHeader,
} from '../../wire/udp.ts'
import {
  clearVirtio, GSO_NONE, GSO_TCPV6, translateVirtio, virtioChecksumOffset, virtioChecksumStart, virtioGsoSize,
  virtioGsoType, virtioNeedsChecksum,
} from '../../wire/virtio.ts'
import { writeClient, writeVirtual } from '../conntrack/addresses.ts'
import { FLOW_PORTS } from '../conntrack/memory.ts'
import { flowWord } from '../conntrack/table.ts'
import { COUNT_MSS_CLAMPED, COUNT_TAP_OUT, DROP_MALFORMED, DROP_VIP_PROTOCOL } from '../counters.ts'
import { NETWORK_MTU, PORT_NETWORK } from '../fib/image.ts'
import { networkWord, portWord } from '../fib/tables.ts'
import type { Frame } from '../frame.ts'
import { hasSyn } from '../mss.ts'
import { isPartial } from '../offload/partial-checksum.ts'
import { countFrame, drop, gatherTo, type Plane, sendTo } from '../plane.ts'
import { noteTranslated } from './translation.ts'

/** From Translation.output to the IPv6 header. */
const L3 = VNET_HEADER_OCTETS + ETHER_HEADER_OCTETS
/** The most that fits every IPv6 path, without and with a fragment header. */
const WHOLE_BYTES_MAX = IPV6_MTU_MIN_OCTETS - IPV6_HEADER_OCTETS
const FRAGMENT_BYTES_MAX = WHOLE_BYTES_MAX - FRAGMENT_HEADER_BYTES

/**
 * Whether a UDP datagram of this size in `frame` is fragmented: without DF, its sender expects routers to do that, and
 * IPv6 routers do not (RFC 7915 section 4.1). TCP relies on the MSS and on path MTU discovery.
 */
export function needsFragments(view: DataView, frame: Frame, l4Bytes: number): boolean {
  return l4Bytes > WHOLE_BYTES_MAX && frame.protocol === PROTOCOL_UDP && !ipv4DontFragment(view, frame.l3At)
}

/** Writes `frame`, a reply of `flow` or an ICMP error about it, to the host. Its virtio header has been written. */
export function deliverTranslated(plane: Plane, frame: Frame, flow: number): void {
  const { view } = plane.ring
  const { l4At, l4Octets, vnetAt } = frame
  const ports = beginReply(plane, frame, flow)
  if (frame.protocol === PROTOCOL_ICMP) return deliverError(plane, frame, swapPorts(ports))
  const isOffloaded = virtioNeedsChecksum(view, vnetAt)
  if (isOffloaded && (frame.protocol < 0 || frame.at + virtioChecksumStart(view, vnetAt) < l4At
    || l4At + l4Octets !== frame.at + frame.lengthOctets)) return drop(plane, DROP_MALFORMED)
  if (frame.protocol < 0) return deliverFragment(plane, frame, ports)
  if (virtioGsoType(view, vnetAt) !== GSO_NONE) {
    const segmentBytes = Math.min(l4Octets, UDP_HEADER_OCTETS + virtioGsoSize(view, vnetAt))
    if (needsFragments(view, frame, segmentBytes)) return deliverSegments(plane, frame, ports)
  } else if (needsFragments(view, frame, l4Octets)) {
    if (isOffloaded) completeChecksum(plane, frame)
    if (!rewriteWhole(plane, frame, ports, false)) return drop(plane, DROP_MALFORMED)
    return sendFragments(plane, frame, l4At, l4Octets, 0, false, 0)
  }
  if (hasSyn(frame)) clampMss(plane, frame)
  if (!rewriteWhole(plane, frame, ports, isPartial(view, frame))) return drop(plane, DROP_MALFORMED)
  sendPiece(plane, writeHeaders(plane, frame), l4At, l4Octets)
}

/**
 * For GRO: `frame` is only the headers of a GRO packet, up to `headBytes`. Writes the translated headers, after their
 * virtio header, at Translation.output.
 */
export function translateBundleHead(plane: Plane, frame: Frame, headBytes: number, flow: number): void {
  const { octets } = plane.ring
  rewriteWhole(plane, frame, beginReply(plane, frame, flow), true)
  const shift = plane.translation.output + L3 + writeHeaders(plane, frame) - frame.l4At
  for (let at = frame.l4At; at < frame.at + headBytes; at++) octets[at + shift] = octets[at]!
}

/** Writes the addresses and the Ethernet header of a reply, and returns its ports. */
function beginReply(plane: Plane, frame: Frame, flow: number): number {
  const { flows } = plane
  const { view } = plane.ring
  const { addresses, output } = plane.translation
  writeVirtual(flows, flow, view, addresses)
  writeClient(flows, flow, view, addresses + 16)
  writeEtherHeader(view, output + VNET_HEADER_OCTETS, frame.destinationHigh, frame.destinationLow, frame.sourceHigh,
    frame.sourceLow, ETHERTYPE_IPV6)
  return swapPorts(flowWord(flows, flow, FLOW_PORTS))
}

/** Writes the virtio and IPv6 headers, and returns the length of the latter. */
function writeHeaders(plane: Plane, frame: Frame): number {
  const { view } = plane.ring
  const { addresses, output } = plane.translation
  translateVirtio(view, output, frame.vnetAt, ETHER_HEADER_OCTETS + IPV6_HEADER_OCTETS - (frame.l4At - frame.at), GSO_TCPV6)
  return writeIpv6For(view, output + L3, frame.l3At, addresses, frame.l4Octets)
}

/** The client's segments must fit the host's device while they are still IPv6. */
function clampMss(plane: Plane, frame: Frame): void {
  const { tables } = plane
  const { view } = plane.ring
  const mtu = networkWord(tables, portWord(tables, tables.hostSlot, PORT_NETWORK), NETWORK_MTU)
  const headerBytes = tcpHeaderOctets(view, frame.l4At, frame.l4Octets)
  if (headerBytes >= 0 && lowerTcpMss(view, frame.l4At, headerBytes, mtu - IPV6_HEADER_OCTETS - TCP_HEADER_OCTETS,
    isPartial(view, frame))) plane.counters[COUNT_MSS_CLAMPED]! += 1
}

function rewrite(plane: Plane, frame: Frame, ports: number, hasPartialSum: boolean): void {
  const { view } = plane.ring
  rewriteTransport(view, frame.l4At, frame.l4Octets, ipv4Protocol(view, frame.l3At),
    addressSum4(ipv4Source(view, frame.l3At), ipv4Destination(view, frame.l3At)),
    addressSum6(view, plane.translation.addresses), ports, hasPartialSum)
}

/** As rewrite(), and adds the UDP checksum that only IPv4 may omit. Returns false if the UDP length is invalid. */
function rewriteWhole(plane: Plane, frame: Frame, ports: number, hasPartialSum: boolean): boolean {
  const { view } = plane.ring
  rewrite(plane, frame, ports, hasPartialSum)
  if (hasPartialSum || frame.protocol !== PROTOCOL_UDP || udpChecksum(view, frame.l4At) !== 0) return true
  const bytes = udpOctets(view, frame.l4At, frame.l4Octets)
  if (bytes >= 0) addUdpChecksum(plane, frame.l4At, bytes)
  return bytes >= 0
}

function addUdpChecksum(plane: Plane, at: number, bytes: number): void {
  const { ring } = plane
  const pseudo = addressSum6(ring.view, plane.translation.addresses) + PROTOCOL_UDP + bytes
  ring.view.setUint16(at + UDP_CHECKSUM_FIELD, udpChecksumOnWire(complementSum(pseudo + ring.sum(at, bytes))))
}

function completeChecksum(plane: Plane, frame: Frame): void {
  const { ring } = plane
  const start = frame.at + virtioChecksumStart(ring.view, frame.vnetAt)
  ring.view.setUint16(start + virtioChecksumOffset(ring.view, frame.vnetAt),
    udpChecksumOnWire(complementSum(ring.sum(start, frame.l4At + frame.l4Octets - start))))
}

function deliverFragment(plane: Plane, frame: Frame, ports: number): void {
  const { view } = plane.ring
  const offset = ipv4FragmentOffset(view, frame.l3At)
  if (offset + frame.l4Octets > IPV4_PAYLOAD_BYTES_MAX) return drop(plane, DROP_MALFORMED)
  if (offset === 0) {
    // A missing checksum cannot be computed from one fragment: RFC 7915 section 4.5.
    if (ipv4Protocol(view, frame.l3At) === PROTOCOL_UDP && udpChecksum(view, frame.l4At) === 0) {
      return drop(plane, DROP_VIP_PROTOCOL)
    }
    rewrite(plane, frame, ports, false)
  }
  sendFragments(plane, frame, frame.l4At, frame.l4Octets, offset, ipv4MoreFragments(view, frame.l3At), 0)
}

/** Splits a UDP GSO packet. The header of each datagram overwrites the end of the previous one, which has been sent. */
function deliverSegments(plane: Plane, frame: Frame, ports: number): void {
  const { view } = plane.ring
  const size = virtioGsoSize(view, frame.vnetAt)
  const end = frame.l4At + frame.l4Octets
  for (let at = frame.l4At, index = 0; at + UDP_HEADER_OCTETS < end; at += size, index++) {
    const bytes = Math.min(UDP_HEADER_OCTETS + size, end - at)
    writeUdpHeader(view, at, ports >>> 16, ports & 0xffff, bytes, 0)
    addUdpChecksum(plane, at, bytes)
    sendFragments(plane, frame, at, bytes, 0, false, index)
    plane.writes?.flush()
  }
}

/**
 * Sends a datagram, or the part of it that starts at `offset`, in packets of at most 1,280 bytes.
 * @param index of the datagram in a GSO packet
 */
function sendFragments(plane: Plane, frame: Frame, at: number, bytes: number, offset: number, hasMore: boolean,
  index: number): void {
  const { view } = plane.ring
  const { addresses, output } = plane.translation
  clearVirtio(view, output)
  if (frame.protocol >= 0 && bytes <= WHOLE_BYTES_MAX) {
    return sendPiece(plane, writeIpv6For(view, output + L3, frame.l3At, addresses, bytes), at, bytes)
  }
  // All backends reply from the same IPv6 address, so their identifications are kept distinct.
  const id = ipv4Source(view, frame.l3At) << 16 | ipv4Identification(view, frame.l3At) + index & 0xffff
  let done = 0
  do {
    const part = Math.min(FRAGMENT_BYTES_MAX, bytes - done)
    sendPiece(plane, writeFragmentFor(view, output + L3, frame.l3At, addresses, part, offset + done,
      hasMore || done + part < bytes, id), at + done, part)
    done += part
  } while (done < bytes)
}

function sendPiece(plane: Plane, ipHeaderBytes: number, at: number, bytes: number): void {
  const { translation } = plane
  const headBytes = ETHER_HEADER_OCTETS + ipHeaderBytes
  plane.onePieceAt[0] = at
  plane.onePieceOctets[0] = bytes
  noteTranslated(translation, translation.output + VNET_HEADER_OCTETS, headBytes + bytes, headBytes, at)
  if (gatherTo(plane, plane.tables.hostSlot, translation.output, VNET_HEADER_OCTETS + headBytes, plane.onePieceAt,
    plane.onePieceOctets, 0, 1, 1)) countFrame(plane.counters, COUNT_TAP_OUT, headBytes + bytes)
}

/** @param ports as the client sent them */
function deliverError(plane: Plane, frame: Frame, ports: number): void {
  const { ring, translation } = plane
  const { addresses, output } = translation
  if (ring.sum(frame.l4At, frame.l4Octets) !== 0xffff) return drop(plane, DROP_MALFORMED)
  const bytes = translateErrorToIpv6(ring.view, output + L3, frame.l3At, frame.l4At, frame.l4Octets, addresses, ports)
  if (bytes === NOT_TRANSLATED) return drop(plane, DROP_VIP_PROTOCOL)
  const frameBytes = ETHER_HEADER_OCTETS + bytes
  clearVirtio(ring.view, output)
  noteTranslated(translation, output + VNET_HEADER_OCTETS, frameBytes, frameBytes, 0)
  sendTo(plane, plane.tables.hostSlot, output + VNET_HEADER_OCTETS, frameBytes)
}
