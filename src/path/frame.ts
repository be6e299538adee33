// hot: the one reused record of a packet: its parsed headers, and what the steps of the path have found out about it
import {
  ETHERTYPE_IPV4, ETHERTYPE_IPV6, ETHER_HEADER_OCTETS, macHigh, macLow, typeFieldAt,
} from '../wire/ether.ts'
import {
  ipv4Destination, ipv4FragmentOffset, ipv4HeaderOctets, ipv4Identification, ipv4IsFragment, ipv4Protocol, ipv4Source,
  ipv4TotalOctets, PROTOCOL_TCP, PROTOCOL_UDP,
} from '../wire/ipv4.ts'
import {
  IPV6_FRAGMENT, IPV6_HEADER_OCTETS, IPV6_ROUTING, ipv6ExtensionAt, ipv6NextHeader, ipv6PayloadOctets, ipv6Upper,
  ipv6Word,
} from '../wire/ipv6.ts'
import { TCP_HEADER_OCTETS, tcpFlags } from '../wire/tcp.ts'
import { UDP_HEADER_OCTETS } from '../wire/udp.ts'
import { VIRTIO_HEADER_OCTETS } from '../wire/virtio.ts'
import { hash3 } from './hash.ts'

// Offsets in the routing and fragment headers: RFC 8200 sections 4.4 and 4.5.
const SEGMENTS_LEFT = 3
const FRAGMENT_ID = 4

/** The parsed headers of a frame. Numbers are 32-bit integers, and offsets are into the ring. */
type Headers = {
  at: number
  lengthOctets: number
  /** Its virtio header: right in front of it, or apart when another frame ends there. */
  vnetAt: number
  destinationHigh: number
  destinationLow: number
  sourceHigh: number
  sourceLow: number
  /** EtherType behind at most two VLAN tags; it may be that of a third. */
  etherType: number
  /** First octet behind the EtherType, and how many follow. */
  l3At: number
  l3Octets: number
  /** Header octets of a well-formed IPv4 or IPv6 packet, else 0. */
  ipHeaderOctets: number
  /** What follows the IP header, which may be an IPv6 extension header. -1: not IP, or an IPv4 fragment. */
  protocol: number
  l4At: number
  /** Octets of the IP payload. */
  l4Octets: number
  /**
   * The protocol that the datagram carries, in any of its fragments. -1 if it is not IP, if the extension headers are
   * malformed, or if a routing header names another final destination, which the checksum would cover.
   */
  upperProtocol: number
  /** Where the transport header begins. In a later IPv6 fragment, where the fragment header begins. */
  transportAt: number
  /** TCP or UDP if the packet has that whole header, as a first fragment may; otherwise -1. */
  portedProtocol: number
  /** 0 unless portedProtocol is TCP. */
  tcpFlags: number
  isFragment: boolean
  /** A fragment other than the first, which has no transport header. */
  isLaterFragment: boolean
}

/** What one step leaves for later ones. It survives parseFrame(), because a rewritten packet is parsed again. */
type Metadata = {
  /** Of a packet from the underlay: its VTEP, its outer TOS byte, and the row of that VTEP's traffic. */
  vtep: number
  outerTos: number
  vtepTraffic: number
  /** The row of the station that has its source MAC, or -1. */
  sourceStation: number
  /** Whether its inner checksum may have been left partial. */
  mayBePartial: boolean
  /** Whether it is a GSO packet from the underlay, whose virtio header is at plane.superframeVnet. */
  isSuperframe: boolean
  /** How many ports got it, if it is a GSO packet that crossed the underlay unsegmented. */
  unsegmentedCopies: number
  /** The trace mark for its VXLAN header, or 0. */
  mark: number
  /** Whether a trace collects its details: trace/details.ts. */
  isDetailed: boolean
  /** Its flow in the balancer, once that has been found. */
  flow: number
  /** Whether its source port is no longer the one with which it came from the tunnel. */
  isRemapped: boolean
  /** Whether it is the reply of a backend. Only then do the next fields hold its new addresses and ports. */
  isAnswer: boolean
  answerSource: number
  answerDestination: number
  answerPorts: number
}

export type Frame = Headers & Metadata

export function makeFrame(): Frame {
  return {
    vtep: 0, outerTos: 0, vtepTraffic: 0, sourceStation: -1, mayBePartial: false, isSuperframe: false,
    unsegmentedCopies: 0, mark: 0, isDetailed: false, flow: 0, isRemapped: false,
    isAnswer: false, answerSource: 0, answerDestination: 0, answerPorts: 0,
    at: 0, lengthOctets: 0, vnetAt: 0,
    destinationHigh: 0, destinationLow: 0, sourceHigh: 0, sourceLow: 0, etherType: 0,
    l3At: 0, l3Octets: 0, ipHeaderOctets: 0, protocol: -1, l4At: 0, l4Octets: 0,
    upperProtocol: -1, transportAt: 0, portedProtocol: -1, tcpFlags: 0, isFragment: false, isLaterFragment: false,
  }
}

/** Starts a new packet. No step has to clear what it has set. */
export function resetFrame(frame: Frame): void {
  frame.vtep = 0
  frame.outerTos = 0
  frame.vtepTraffic = 0
  frame.sourceStation = -1
  frame.mayBePartial = false
  frame.isSuperframe = false
  frame.unsegmentedCopies = 0
  frame.mark = 0
  frame.isDetailed = false
  frame.flow = 0
  frame.isRemapped = false
  frame.isAnswer = false
}

/** Fill `frame` from the octets at `at`. Answers false when it is too short to be Ethernet. */
export function parseFrame(view: DataView, at: number, lengthOctets: number,
  frame: Frame): boolean {
  if (lengthOctets < ETHER_HEADER_OCTETS) return false
  const typeAt = typeFieldAt(view, at, lengthOctets)
  if (typeAt < 0) return false
  frame.at = at
  frame.lengthOctets = lengthOctets
  frame.vnetAt = at - VIRTIO_HEADER_OCTETS
  frame.destinationHigh = macHigh(view, at)
  frame.destinationLow = macLow(view, at)
  frame.sourceHigh = macHigh(view, at + 6)
  frame.sourceLow = macLow(view, at + 6)
  frame.etherType = view.getUint16(typeAt)
  frame.l3At = typeAt + 2
  frame.l3Octets = at + lengthOctets - typeAt - 2
  frame.ipHeaderOctets = 0
  frame.protocol = -1
  frame.upperProtocol = -1
  frame.portedProtocol = -1
  frame.tcpFlags = 0
  frame.isFragment = false
  frame.isLaterFragment = false
  if (frame.etherType === ETHERTYPE_IPV4) parseIpv4(view, frame)
  else if (frame.etherType === ETHERTYPE_IPV6) parseIpv6(view, frame)
  if (!frame.isLaterFragment) parseTransport(view, frame)
  return true
}

function parseIpv4(view: DataView, frame: Frame): void {
  const header = ipv4HeaderOctets(view, frame.l3At, frame.l3Octets)
  if (header < 0) return
  frame.ipHeaderOctets = header
  frame.l4At = frame.l3At + header
  frame.l4Octets = ipv4TotalOctets(view, frame.l3At) - header
  frame.transportAt = frame.l4At
  frame.upperProtocol = ipv4Protocol(view, frame.l3At)
  if (ipv4IsFragment(view, frame.l3At)) {
    frame.isFragment = true
    frame.isLaterFragment = ipv4FragmentOffset(view, frame.l3At) !== 0
  } else frame.protocol = frame.upperProtocol
}

function parseIpv6(view: DataView, frame: Frame): void {
  const payload = ipv6PayloadOctets(view, frame.l3At, frame.l3Octets)
  if (payload < 0) return
  frame.ipHeaderOctets = IPV6_HEADER_OCTETS
  frame.l4At = frame.l3At + IPV6_HEADER_OCTETS
  frame.l4Octets = payload
  frame.protocol = ipv6NextHeader(view, frame.l3At)
  frame.transportAt = frame.l4At
  if (frame.protocol === PROTOCOL_TCP || frame.protocol === PROTOCOL_UDP) frame.upperProtocol = frame.protocol
  else parseExtensions(view, frame)
}

function parseExtensions(view: DataView, frame: Frame): void {
  const upper = ipv6Upper(view, frame.l3At, frame.l4Octets)
  const at = upper < 0 ? frame.l4At + frame.l4Octets : frame.l3At + (upper >> 8)
  frame.transportAt = at
  if (upper < 0) return
  frame.isLaterFragment = (upper & 0xff) === IPV6_FRAGMENT
  frame.isFragment = fragmentHeaderAt(view, frame) >= 0
  const routing = ipv6ExtensionAt(view, frame.l3At, at, IPV6_ROUTING)
  if (routing >= 0 && view.getUint8(routing + SEGMENTS_LEFT) !== 0) return
  frame.upperProtocol = frame.isLaterFragment ? view.getUint8(at) : upper & 0xff
}

function parseTransport(view: DataView, frame: Frame): void {
  const bytes = bytesFrom(frame, frame.transportAt)
  if (frame.upperProtocol === PROTOCOL_TCP && bytes >= TCP_HEADER_OCTETS) {
    frame.portedProtocol = PROTOCOL_TCP
    frame.tcpFlags = tcpFlags(view, frame.transportAt)
  } else if (frame.upperProtocol === PROTOCOL_UDP && bytes >= UDP_HEADER_OCTETS) frame.portedProtocol = PROTOCOL_UDP
}

/** The offset of the IPv6 fragment header, or -1. */
function fragmentHeaderAt(view: DataView, frame: Frame): number {
  return frame.isLaterFragment ? frame.transportAt : ipv6ExtensionAt(view, frame.l3At, frame.transportAt, IPV6_FRAGMENT)
}

/** The identification of a fragment. */
export function fragmentId(view: DataView, frame: Frame): number {
  return isIpv6(frame) ? view.getInt32(fragmentHeaderAt(view, frame) + FRAGMENT_ID)
    : ipv4Identification(view, frame.l3At)
}

export function isIpv6(frame: Frame): boolean {
  return frame.etherType === ETHERTYPE_IPV6
}

/** The bytes from `at` to the end of the packet. */
export function bytesFrom(frame: Frame, at: number): number {
  return frame.l4At + frame.l4Octets - at
}

/** Octets of the VLAN tags. */
export function tagOctets(frame: Frame): number {
  return frame.l3At - frame.at - ETHER_HEADER_OCTETS
}

/**
 * Hash of the flow that a frame belongs to: addresses, protocol and ports; all fragments of one
 * datagram hash alike, since none but the first shows ports. What is not IP hashes by its MACs.
 */
export function flowHash(view: DataView, frame: Frame): number {
  if (frame.ipHeaderOctets === 0) {
    return hash3(frame.etherType, frame.destinationLow ^ frame.destinationHigh, frame.sourceLow,
      frame.sourceHigh)
  }
  const ports = portsOf(view, frame)
  if (frame.etherType === ETHERTYPE_IPV4) {
    return hash3(frame.protocol, ipv4Source(view, frame.l3At), ipv4Destination(view, frame.l3At),
      ports)
  }
  const at = frame.l3At
  const source = ipv6Word(view, at, 0) ^ ipv6Word(view, at, 1) ^ ipv6Word(view, at, 2)
    ^ ipv6Word(view, at, 3)
  const destination = ipv6Word(view, at, 4) ^ ipv6Word(view, at, 5) ^ ipv6Word(view, at, 6)
    ^ ipv6Word(view, at, 7)
  return hash3(frame.protocol, source, destination, ports)
}

/** Both ports of TCP and UDP as one word, 0 for all else. */
function portsOf(view: DataView, frame: Frame): number {
  if (frame.protocol !== PROTOCOL_TCP && frame.protocol !== PROTOCOL_UDP) return 0
  return frame.l4Octets < 4 ? 0 : view.getInt32(frame.l4At)
}
