// hot: chooses the sending socket of a frame for the tunnel, and signals congestion while that socket's queue persists.
import { FLOW_BULK_SHIFT, FLOW_HASH_BITS } from '../../kernel/io/port.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { DROP_CONGESTION } from '../counters.ts'
import { MEMBER_ADDRESS } from '../fib/image.ts'
import { memberWord } from '../fib/tables.ts'
import { flush } from '../flush.ts'
import { parseFrame } from '../frame.ts'
import { drop, type Plane } from '../plane.ts'
import { BACKLOG_MS, LIGHT } from './bulk-flows.ts'
import { MS_MASK } from './codel.ts'
import { SHARED_SOCKET } from './send-queues.ts'
import { isStreaming, LARGE_BYTES, signalCongestion } from './signal.ts'
import type { Queueing } from './state.ts'

export const DROPPED = -1

/**
 * Returns the `flow` for Underlay.queue(), or DROPPED. It may mark or shorten plane.frame.
 * @param segmentBytes the size of the frame's first segment on the wire
 */
export function admit(plane: Plane, queueing: Queueing, member: number, hash: number, segmentBytes: number): number {
  const { frame } = plane
  const bytes = frame.protocol !== PROTOCOL_TCP ? datagramWeight(frame.lengthOctets)
    : isStreaming(frame, segmentBytes) ? frame.lengthOctets : 0
  const socket = classify(plane, queueing, member, hash, bytes)
  queueing.mayBypassSocket = true
  return socket === LIGHT ? lightFlow(queueing, hash) : admitBulk(plane, queueing, socket, member, hash, segmentBytes)
}

/** As admit(), for a frame that is no GSO packet and has not been parsed. A small frame of a light flow never is. */
export function admitCached(plane: Plane, queueing: Queueing, member: number, hash: number, protocol: number,
  at: number, length: number): number {
  if (length >= LARGE_BYTES) {
    parseFrame(plane.ring.view, at, length, plane.frame)
    return admit(plane, queueing, member, hash, length)
  }
  // Small TCP segments and pings make no flow bulk, so while there is none, they need no lookup.
  const bytes = protocol === PROTOCOL_UDP ? datagramWeight(length) : 0
  if (bytes === 0 && plane.nowSeconds > queueing.bulkUntilSeconds) return lightFlow(queueing, hash)
  const socket = classify(plane, queueing, member, hash, bytes)
  if (socket === LIGHT) return lightFlow(queueing, hash)
  parseFrame(plane.ring.view, at, length, plane.frame)
  return admitBulk(plane, queueing, socket, member, hash, length)
}

export function lightFlow(queueing: Queueing, hash: number): number {
  return hash & (FLOW_HASH_BITS | queueing.lightMask) | queueing.lightSender
}

function classify(plane: Plane, queueing: Queueing, member: number, hash: number, bytes: number): number {
  return queueing.flows.add(hash, bytes, memberWord(plane.tables, member, MEMBER_ADDRESS), plane.nowMs[0]! & MS_MASK)
}

/** Other protocols do not show whether a frame is a whole message. They count less, so that voice calls stay light. */
function datagramWeight(bytes: number): number {
  return bytes >> 2
}

function admitBulk(plane: Plane, queueing: Queueing, socket: number, member: number, hash: number,
  segmentBytes: number): number {
  const { frame } = plane
  const { senders, sockets } = queueing
  const nowMs = plane.nowMs[0]! & MS_MASK
  // On encrypted networks the low bits select the replay window. Light frames overtake these, so they avoid the usual light one.
  const lane = senders === 1 ? 0 : queueing.lightSender + 1 + socket % (senders - 1) & senders - 1
  const flow = queueing.firstBulkSender + socket + 1 << FLOW_BULK_SHIFT | hash & FLOW_HASH_BITS | lane
  // The shared socket's queue may be another peer's, so only TCP, which retransmits, gets its signals.
  const mayDropAny = frame.protocol !== PROTOCOL_TCP && socket !== SHARED_SOCKET
  if (sockets.hasNewFlow) flush(plane) // its earlier frames wait for the light socket
  sockets.hasNewFlow = false
  queueing.bulkUntilSeconds = plane.nowSeconds + BACKLOG_MS / 1000
  sockets.sample(socket, plane.underlay, member, flow, nowMs)
  if (mayDropAny && sockets.isOverrun(socket)) {
    drop(plane, DROP_CONGESTION)
    return DROPPED
  }
  if (sockets.codel.isDue(socket) && (mayDropAny || isStreaming(frame, segmentBytes))) {
    sockets.codel.noteSignal(socket)
    if (!signalCongestion(plane, segmentBytes)) return DROPPED
  }
  queueing.mayBypassSocket = sockets.noteSent(socket, frame.lengthOctets, nowMs)
  return flow
}
