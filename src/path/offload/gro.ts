// hot: GRO: consecutive segments of a flow from the tunnel, put together for one write to a TAP
//
// The counterpart of gso.ts, by the rules of the kernel's own (tcp_gro_receive, udp_gro_receive in
// net/ipv4): same addresses, ports and header fields, TCP segments that follow one another, equal
// size but for the last. All else passes singly, and never overtakes its own flow: a frame that
// fits no bundle first lets go of the one that its flow may be in.
import { foldSum, pseudoSumIpv4, pseudoSumIpv6 } from '../../wire/checksum.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV4, ETHERTYPE_IPV6 } from '../../wire/ether.ts'
import { IPV4_HEADER_OCTETS, PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { PROTOCOL_ICMPV6 } from '../../wire/ipv6.ts'
import {
  setTcpFlags, TCP_ACK, TCP_CHECKSUM_FIELD, TCP_CWR, TCP_FIN, TCP_PSH, TCP_RST, TCP_SYN, TCP_URG,
  tcpFlags, tcpHeaderOctets, tcpSequence,
} from '../../wire/tcp.ts'
import { HEADER_GROWTH_BYTES } from '../../wire/translate.ts'
import { UDP_CHECKSUM_FIELD, UDP_HEADER_OCTETS, udpChecksum, udpOctets } from '../../wire/udp.ts'
import {
  GSO_NONE, GSO_TCPV4, GSO_TCPV6, GSO_UDP, VIRTIO_HEADER_OCTETS, virtioNeedsChecksum,
  writeVirtioGso,
} from '../../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS } from '../../wire/vxlan.ts'
import { FLOW_CLIENT } from '../conntrack/memory.ts'
import { flowWord, isTranslated } from '../conntrack/table.ts'
import { COUNT_COALESCED, COUNT_TAP_OUT, DROP_INGRESS_NO_FLOW } from '../counters.ts'
import { flowHash, type Frame, parseFrame, resetFrame } from '../frame.ts'
import { applyAnswer } from '../lb/reverse-nat.ts'
import { deliverTranslated, needsFragments, translateBundleHead } from '../lb/translate-reply.ts'
import { deliver, gatherTo, HEAD_LEAD_OCTETS, type Plane } from '../plane.ts'
import { BUNDLE_PIECES_MAX, BUNDLES } from './gro-state.ts'
import { prepareForPort } from './partial-checksum.ts'

const IP_OCTETS_MAX = 65_535
/** Datagrams in one UDP bundle: UDP_GRO_CNT_MAX of the kernel. */
const UDP_BUNDLE_MAX = 64
const NEVER_BUNDLED = TCP_URG | TCP_RST | TCP_SYN | TCP_FIN | TCP_CWR

// Offsets from a frame's first octet; bundles have no VLAN tags and no IP options.
const IPV4_L4 = ETHER_HEADER_OCTETS + IPV4_HEADER_OCTETS
const IPV4_TOTAL = 16
const IPV4_ID = 18
const IPV4_FLAGS = 20
const IPV4_PROTOCOL = 23
const IPV4_CHECKSUM = 24
const DONT_FRAGMENT = 0x4000
const IPV6_PAYLOAD = 18
const IPV6_NEXT_HEADER = 20
// Offsets from the TCP or UDP header.
const TCP_SEQUENCE = 4
const UDP_LENGTH = 4

/** Deliver plane.frame, which came from the tunnel, to a local port: now, or with its bundle. */
export function deliverBundled(plane: Plane, slot: number): void {
  const { frame, bundles } = plane
  const view = plane.ring.view
  if (frame.ipHeaderOctets === 0) return deliverSingle(plane, slot, frame)
  // A fragment, or what stands behind an extension header, may belong to any flow.
  if (!showsFlow(frame)) {
    closeBundles(plane)
    return deliverSingle(plane, slot, frame)
  }
  const key = flowHash(view, frame) & (BUNDLES - 1)
  const type = bundleType(plane)
  if (bundles.count[key] !== 0) {
    const isAlike = type === bundles.type[key] && slot === bundles.slot[key]
      && frame.mayBePartial === (bundles.partial[key] !== 0)
    const payload = isAlike ? continuation(plane, key, frame.at, frame.lengthOctets) : -1
    if (payload >= 0) return append(plane, key, frame.at, payload)
    flushBundle(plane, key)
  }
  if (type === GSO_NONE || isPushed(frame)) return deliverSingle(plane, slot, frame)
  begin(plane, key, slot, type)
}

/**
 * The short way for the datagram at `at`: it goes on where the latest bundle ends, from the same
 * VTEP, with the same outer TOS octet and VXLAN header. All that would be looked up for it has been
 * for the bundle's first frame, a moment ago. Answers false when it must go the long way.
 */
export function continueLatest(plane: Plane, at: number, lengthOctets: number): boolean {
  const { bundles } = plane
  const key = bundles.latest[0]!
  if (key < 0 || bundles.latestSource[0] !== plane.frame.vtep || bundles.latestTos[0] !== plane.frame.outerTos) {
    return false
  }
  const view = plane.ring.view
  const header = bundles.at[key]! - VXLAN_HEADER_OCTETS
  if (view.getInt32(at) !== view.getInt32(header)
    || view.getInt32(at + 4) !== view.getInt32(header + 4)) return false
  const frameAt = at + VXLAN_HEADER_OCTETS
  const payload = continuation(plane, key, frameAt, lengthOctets)
  if (payload < 0) return false
  append(plane, key, frameAt, payload)
  return true
}

/** Whether the ports stand where they are looked for, or there are none. */
function showsFlow(frame: Frame): boolean {
  if (frame.etherType !== ETHERTYPE_IPV6) return frame.protocol >= 0
  return frame.protocol === PROTOCOL_TCP || frame.protocol === PROTOCOL_UDP
    || frame.protocol === PROTOCOL_ICMPV6
}

/** Let go of everything: at the end of a batch nothing may wait. */
export function flushBundles(plane: Plane): void {
  closeBundles(plane)
  plane.writes?.flush()
}

function closeBundles(plane: Plane): void {
  if (plane.bundles.open[0] === 0) return
  for (let key = 0; key < BUNDLES; key++) {
    if (plane.bundles.count[key] !== 0) flushBundle(plane, key)
  }
}

function begin(plane: Plane, key: number, slot: number, type: number): void {
  const { frame, bundles } = plane
  const head = l4HeadOctets(plane.ring.view, frame)
  const payload = frame.l4Octets - head
  bundles.slot[key] = slot
  bundles.type[key] = type
  bundles.at[key] = frame.at
  bundles.lengthOctets[key] = frame.lengthOctets
  bundles.l4At[key] = frame.l4At
  bundles.headOctets[key] = frame.l4At + head - frame.at
  bundles.size[key] = payload
  bundles.octets[key] = payload
  bundles.count[key] = 1
  bundles.verified[key] = 0
  bundles.partial[key] = frame.mayBePartial ? 1 : 0
  bundles.isAnswer[key] = frame.isAnswer ? 1 : 0
  if (frame.isAnswer) {
    bundles.answerSource[key] = frame.answerSource
    bundles.answerDestination[key] = frame.answerDestination
    bundles.answerPorts[key] = frame.answerPorts
    bundles.answerFlow[key] = frame.flow
  }
  bundles.flags[key] = 0
  bundles.sequence[key] = type === GSO_UDP ? 0
    : (tcpSequence(plane.ring.view, frame.l4At) + payload) | 0
  bundles.pieceAt[key * BUNDLE_PIECES_MAX] = frame.l4At + head
  bundles.pieceOctets[key * BUNDLE_PIECES_MAX] = payload
  bundles.open[0]! += 1
  // continueLatest() compares headers as they arrive, and the new port can be that of another conversation.
  bundles.latest[0] = frame.isRemapped ? -1 : key
  bundles.latestSource[0] = frame.vtep
  bundles.latestTos[0] = frame.outerTos
  bundles.latestTraffic[0] = frame.vtepTraffic
}

function append(plane: Plane, key: number, at: number, payload: number): void {
  const { bundles } = plane
  const count = bundles.count[key]!
  const piece = key * BUNDLE_PIECES_MAX + count
  bundles.pieceAt[piece] = at + bundles.headOctets[key]!
  bundles.pieceOctets[piece] = payload
  bundles.octets[key]! += payload
  bundles.count[key] = count + 1
  if (bundles.type[key] !== GSO_UDP) {
    const l4At = at + bundles.l4At[key]! - bundles.at[key]!
    bundles.sequence[key] = (bundles.sequence[key]! + payload) | 0
    bundles.flags[key]! |= tcpFlags(plane.ring.view, l4At) & TCP_PSH
  }
  // A shorter one is the last that a bundle can take, and what is pushed is wanted now.
  if (payload < bundles.size[key]! || bundles.flags[key] !== 0) flushBundle(plane, key)
}

function flushBundle(plane: Plane, key: number): void {
  const { bundles, bundleFrame } = plane
  const count = bundles.count[key]!
  bundles.count[key] = 0
  bundles.open[0]! -= 1
  if (bundles.latest[0] === key) bundles.latest[0] = -1
  restoreFirst(plane, key)
  if (isTranslatedAnswer(plane, bundleFrame)) return flushTranslated(plane, key, count)
  if (count === 1) return deliverSingle(plane, bundles.slot[key]!, bundleFrame)
  // The first frame's headers stand for all, and writeHead() replaces both checksums.
  if (bundleFrame.isAnswer) applyAnswer(plane, bundleFrame, false)
  writeHead(plane, key)
  sendBundle(plane, key, count, plane.bundleHead + HEAD_LEAD_OCTETS - VIRTIO_HEADER_OCTETS, bundles.headOctets[key]!)
}

/** Fills plane.bundleFrame with the first frame of a bundle. plane.frame may be in use for a later packet. */
function restoreFirst(plane: Plane, key: number): void {
  const { bundles, bundleFrame } = plane
  resetFrame(bundleFrame)
  parseFrame(plane.ring.view, bundles.at[key]!, bundles.lengthOctets[key]!, bundleFrame)
  bundleFrame.mayBePartial = bundles.partial[key] !== 0
  if (bundles.isAnswer[key] === 0) return
  bundleFrame.isAnswer = true
  bundleFrame.flow = bundles.answerFlow[key]!
  bundleFrame.answerSource = bundles.answerSource[key]!
  bundleFrame.answerDestination = bundles.answerDestination[key]!
  bundleFrame.answerPorts = bundles.answerPorts[key]!
}

/** As the rest of flushBundle(), for IPv4 replies to an IPv6 client. */
function flushTranslated(plane: Plane, key: number, count: number): void {
  const { bundles, bundleFrame, flows } = plane
  const flow = bundles.answerFlow[key]!
  // While the bundle waited, the row may have been given to another flow.
  if (flowWord(flows, flow, FLOW_CLIENT) !== bundles.answerDestination[key]) {
    plane.counters[DROP_INGRESS_NO_FLOW]! += count
    return
  }
  if (count === 1) return deliverSingle(plane, bundles.slot[key]!, bundleFrame)
  const headOctets = bundles.headOctets[key]!
  writeHead(plane, key)
  parseFrame(plane.ring.view, plane.bundleHead + HEAD_LEAD_OCTETS, headOctets + bundles.octets[key]!, bundleFrame)
  translateBundleHead(plane, bundleFrame, headOctets, flow)
  sendBundle(plane, key, count, plane.translation.output, headOctets + HEADER_GROWTH_BYTES)
}

/** @param head the virtio header, followed by `headOctets` of headers */
function sendBundle(plane: Plane, key: number, count: number, head: number, headOctets: number): void {
  const { bundles } = plane
  const sent = gatherTo(plane, bundles.slot[key]!, head, VIRTIO_HEADER_OCTETS + headOctets,
    bundles.pieceAt, bundles.pieceOctets, key * BUNDLE_PIECES_MAX, count, count)
  if (!sent) return
  plane.counters[COUNT_TAP_OUT]! += count
  plane.counters[COUNT_TAP_OUT + 1]! += count * headOctets + bundles.octets[key]!
  plane.counters[COUNT_COALESCED]! += count - 1
}

/** One header for all: the first frame's, with the lengths of the whole and a partial checksum. */
function writeHead(plane: Plane, key: number): void {
  const { bundles, bundleFrame, ring } = plane
  const view = ring.view
  const at = plane.bundleHead + HEAD_LEAD_OCTETS
  const headOctets = bundles.headOctets[key]!
  for (let i = 0; i < headOctets; i++) ring.octets[at + i] = ring.octets[bundleFrame.at + i]!
  const l3At = at + ETHER_HEADER_OCTETS
  const l4At = at + bundleFrame.l4At - bundleFrame.at
  const l4Octets = at + headOctets - l4At + bundles.octets[key]!
  let pseudo: number
  if (bundleFrame.etherType === ETHERTYPE_IPV6) {
    view.setUint16(at + IPV6_PAYLOAD, l4Octets)
    pseudo = pseudoSumIpv6(view, l3At, bundleFrame.protocol, l4Octets)
  } else {
    view.setUint16(at + IPV4_TOTAL, IPV4_HEADER_OCTETS + l4Octets)
    view.setUint16(at + IPV4_CHECKSUM, 0)
    view.setUint16(at + IPV4_CHECKSUM, ~ring.sum(l3At, IPV4_HEADER_OCTETS) & 0xffff)
    pseudo = pseudoSumIpv4(view, l3At, bundleFrame.protocol, l4Octets)
  }
  const isTcp = bundles.type[key] !== GSO_UDP
  const field = isTcp ? TCP_CHECKSUM_FIELD : UDP_CHECKSUM_FIELD
  if (isTcp) setTcpFlags(view, l4At, tcpFlags(view, l4At) | bundles.flags[key]!)
  else view.setUint16(l4At + UDP_LENGTH, l4Octets)
  view.setUint16(l4At + field, foldSum(pseudo))
  writeVirtioGso(view, at - VIRTIO_HEADER_OCTETS, bundles.type[key]!, bundles.size[key]!,
    headOctets, l4At - at, field)
}

function deliverSingle(plane: Plane, slot: number, frame: Frame): void {
  prepareForPort(plane, frame)
  if (isTranslatedAnswer(plane, frame)) return deliverTranslated(plane, frame, frame.flow)
  if (frame.isAnswer) applyAnswer(plane, frame, virtioNeedsChecksum(plane.ring.view, frame.vnetAt))
  deliver(plane, slot, frame)
}

function isTranslatedAnswer(plane: Plane, frame: Frame): boolean {
  return frame.isAnswer && isTranslated(plane.flows, frame.flow)
}

/** How plane.frame could be bundled, or GSO_NONE. */
function bundleType(plane: Plane): number {
  const { frame, offload } = plane
  const view = plane.ring.view
  if (frame.l3At !== frame.at + ETHER_HEADER_OCTETS || frame.isSuperframe) return GSO_NONE
  const isV4 = frame.etherType === ETHERTYPE_IPV4
  if (isV4 && frame.ipHeaderOctets !== IPV4_HEADER_OCTETS) return GSO_NONE
  if (frame.protocol === PROTOCOL_TCP) {
    if (!offload.tcp) return GSO_NONE
    const head = tcpHeaderOctets(view, frame.l4At, frame.l4Octets)
    if (head < 0 || head === frame.l4Octets) return GSO_NONE
    const flags = frame.tcpFlags
    if ((flags & NEVER_BUNDLED) !== 0 || (flags & TCP_ACK) === 0) return GSO_NONE
    return isV4 ? GSO_TCPV4 : GSO_TCPV6
  }
  if (frame.protocol !== PROTOCOL_UDP || !offload.udp) return GSO_NONE
  if (udpOctets(view, frame.l4At, frame.l4Octets) !== frame.l4Octets) return GSO_NONE
  if (frame.l4Octets === UDP_HEADER_OCTETS || udpChecksum(view, frame.l4At) === 0) return GSO_NONE
  return isTranslatedAnswer(plane, frame) && needsFragments(view, frame, frame.l4Octets) ? GSO_NONE : GSO_UDP
}

/** The sender wants it delivered at once, and nothing waits for it: so it is. */
function isPushed(frame: Frame): boolean {
  return (frame.tcpFlags & TCP_PSH) !== 0
}

/** Octets of the TCP or UDP header. */
function l4HeadOctets(view: DataView, frame: Frame): number {
  return frame.protocol === PROTOCOL_TCP ? tcpHeaderOctets(view, frame.l4At, frame.l4Octets)
    : UDP_HEADER_OCTETS
}

/**
 * Payload octets of the frame at `at` when it goes on where the bundle ends, in all that one header
 * can say for both; else -1. Nothing else is known of the frame, so this is also the short way of
 * segments that follow one another in a train.
 */
function continuation(plane: Plane, key: number, at: number, lengthOctets: number): number {
  const { bundles } = plane
  const view = plane.ring.view
  const first = bundles.at[key]!
  const headOctets = bundles.headOctets[key]!
  const isTcp = bundles.type[key] !== GSO_UDP
  const l4 = bundles.l4At[key]! - first
  if (lengthOctets <= headOctets || !sameHeaders(view, at, first, l4, headOctets, isTcp)) return -1
  const l4Octets = l4 === IPV4_L4 ? view.getUint16(at + IPV4_TOTAL) - IPV4_HEADER_OCTETS
    : view.getUint16(at + IPV6_PAYLOAD)
  const payload = l4Octets - (headOctets - l4)
  if (payload <= 0 || l4 + l4Octets > lengthOctets || payload > bundles.size[key]!) return -1
  if (headOctets - ETHER_HEADER_OCTETS + bundles.octets[key]! + payload > IP_OCTETS_MAX) return -1
  const count = bundles.count[key]!
  if (isTcp) {
    if (count === BUNDLE_PIECES_MAX) return -1
    if (view.getInt32(at + l4 + TCP_SEQUENCE) !== bundles.sequence[key]) return -1
  } else {
    if (count === UDP_BUNDLE_MAX || view.getUint16(at + l4 + UDP_CHECKSUM_FIELD) === 0) return -1
    if (view.getUint16(at + l4 + UDP_LENGTH) !== l4Octets) return -1
  }
  if (l4 === IPV4_L4 && !keepsIdentification(view, at, first, count)) return -1
  return verify(plane, key, at, l4, l4Octets) ? payload : -1
}

/**
 * Whoever takes the bundle apart counts identifications up from the first one. Nobody may change
 * that of a packet that may be fragmented; that of any other means nothing: RFC 6864 section 4.
 */
function keepsIdentification(view: DataView, at: number, first: number, count: number): boolean {
  if ((view.getUint16(at + IPV4_FLAGS) & DONT_FRAGMENT) !== 0) return true
  const step = view.getUint16(at + IPV4_ID) - view.getUint16(first + IPV4_ID)
  return (step & 0xffff) === count
}

/** Ethernet, IP, ports, and of TCP acknowledgment, window, flags but PSH, and options. */
function sameHeaders(view: DataView, at: number, other: number, l4: number, headOctets: number,
  isTcp: boolean): boolean {
  if (view.getInt32(at) !== view.getInt32(other)
    || view.getInt32(at + 4) !== view.getInt32(other + 4)
    || view.getInt32(at + 8) !== view.getInt32(other + 8)
    // EtherType, version, header length, TOS; of IPv6 the flow label too, below
    || view.getInt32(at + 12) !== view.getInt32(other + 12)
    || view.getInt32(at + l4) !== view.getInt32(other + l4)) return false
  if (l4 === IPV4_L4) {
    // fragment bits, TTL and protocol; addresses
    if (view.getInt32(at + IPV4_FLAGS) !== view.getInt32(other + IPV4_FLAGS)
      || view.getInt32(at + 26) !== view.getInt32(other + 26)
      || view.getInt32(at + 30) !== view.getInt32(other + 30)) return false
  } else {
    if (view.getUint16(at + 16) !== view.getUint16(other + 16)
      || view.getUint16(at + 20) !== view.getUint16(other + 20)) return false
    for (let i = 22; i < 54; i += 4) {
      if (view.getInt32(at + i) !== view.getInt32(other + i)) return false
    }
  }
  if (!isTcp) return true
  if (view.getInt32(at + l4 + 8) !== view.getInt32(other + l4 + 8)) return false
  // data offset, flags and window, PSH aside
  const word = view.getInt32(at + l4 + 12) ^ view.getInt32(other + l4 + 12)
  if ((word & ~(TCP_PSH << 16)) !== 0) return false
  for (let i = l4 + 20; i < headOctets; i += 4) {
    if (view.getInt32(at + i) !== view.getInt32(other + i)) return false
  }
  return true
}

/**
 * Whether the checksums of the bundle's first frame and of the one at `at` are right. A bundle has
 * no checksum of its own any more, so it must never hide a corruption; a bad frame passes singly,
 * and the receiving kernel finds and counts it.
 */
function verify(plane: Plane, key: number, at: number, l4: number, l4Octets: number): boolean {
  const { bundles, ring } = plane
  const first = bundles.at[key]!
  if (bundles.verified[key] === 0) {
    if (l4 === IPV4_L4 && ring.sum(first + ETHER_HEADER_OCTETS, IPV4_HEADER_OCTETS) !== 0xffff) {
      return false
    }
    bundles.pseudo[key] = pseudoWithoutLength(plane, first, l4)
    const firstOctets = bundles.headOctets[key]! - l4 + bundles.size[key]!
    if (!isIntact(plane, key, first + l4, firstOctets)) return false
    bundles.verified[key] = 1
  }
  // The two IPv4 headers differ in these three words only, and the first one's sum is right.
  if (l4 === IPV4_L4 && changingSum(ring.view, at) !== changingSum(ring.view, first)) return false
  return isIntact(plane, key, at + l4, l4Octets)
}

function changingSum(view: DataView, at: number): number {
  return foldSum(view.getUint16(at + IPV4_TOTAL) + view.getUint16(at + IPV4_ID)
    + view.getUint16(at + IPV4_CHECKSUM))
}

/** Sum of addresses and protocol: the part of the pseudo-header that a bundle has in common. */
function pseudoWithoutLength(plane: Plane, at: number, l4: number): number {
  const view = plane.ring.view
  const l3At = at + ETHER_HEADER_OCTETS
  return foldSum(l4 === IPV4_L4 ? pseudoSumIpv4(view, l3At, view.getUint8(at + IPV4_PROTOCOL), 0)
    : pseudoSumIpv6(view, l3At, view.getUint8(at + IPV6_NEXT_HEADER), 0))
}

function isIntact(plane: Plane, key: number, l4At: number, l4Octets: number): boolean {
  const { bundles, ring } = plane
  const pseudo = foldSum(bundles.pseudo[key]! + l4Octets)
  const field = bundles.type[key] === GSO_UDP ? UDP_CHECKSUM_FIELD : TCP_CHECKSUM_FIELD
  // A partial checksum is the sender's word that the octets are good: see partial-checksum.ts.
  if (bundles.partial[key] !== 0 && ring.view.getUint16(l4At + field) === pseudo) return true
  return foldSum(pseudo + ring.sum(l4At, l4Octets)) === 0xffff
}
