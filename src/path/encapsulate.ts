// hot: VXLAN encapsulation: queues a frame for a remote VTEP, behind the VXLAN header of its network
//
// tunnelAlone() sends a unicast frame, and tunnel() one copy of a flooded frame. In the plain case both end in
// tunnelOne(), which queues two pieces as one datagram: the network's header, which adoptTables() wrote in advance, and
// the frame where it was read. The UDP socket adds the outer UDP and IP headers when flush.ts sends the queue.
// The other branches handle congestion, GSO packets, checksum offload, tracing and encryption. outside.ts decapsulates.
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../wire/ipv4.ts'
import { GSO_NONE, GSO_TCPV4, GSO_TCPV6, virtioChecksumOffset, virtioChecksumStart, virtioGsoType,
  virtioNeedsChecksum } from '../wire/virtio.ts'
import { markRemoteChecksum, REMOTE_CHECKSUM_START_MAX, setVxlanMark, VXLAN_HEADER_OCTETS } from '../wire/vxlan.ts'
import { COUNT_UNDERLAY_OUT } from './counters.ts'
import { MEMBER_REMOTE_CHECKSUM, MEMBER_SEALED, MEMBER_TAKES_MARKS, MEMBER_TRAFFIC } from './fib/image.ts'
import { memberWord } from './fib/tables.ts'
import type { Frame } from './frame.ts'
import { largestSegment, makeRoomForHead, tunnelSegments } from './offload/gso.ts'
import { sendWhole } from './offload/tunnel-gso.ts'
import { countFrame, HEAD_LEAD_OCTETS, headerOf, outerTos, type Plane } from './plane.ts'
import { admit, DROPPED, lightFlow } from './queueing/admit.ts'
import { sealFrame } from './sealing/seal.ts'
import { recordSent } from './trace/details.ts'
import { countTraffic, TRAFFIC_OUT_FRAMES } from './traffic.ts'

// Offsets from the TCP or UDP header.
const TCP_CHECKSUM = 16
const UDP_CHECKSUM = 6

/** Queue plane.frame for one VTEP, in as many datagrams as it takes. `tos` is outerTos() of it. */
export function tunnel(plane: Plane, network: number, member: number, flow: number,
  tos: number): void {
  tunnelBehind(plane, headerOf(plane, network), member,
    plane.queueing === null ? flow : lightFlow(plane.queueing, flow), tos)
}

function tunnelBehind(plane: Plane, headerAt: number, member: number, flow: number,
  tos: number): void {
  if (virtioGsoType(plane.ring.view, plane.frame.vnetAt) === GSO_NONE) {
    completeChecksum(plane)
    return tunnelOne(plane, headerAt, member, flow, tos)
  }
  tunnelSegments(plane, headerAt, member, flow, tos, false)
}

/**
 * As tunnel(), for the only VTEP that gets this frame: one that agreed to finish checksums gets
 * them partial. A frame for several must not be, for all of them share its bytes.
 */
export function tunnelAlone(plane: Plane, network: number, member: number, hash: number,
  tos: number): void {
  const { frame, queueing } = plane
  if (queueing === null) return tunnelAdmitted(plane, network, member, hash, tos, true)
  const { view } = plane.ring
  const isGso = virtioGsoType(view, frame.vnetAt) !== GSO_NONE
  const flow = admit(plane, queueing, member, hash, isGso ? largestSegment(view, frame) : frame.lengthOctets)
  if (flow === DROPPED) return
  // A frame that supports ECN may have been marked.
  tunnelAdmitted(plane, network, member, flow, tos === 0 ? 0 : outerTos(plane, frame), queueing.mayBypassSocket)
}

function tunnelAdmitted(plane: Plane, network: number, member: number, flow: number, tos: number,
  mayBypassSocket: boolean): void {
  const { frame } = plane
  const view = plane.ring.view
  const type = virtioGsoType(view, frame.vnetAt)
  if (plane.gso !== null && mayBypassSocket && (type === GSO_TCPV4 || type === GSO_TCPV6)
    && sendWhole(plane, plane.gso, network, member, flow, tos)) return
  if (frame.isDetailed) recordSent(plane, member, flow)
  const start = virtioChecksumStart(view, frame.vnetAt)
  const headerAt = frame.mark === 0 ? headerOf(plane, network) : markedHeader(plane, network, member)
  if (memberWord(plane.tables, member, MEMBER_REMOTE_CHECKSUM) === 0
    || !virtioNeedsChecksum(view, frame.vnetAt) || (start & 1) !== 0
    || start > REMOTE_CHECKSUM_START_MAX || !isFoundThere(view, frame)) {
    return tunnelBehind(plane, headerAt, member, flow, tos)
  }
  if (virtioGsoType(view, frame.vnetAt) !== GSO_NONE) {
    return tunnelSegments(plane, headerAt, member, flow, tos, true)
  }
  const isUdp = virtioChecksumOffset(view, frame.vnetAt) === UDP_CHECKSUM
  const header = makeRoomForHead(plane, 1) + HEAD_LEAD_OCTETS - VXLAN_HEADER_OCTETS
  view.setInt32(header, view.getInt32(headerAt))
  view.setInt32(header + 4, view.getInt32(headerAt + 4))
  markRemoteChecksum(view, header, start, isUdp)
  tunnelOne(plane, header, member, flow, tos)
}

/** Queue plane.frame, a single one, for one VTEP. `tos` is outerTos() of the frame. */
function tunnelOne(plane: Plane, headerAt: number, member: number, flow: number,
  tos: number): void {
  const { frame } = plane
  if (memberWord(plane.tables, member, MEMBER_SEALED) !== 0) {
    return sealFrame(plane, member, flow, tos, headerAt, VXLAN_HEADER_OCTETS, frame.at, frame.lengthOctets)
  }
  plane.underlay.queue(member, flow, tos, headerAt, VXLAN_HEADER_OCTETS, frame.at,
    frame.lengthOctets)
  countFrame(plane.counters, COUNT_UNDERLAY_OUT, frame.lengthOctets)
  countTraffic(plane.traffic, memberWord(plane.tables, member, MEMBER_TRAFFIC), TRAFFIC_OUT_FRAMES, 1,
    frame.lengthOctets)
}

/** The header of a frame that is followed, for a VTEP that knows marks; one that does not gets none. */
function markedHeader(plane: Plane, network: number, member: number): number {
  const headerAt = headerOf(plane, network)
  if (memberWord(plane.tables, member, MEMBER_TAKES_MARKS) === 0) return headerAt
  const view = plane.ring.view
  view.setInt32(plane.markedHeader, view.getInt32(headerAt))
  view.setInt32(plane.markedHeader + 4, view.getInt32(headerAt + 4))
  setVxlanMark(view, plane.markedHeader, plane.frame.mark)
  return plane.markedHeader
}

/**
 * Whether the receiver knows the partial checksum for one, by partial-checksum.ts: not behind an
 * extension header, nor in a tunnel of the task's own.
 */
function isFoundThere(view: DataView, frame: Frame): boolean {
  if (frame.at + virtioChecksumStart(view, frame.vnetAt) !== frame.l4At) return false
  const offset = virtioChecksumOffset(view, frame.vnetAt)
  return frame.protocol === PROTOCOL_TCP ? offset === TCP_CHECKSUM
    : frame.protocol === PROTOCOL_UDP && offset === UDP_CHECKSUM
}

/** Finish a single frame's checksum in place: it leaves the machine, so no kernel will. */
function completeChecksum(plane: Plane): void {
  const { frame, ring } = plane
  const view = ring.view
  if (!virtioNeedsChecksum(view, frame.vnetAt)) return
  view.setUint8(frame.vnetAt, 0)
  const start = virtioChecksumStart(view, frame.vnetAt)
  const field = start + virtioChecksumOffset(view, frame.vnetAt)
  const sum = ~ring.sum(frame.at + start, frame.lengthOctets - start) & 0xffff
  // Zero would mean "no checksum" to UDP; both are the same number (RFC 768).
  view.setUint16(frame.at + field, sum === 0 ? 0xffff : sum)
}
