// hot: chooses the sending socket of a frame for the tunnel, and signals congestion while that socket's queue persists.
import { FLOW_BULK_SHIFT, FLOW_HASH_BITS } from '../../kernel/io/port.ts'
import { ECN_CE } from '../../wire/ecn.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { DROP_CONGESTION } from '../counters.ts'
import { MEMBER_ADDRESS, MEMBER_NETWORK, NETWORK_VNI } from '../fib/image.ts'
import { memberWord, networkWord } from '../fib/tables.ts'
import { flush } from '../flush.ts'
import { parseFrame } from '../frame.ts'
import { drop, innerTos, type Plane } from '../plane.ts'
import { EMPTY_MS, LIGHT } from './bulk-flows.ts'
import { MS_MASK } from './codel.ts'
import { mustDropFragment } from './dropped-fragments.ts'
import { noteOverrun, SENT_COUNT } from './overruns.ts'
import { TCP_SOURCE } from './send-queues.ts'
import { isStreaming, LARGE_BYTES, signalCongestion } from './signal.ts'
import type { Queueing } from './state.ts'

export const DROPPED = -1

const BULK_SECONDS = Math.ceil(EMPTY_MS / 1000)
/** The bits of a MAC address that distinguish the senders of datagrams. */
const SOURCE_MASK = 0x3fff_ffff

/**
 * Returns the `flow` for Underlay.queue(), or DROPPED. It may mark or shorten plane.frame.
 * @param segmentBytes the size of the frame's first segment on the wire
 */
export function admit(plane: Plane, queueing: Queueing, member: number, hash: number, segmentBytes: number): number {
  const { frame } = plane
  const bytes = frame.protocol !== PROTOCOL_TCP ? datagramWeight(frame.lengthOctets)
    : isStreaming(frame, segmentBytes) ? frame.lengthOctets : 0
  const row = queueing.flows.add(hash, bytes, plane.nowMs[0]! & MS_MASK)
  queueing.mayBypassSocket = true
  return row === LIGHT ? lightFlow(queueing, hash) : admitBulk(plane, queueing, row, member, hash, segmentBytes)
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
  const row = queueing.flows.add(hash, bytes, plane.nowMs[0]! & MS_MASK)
  if (row === LIGHT) return lightFlow(queueing, hash)
  parseFrame(plane.ring.view, at, length, plane.frame)
  return admitBulk(plane, queueing, row, member, hash, length)
}

export function lightFlow(queueing: Queueing, hash: number): number {
  return hash & (FLOW_HASH_BITS | queueing.lightMask) | queueing.lightSender
}

/** Other protocols do not show whether a frame is a whole message. They count less, so that voice calls stay light. */
function datagramWeight(bytes: number): number {
  return bytes >> 2
}

function admitBulk(plane: Plane, queueing: Queueing, row: number, member: number, hash: number,
  segmentBytes: number): number {
  const { frame, tables } = plane
  const { flows, senders, sockets } = queueing
  const nowMs = plane.nowMs[0]! & MS_MASK
  const isTcp = frame.protocol === PROTOCOL_TCP
  const peer = memberWord(tables, member, MEMBER_ADDRESS)
  const source = isTcp ? TCP_SOURCE : frame.sourceLow & SOURCE_MASK
  if (!sockets.belongsTo(flows.socketOf(row), peer, source, nowMs)) {
    flush(plane) // its earlier frames wait for the light socket
    flows.setSocket(row, sockets.assign(peer, source, nowMs))
  }
  const socket = flows.socketOf(row)
  // On encrypted networks the low bits select the replay window. Light frames overtake these, so they avoid the usual light one.
  const lane = senders === 1 ? 0 : (queueing.lightSender + 1 + socket % (senders - 1)) & (senders - 1)
  const flow = ((queueing.firstBulkSender + socket + 1) << FLOW_BULK_SHIFT) | (hash & FLOW_HASH_BITS) | lane
  queueing.bulkUntilSeconds = plane.nowSeconds + BULK_SECONDS
  sockets.sample(socket, plane.underlay, member, flow, nowMs)
  const isOverrun = sockets.isOverrun(socket)
  if (frame.isFragment ? mustDropFragment(queueing.verdicts, plane.ring.view, frame, hash, isOverrun) : isOverrun) {
    const vni = networkWord(tables, memberWord(tables, member, MEMBER_NETWORK), NETWORK_VNI)
    noteOverrun(queueing.overruns[socket]!, vni, frame, plane.nowSeconds)
    drop(plane, DROP_CONGESTION)
    return DROPPED
  }
  if (sockets.isSignalDue(socket, frame.lengthOctets) && respondsToSignal(plane, segmentBytes)
    && flows.takeSignal(row, sockets.reactionMs(socket), nowMs)) {
    sockets.codel.noteSignal(socket)
    if (!signalCongestion(plane, segmentBytes)) return DROPPED
  }
  if (!isTcp) queueing.overruns[socket]!.counts[SENT_COUNT]! += 1
  queueing.mayBypassSocket = sockets.noteSent(socket, peer, frame.lengthOctets, nowMs)
  return flow
}

/** Another protocol than TCP shows that it has congestion control only by using ECN, and then loses nothing. */
function respondsToSignal(plane: Plane, segmentBytes: number): boolean {
  const { frame } = plane
  if (frame.protocol === PROTOCOL_TCP) return isStreaming(frame, segmentBytes)
  return (innerTos(plane.ring.view, frame) & ECN_CE) !== 0
}
