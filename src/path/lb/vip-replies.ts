// hot: what a virtual address answers itself: echoes, "unreachable", and resets of lost connections
import { VNET_HEADER_OCTETS } from '../../kernel/io/ring.ts'
import { complementSum, pseudoSumIpv4, pseudoSumIpv6, sumOctets, updateChecksum16 } from '../../wire/checksum.ts'
import { ETHER_HEADER_OCTETS, swapMacs, writeEtherHeader } from '../../wire/ether.ts'
import {
  ICMP_ECHO_REPLY, ICMP_HOST_UNREACHABLE_CODE, icmpIsError, icmpType, ICMPV6_ADDRESS_UNREACHABLE_CODE,
  ICMPV6_ECHO_REPLY, ICMPV6_UNREACHABLE, icmpv6IsError, packetTooBigOctets, unreachableOctets, writeIcmpv6Error,
  writeUnreachable,
} from '../../wire/icmp.ts'
import {
  IPV4_DESTINATION, IPV4_HEADER_OCTETS, IPV4_SOURCE, ipv4Destination, ipv4Source, PROTOCOL_ICMP, PROTOCOL_TCP,
  writeIpv4Header,
} from '../../wire/ipv4.ts'
import {
  IPV6_DESTINATION, IPV6_HEADER_OCTETS, IPV6_SOURCE, PROTOCOL_ICMPV6, writeIpv6Header,
} from '../../wire/ipv6.ts'
import {
  TCP_ACK, TCP_CHECKSUM_FIELD, TCP_FIN, TCP_HEADER_OCTETS, TCP_RST, TCP_SYN, tcpAcknowledgment, tcpDestinationPort,
  tcpHeaderOctets, tcpSequence, tcpSourcePort, writeTcpHeader,
} from '../../wire/tcp.ts'
import {
  COUNT_FLOWS_RESET, COUNT_VIP_ECHOED, COUNT_VIP_UNREACHABLE_LIMITED, COUNT_VIP_UNREACHABLE_SENT,
} from '../counters.ts'
import { bytesFrom, type Frame, isIpv6 } from '../frame.ts'
import { deliver, type Plane, sendTo } from '../plane.ts'
import { takeIcmpError } from '../shares/icmp-limit.ts'

const TTL = 64
const ICMP_CHECKSUM = 2

/** The protocol number of ICMP in the frame's family. */
export function icmpProtocol(frame: Frame): number {
  return isIpv6(frame) ? PROTOCOL_ICMPV6 : PROTOCOL_ICMP
}

/** Whether the ICMP or ICMPv6 message at `at` is an error. */
export function isIcmpError(view: DataView, frame: Frame, at: number): boolean {
  return isIpv6(frame) ? icmpv6IsError(icmpType(view, at)) : icmpIsError(icmpType(view, at))
}

/** Answer the echo request in plane.frame, or a fragment of one, in place. */
export function answerEcho(plane: Plane, slot: number): void {
  const { frame } = plane
  const view = plane.ring.view
  swapMacs(view, frame.at)
  // The sum of both stays as it is, and so do the checksums.
  if (isIpv6(frame)) swapWords(view, frame.l3At + IPV6_SOURCE, frame.l3At + IPV6_DESTINATION)
  else swapWords(view, frame.l3At + IPV4_SOURCE, frame.l3At + IPV4_DESTINATION)
  if (!frame.isLaterFragment) {
    const at = frame.transportAt
    const reply = isIpv6(frame) ? ICMPV6_ECHO_REPLY : ICMP_ECHO_REPLY
    // 0xffff is valid wherever 0 is, and it is the only valid checksum of a reply that is all zeros.
    view.setUint16(at + ICMP_CHECKSUM,
      updateChecksum16(view.getUint16(at + ICMP_CHECKSUM), icmpType(view, at) << 8, reply << 8) || 0xffff)
    view.setUint8(at, reply)
    plane.counters[COUNT_VIP_ECHOED]! += 1
  }
  deliver(plane, slot, frame)
}

/** Exchanges two adjacent fields of equal length. */
function swapWords(view: DataView, first: number, second: number): void {
  for (let n = 0; first + n < second; n += 4) {
    const word = view.getInt32(first + n)
    view.setInt32(first + n, view.getInt32(second + n))
    view.setInt32(second + n, word)
  }
}

/**
 * Tell the sender of plane.frame that nobody serves it (RFC 792, code 1; RFC 4443, code 3), at most ICMP_PER_SECOND.
 * An error is not answered, nor a later fragment: RFC 1122 section 3.2.2.
 */
export function answerUnreachable(plane: Plane, slot: number): void {
  const { frame } = plane
  const view = plane.ring.view
  const l4At = frame.transportAt
  if (frame.isLaterFragment) return
  if (frame.upperProtocol === icmpProtocol(frame) && bytesFrom(frame, l4At) > 0
    && isIcmpError(view, frame, l4At)) return
  if (!takeIcmpError(plane, slot)) {
    plane.counters[COUNT_VIP_UNREACHABLE_LIMITED]! += 1
    return
  }
  const original = bytesFrom(frame, frame.l3At)
  const octets = isIpv6(frame) ? packetTooBigOctets(original) : unreachableOctets(original)
  const at = beginAnswer(plane, octets, icmpProtocol(frame))
  if (isIpv6(frame)) {
    writeIcmpv6Error(view, at, ICMPV6_UNREACHABLE, ICMPV6_ADDRESS_UNREACHABLE_CODE, 0, frame.l3At, original,
      at - IPV6_HEADER_OCTETS + IPV6_SOURCE)
  } else writeUnreachable(view, at, ICMP_HOST_UNREACHABLE_CODE, frame.l3At, original)
  endAnswer(plane, slot, at + octets)
  plane.counters[COUNT_VIP_UNREACHABLE_SENT]! += 1
}

/**
 * Reset the connection of the TCP segment in plane.frame, of which nothing is known: so its client
 * begins anew, and does not wait. A reset is not answered: RFC 9293 section 3.10.7.1.
 */
export function answerReset(plane: Plane, slot: number): void {
  const { frame } = plane
  const view = plane.ring.view
  const l4At = frame.transportAt
  const bytes = bytesFrom(frame, l4At)
  const flags = frame.tcpFlags
  const head = tcpHeaderOctets(view, l4At, bytes)
  if ((flags & TCP_RST) !== 0 || head < 0) return
  const hasAck = (flags & TCP_ACK) !== 0
  const taken = bytes - head + ((flags & TCP_SYN) !== 0 ? 1 : 0)
    + ((flags & TCP_FIN) !== 0 ? 1 : 0)
  const at = beginAnswer(plane, TCP_HEADER_OCTETS, PROTOCOL_TCP)
  writeTcpHeader(view, at, tcpDestinationPort(view, l4At), tcpSourcePort(view, l4At),
    hasAck ? tcpAcknowledgment(view, l4At) : 0, hasAck ? 0 : (tcpSequence(view, l4At) + taken) | 0,
    TCP_HEADER_OCTETS, hasAck ? TCP_RST : TCP_RST | TCP_ACK, 0, 0)
  const pseudo = isIpv6(frame) ? pseudoSumIpv6(view, at - IPV6_HEADER_OCTETS, PROTOCOL_TCP, TCP_HEADER_OCTETS)
    : pseudoSumIpv4(view, at - IPV4_HEADER_OCTETS, PROTOCOL_TCP, TCP_HEADER_OCTETS)
  view.setUint16(at + TCP_CHECKSUM_FIELD,
    complementSum(sumOctets(view, at, TCP_HEADER_OCTETS, pseudo)))
  endAnswer(plane, slot, at + TCP_HEADER_OCTETS)
  plane.counters[COUNT_FLOWS_RESET]! += 1
}

/** Write the headers of an answer to plane.frame; answers where what IP carries is to stand. */
function beginAnswer(plane: Plane, l4Octets: number, protocol: number): number {
  const { frame } = plane
  const view = plane.ring.view
  const at = plane.scratch + VNET_HEADER_OCTETS
  plane.ring.octets.fill(0, plane.scratch, at)
  writeEtherHeader(view, at, frame.sourceHigh, frame.sourceLow, frame.destinationHigh,
    frame.destinationLow, frame.etherType)
  if (isIpv6(frame)) {
    writeIpv6Header(view, at + ETHER_HEADER_OCTETS, l4Octets, protocol, TTL, 0, 0, frame.l3At + IPV6_DESTINATION,
      frame.l3At + IPV6_SOURCE)
    return at + ETHER_HEADER_OCTETS + IPV6_HEADER_OCTETS
  }
  writeIpv4Header(view, at + ETHER_HEADER_OCTETS, IPV4_HEADER_OCTETS + l4Octets, protocol, TTL, 0,
    ipv4Destination(view, frame.l3At), ipv4Source(view, frame.l3At), 0, true)
  return at + ETHER_HEADER_OCTETS + IPV4_HEADER_OCTETS
}

function endAnswer(plane: Plane, slot: number, end: number): void {
  const at = plane.scratch + VNET_HEADER_OCTETS
  sendTo(plane, slot, at, end - at)
}
