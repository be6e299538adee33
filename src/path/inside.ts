// hot: frames that an endpoint sends: checked, then switched to a neighbour, the tunnel, or all
import { ETHERTYPE_ARP, isGroupMac } from '../wire/ether.ts'
import { PROTOCOL_ICMPV6 } from '../wire/ipv6.ts'
import { forwardFromPort } from './cache/forward.ts'
import { cacheFromPort } from './cache/rows.ts'
import { NO_HIT } from './cache/state.ts'
import {
  COUNT_TAP_IN, DROP_MALFORMED, DROP_NO_VTEP, DROP_SOURCE_IS_GROUP,
} from './counters.ts'
import { findLearned, learn } from './fdb/fdb.ts'
import {
  NETWORK_LEARNED_MAX, NETWORK_VNI, PORT_NETWORK, PORT_ROLE, ROLE_HOST,
  ROLE_PUBLISHED, STATION_PLACE,
} from './fib/image.ts'
import { findMember, findStation, networkWord, portWord, stationWord } from './fib/tables.ts'
import { flood, floodUnknown, isListenerReport } from './flood.ts'
import { flushAll, flushMany } from './flush.ts'
import { orderFragments } from './fragment-order.ts'
import { parseFrame, resetFrame } from './frame.ts'
import { fromHost, fromPublished } from './lb/published-ports.ts'
import { clampFromPort, hasSyn } from './mss.ts'
import { enforceMtu } from './mtu.ts'
import { switchArp, switchSolicitation } from './neighbour-suppression.ts'
import { FOLDED, foldBatch } from './offload/ack-filter.ts'
import { largestSegment } from './offload/gso.ts'
import { countFrame, drop, outerTos, type Plane } from './plane.ts'
import { maySend } from './policy/guard.ts'
import { MS_MASK } from './queueing/codel.ts'
import { signalAfterRead } from './queueing/signal.ts'
import { isForRouter, route } from './router.ts'
import { IS_UNKNOWN, portSourceFault } from './source-guard.ts'
import { mayBeBackend, toPlace } from './to-place.ts'
import { beginBatch, followFromPort } from './trace/follow.ts'
import { CONTROL_ON, ON_EACH } from './trace/memory.ts'

/**
 * As fromPort() and flushAll(), for a port that is the only ready device. While single frames come from different
 * devices in turn, no second read looks for more: if there is more, the port is ready again and is then read in full.
 */
export function fromOnlyPort(plane: Plane, slot: number): void {
  const { ring } = plane
  const port = plane.ports[slot]
  if (port === undefined) return
  const count = port.receive(plane.lastHit !== NO_HIT && plane.lastHit !== slot)
  const isSingle = count === 1 && plane.trace.control[CONTROL_ON] === 0
  plane.lastHit = isSingle && forwardFromPort(plane, slot, ring.at[0]!, ring.length[0]!) ? slot : NO_HIT
  if (plane.lastHit === slot) return
  plane.isSingle = isSingle
  if (switchBatch(plane, slot, count) > 0) flushAll(plane)
  plane.isSingle = false
}

/**
 * Receive one batch from the port in `slot` and send every frame where it belongs; what goes into
 * the tunnel may wait for flushAll(). Answers how many there were.
 */
export function fromPort(plane: Plane, slot: number): number {
  const port = plane.ports[slot]
  return port === undefined ? 0 : switchBatch(plane, slot, port.receive(false))
}

/** @param count the result of the port's receive() */
function switchBatch(plane: Plane, slot: number, count: number): number {
  const isHost = portWord(plane.tables, slot, PORT_ROLE) === ROLE_HOST
  if (count < 0) {
    plane.deadSlot = slot
    plane.deadErrno = -count
    return 0
  }
  const on = plane.trace.control[CONTROL_ON]!
  if (on !== 0) beginBatch(plane, on)
  if (count > 0 && plane.ring.isFullRead[0] === 1) plane.queueing?.taps.noteFullRead(plane, slot, plane.nowMs[0]! & MS_MASK)
  if (count > 2) orderFragments(plane.ring, count)
  if (count > 1 && plane.folds && (on & ON_EACH) === 0) foldBatch(plane, count)
  for (let i = 0; i < count; i++) {
    const at = plane.ring.at[i]!
    const lengthOctets = plane.ring.length[i]!
    if (lengthOctets === FOLDED) continue
    countFrame(plane.counters, COUNT_TAP_IN, lengthOctets)
    resetFrame(plane.frame)
    const isDue = plane.isSignalDue
    if (on !== 0) followFromPort(plane, slot, at, lengthOctets, on, isDue ? fromBacklog : isHost ? fromHost : switchFromPort)
    else if (isDue) fromBacklog(plane, slot, at, lengthOctets)
    else if (isHost) fromHost(plane, slot, at, lengthOctets)
    else switchFromPort(plane, slot, at, lengthOctets)
  }
  flushMany(plane)
  return count
}

/** Switches a frame from a TAP that is due for a congestion signal. */
function fromBacklog(plane: Plane, slot: number, at: number, length: number): void {
  const { frame } = plane
  const { view } = plane.ring
  const segmentBytes = parseFrame(view, at, length, frame) ? largestSegment(view, frame) : -1
  if (!signalAfterRead(plane, segmentBytes)) return
  const rest = segmentBytes < 0 ? length : frame.lengthOctets
  if (portWord(plane.tables, slot, PORT_ROLE) === ROLE_HOST) fromHost(plane, slot, at, rest)
  else switchFromPort(plane, slot, at, rest)
}

function switchFromPort(plane: Plane, slot: number, at: number, lengthOctets: number): void {
  const { frame, tables } = plane
  const view = plane.ring.view
  const network = portWord(tables, slot, PORT_NETWORK)
  if (!parseFrame(view, at, lengthOctets, frame)) return drop(plane, DROP_MALFORMED)
  if ((frame.sourceHigh & 0x0100) !== 0) return drop(plane, DROP_SOURCE_IS_GROUP)
  const fault = portSourceFault(plane, slot, network)
  if (fault >= 0) return drop(plane, fault)
  if (fault === IS_UNKNOWN) {
    plane.isSingle = false // a cached frame would not refresh the entry
    learn(plane.learned, networkWord(tables, network, NETWORK_VNI),
      networkWord(tables, network, NETWORK_LEARNED_MAX), frame.sourceHigh, frame.sourceLow, slot, 0,
      plane.nowSeconds)
  }
  if (!enforceMtu(plane, slot, network)) return
  if (hasSyn(frame)) clampFromPort(plane, network)
  else if (frame.protocol === PROTOCOL_ICMPV6 && switchSolicitation(plane, slot, network)) return
  if (portWord(tables, slot, PORT_ROLE) === ROLE_PUBLISHED) {
    return fromPublished(plane, slot, network)
  }
  if (isGroupMac(view, at)) switchGroup(plane, slot, network)
  else switchUnicast(plane, slot, network)
}

function switchGroup(plane: Plane, slot: number, network: number): void {
  const { frame } = plane
  if (frame.etherType === ETHERTYPE_ARP && switchArp(plane, slot, network)) return
  if (!maySend(plane, slot)) return
  if (flood(plane, slot, network, isListenerReport(frame)) === 0) drop(plane, DROP_NO_VTEP)
}

function switchUnicast(plane: Plane, slot: number, network: number): void {
  const { frame, tables } = plane
  const station = findStation(tables, network, frame.destinationHigh, frame.destinationLow)
  if (station >= 0) {
    return toKnown(plane, slot, network, stationWord(tables, station, STATION_PLACE), mayBeBackend(plane, station))
  }
  if (isForRouter(frame)) return route(plane, slot, network)
  const entry = findLearned(plane.learned, networkWord(tables, network, NETWORK_VNI),
    frame.destinationHigh, frame.destinationLow)
  if (entry >= 0) {
    const port = plane.learned.port[entry]!
    if (port >= 0) return toPlace(plane, slot, network, port, false)
    const member = findMember(tables, network, plane.learned.address[entry]!)
    if (member >= 0) return toKnown(plane, slot, network, ~member, false)
  }
  if (maySend(plane, slot) && floodUnknown(plane, slot, network) === 0) drop(plane, DROP_NO_VTEP)
}

function toKnown(plane: Plane, slot: number, network: number, place: number, isBackend: boolean): void {
  if (plane.isSingle) cacheFromPort(plane, slot, network, place, outerTos(plane, plane.frame), isBackend)
  toPlace(plane, slot, network, place, isBackend)
}
