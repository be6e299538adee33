// hot: signals the sender of plane.frame to slow down, with an ECN mark if its flow supports that, or else by a drop.
import { foldSum, pseudoSumIpv4, pseudoSumIpv6, updateChecksum16 } from '../../wire/checksum.ts'
import { ECN_CE } from '../../wire/ecn.ts'
import { PROTOCOL_TCP, setIpv4Tos } from '../../wire/ipv4.ts'
import { IPV6_PAYLOAD, setIpv6TrafficClass } from '../../wire/ipv6.ts'
import { TCP_CHECKSUM_FIELD, TCP_PSH, tcpHeaderOctets, tcpSequence } from '../../wire/tcp.ts'
import { COUNT_CONGESTION_MARKED, COUNT_SEGMENTED, DROP_CONGESTION } from '../counters.ts'
import { type Frame, isIpv6 } from '../frame.ts'
import { isLeftPartial } from '../offload/partial-checksum.ts'
import { drop, innerTos, type Plane } from '../plane.ts'

/** Below the size of a full segment on any usual network. */
export const LARGE_BYTES = 1024

const IPV4_TOTAL = 2
const IPV4_CHECKSUM = 10
const TCP_SEQUENCE = 4

/**
 * Whether the frame is TCP data, and more follows its first segment. A sender detects the loss of such a segment within
 * a round trip, whereas that of a message's last one takes a timeout.
 * @param segmentBytes the size of the frame's first segment on the wire
 */
export function isStreaming(frame: Frame, segmentBytes: number): boolean {
  return frame.protocol === PROTOCOL_TCP && frame.lengthOctets >= LARGE_BYTES
    && (frame.lengthOctets > segmentBytes || (frame.tcpFlags & TCP_PSH) === 0)
}

/** Returns false if nothing is left of the frame. A TCP GSO packet loses only its first segment. */
export function signalCongestion(plane: Plane, segmentBytes: number): boolean {
  const { frame } = plane
  const { view } = plane.ring
  const tos = innerTos(view, frame)
  if ((tos & ECN_CE) === 0) {
    drop(plane, DROP_CONGESTION)
    return frame.protocol === PROTOCOL_TCP && removeFirstSegment(plane, segmentBytes)
  }
  if (isIpv6(frame)) setIpv6TrafficClass(view, frame.l3At, tos | ECN_CE)
  else setIpv4Tos(view, frame.l3At, tos | ECN_CE)
  plane.counters[COUNT_CONGESTION_MARKED]! += 1
  return true
}

/**
 * As signalCongestion(), for the next frame from the queue that is due. Only TCP gets the signal: the frame has already
 * waited, so a drop is useless unless the sender reacts. Any other frame uses the signal up, or a UDP flood would
 * direct all signals at the few TCP flows beside it.
 * @param segmentBytes -1 for a frame that must stay as it is
 */
export function signalAfterRead(plane: Plane, segmentBytes: number): boolean {
  plane.isSignalDue = false
  return segmentBytes < 0 || !isStreaming(plane.frame, segmentBytes) || signalCongestion(plane, segmentBytes)
}

/** The payload moves, so that every offset in plane.frame stays valid. Returns false if it is no GSO packet. */
function removeFirstSegment(plane: Plane, segmentBytes: number): boolean {
  const { frame } = plane
  const { octets, view } = plane.ring
  const { l3At, l4At } = frame
  const end = frame.at + frame.lengthOctets
  const headerBytes = tcpHeaderOctets(view, l4At, frame.l4Octets)
  const removed = frame.at + segmentBytes - (l4At + headerBytes)
  if (frame.lengthOctets <= segmentBytes || headerBytes < 0 || removed <= 0 || l4At + frame.l4Octets !== end
    || !isLeftPartial(view, frame)) return false
  octets.copyWithin(l4At + headerBytes, frame.at + segmentBytes, end)
  frame.lengthOctets -= removed
  frame.l3Octets -= removed
  frame.l4Octets -= removed
  if (isIpv6(frame)) view.setUint16(l3At + IPV6_PAYLOAD, frame.l4Octets)
  else {
    const checksum = updateChecksum16(view.getUint16(l3At + IPV4_CHECKSUM), frame.l3Octets + removed, frame.l3Octets)
    view.setUint16(l3At + IPV4_TOTAL, frame.l3Octets)
    view.setUint16(l3At + IPV4_CHECKSUM, checksum)
  }
  const sum = isIpv6(frame) ? pseudoSumIpv6(view, l3At, PROTOCOL_TCP, frame.l4Octets)
    : pseudoSumIpv4(view, l3At, PROTOCOL_TCP, frame.l4Octets)
  view.setUint16(l4At + TCP_CHECKSUM_FIELD, foldSum(sum))
  view.setInt32(l4At + TCP_SEQUENCE, tcpSequence(view, l4At) + removed | 0)
  plane.counters[COUNT_SEGMENTED]! += 1
  return true
}
