// hot: the path of a traced or captured frame: the same code as for all others, with a record before and after
//
// What happened is derived from what changed: the counter that grew gives the drop reason or the output, and the
// frame's own header shows how it was translated. So the switch has no tracing code, and a trace cannot differ from
// what the switch did. A traced frame travels alone: without ACK coalescing, and outside any UDP GSO batch or GRO
// packet.
import { VXLAN_HEADER_OCTETS, vxlanMark, vxlanVni } from '../../wire/vxlan.ts'
import {
  COUNT_ARP_ANSWERED, COUNT_FLOWS_MADE, COUNT_FLOWS_RESET, COUNT_NDP_ANSWERED, COUNT_TAP_OUT,
  COUNT_TOO_LARGE_SENT, COUNT_UNDERLAY_OUT, COUNT_VIP_ECHOED, COUNT_VIP_UNREACHABLE_SENT, DROP_MALFORMED,
  DROP_POLICY_EGRESS, DROP_POLICY_INGRESS, DROPS,
} from '../counters.ts'
import { findLearned } from '../fdb/fdb.ts'
import {
  MEMBER_ADDRESS, MEMBER_TAKES_MARKS, NETWORK_VNI, NOWHERE, PLACE_HOST, PORT_ID, PORT_NETWORK, STATION_PLACE,
} from '../fib/image.ts'
import {
  findMember, findNetwork, findStation, memberWord, networkWord, portWord, stationWord,
} from '../fib/tables.ts'
import { flush } from '../flush.ts'
import { parseFrame } from '../frame.ts'
import { flushBundles } from '../offload/gro.ts'
import type { Plane } from '../plane.ts'
import { EGRESS, INGRESS } from '../policy/state.ts'
import { isProbe } from '../probes.ts'
import { awaitAnswer, chooseFilter, drawTrace, endAnswers, mayFollow, takeAnswer } from './choose.ts'
import { attachDetails, recordReceived, startDetails } from './details.ts'
import {
  FLAG_LEARNED, FLAG_NEW_FLOW, HEAD_OCTETS, HOP_ANSWERED, HOP_DROPPED, HOP_FROM_TASK, HOP_FROM_TUNNEL, HOP_TO_TASK,
  HOP_TO_TUNNEL, IS_ANSWER, KIND_DROPPED, KIND_NONE, KIND_TRACE, ON_ANSWERS, ON_PORTS,
  ON_RECORDER, ON_TUNNEL, STAMP_BATCH, STAMP_FRAME,
} from './memory.ts'
import { publishRecord, setCheck, setOutcome, writeRecord } from './records.ts'

type FromPort = (plane: Plane, slot: number, at: number, lengthOctets: number) => void
type FromTunnel = (plane: Plane, at: number, lengthOctets: number) => void

/**
 * Sets the time for all frames of a batch.
 * @param on the ON_ bits from CONTROL_ON
 */
export function beginBatch(plane: Plane, on: number): void {
  stamp(plane, STAMP_BATCH)
  if ((on & ON_ANSWERS) !== 0) endAnswers(plane)
}

function stamp(plane: Plane, which: number): void {
  plane.stamp(plane.trace.stampMs, which)
  plane.trace.stampMs[which]! += plane.trace.originMs
}

/**
 * Handles a frame from the port in `slot` while a filter or the flight recorder is active.
 * @param way the normal handler for frames
 */
export function followFromPort(plane: Plane, slot: number, at: number, lengthOctets: number, on: number,
  way: FromPort): void {
  const { frame, tables } = plane
  if (!parseFrame(plane.ring.view, at, lengthOctets, frame)) return way(plane, slot, at, lengthOctets)
  const network = portWord(tables, slot, PORT_NETWORK)
  const vni = networkWord(tables, network, NETWORK_VNI)
  let id = (on & ON_ANSWERS) === 0 ? 0 : takeAnswer(plane)
  let kind = id !== 0 ? KIND_TRACE : (on & ON_PORTS) === 0 ? KIND_NONE : chooseFilter(plane, vni, true)
  if (kind === KIND_TRACE && !mayFollow(plane)) {
    id = 0
    kind = chooseFilter(plane, vni, false)
  }
  if (kind === KIND_NONE && (on & ON_RECORDER) === 0) return way(plane, slot, at, lengthOctets)
  if (kind === KIND_TRACE && id === 0) id = drawTrace(plane)
  // A batch has one timestamp, but a traced frame may have waited for the frames before it.
  if (kind === KIND_TRACE) stamp(plane, STAMP_FRAME)
  writeRecord(plane, HOP_FROM_TASK, kind === KIND_TRACE ? STAMP_FRAME : STAMP_BATCH, kind === KIND_TRACE ? id : 0, portWord(tables, slot, PORT_ID), vni, frame)
  if (kind !== KIND_DROPPED || (on & ON_RECORDER) !== 0) publishRecord(plane)
  if (kind === KIND_NONE) return way(plane, slot, at, lengthOctets)
  if (kind === KIND_TRACE) flush(plane) // so that queued frames are not attributed to this one
  rememberCounters(plane)
  if (needsDetails(plane, kind)) startDetails(plane)
  frame.mark = kind === KIND_TRACE ? id : 0
  way(plane, slot, at, lengthOctets)
  plane.policy.isExplaining = false
  // Take the time before sending, because the other node may record the arrival first.
  stamp(plane, STAMP_FRAME)
  if (kind === KIND_TRACE) flush(plane)
  if (kind === KIND_DROPPED) return noteDropped(plane, vni, at, lengthOctets, (on & ON_RECORDER) !== 0)
  noteEnd(plane, id, network, vni, at, lengthOctets)
  // Only now are its addresses known, if they were translated.
  if (id !== 0 && (id & IS_ANSWER) === 0 && growth(plane, COUNT_TAP_OUT) > 0) awaitAnswer(plane, id)
}

/** Handles a datagram from the tunnel that another node traces, or any datagram while a filter is active. */
export function followFromTunnel(plane: Plane, at: number, lengthOctets: number, on: number, way: FromTunnel): void {
  const { frame, tables } = plane
  const source = frame.vtep
  const view = plane.ring.view
  const frameAt = at + VXLAN_HEADER_OCTETS
  const vni = lengthOctets < 0 ? -1 : vxlanVni(view, at)
  if (vni < 0 || isProbe(view, vni, frameAt, lengthOctets) || !parseFrame(view, frameAt, lengthOctets, frame)) return way(plane, at, lengthOctets)
  const network = findNetwork(tables, vni)
  const member = network < 0 ? -1 : findMember(tables, network, source)
  // Only tapmesh nodes set trace marks; the reserved bits of other VTEPs mean nothing.
  let id = member >= 0 && memberWord(tables, member, MEMBER_TAKES_MARKS) !== 0 ? vxlanMark(view, at) : 0
  let kind = id !== 0 ? KIND_TRACE : (on & ON_TUNNEL) === 0 ? KIND_NONE : chooseFilter(plane, vni, false)
  if (kind === KIND_TRACE && !mayFollow(plane)) {
    id = 0
    kind = chooseFilter(plane, vni, false)
  }
  if (kind === KIND_NONE && (on & ON_RECORDER) === 0) return way(plane, at, lengthOctets)
  if (on === 0) beginBatch(plane, on)
  if (kind === KIND_TRACE) stamp(plane, STAMP_FRAME)
  writeRecord(plane, HOP_FROM_TUNNEL, kind === KIND_TRACE ? STAMP_FRAME : STAMP_BATCH, kind === KIND_TRACE ? id : 0, source, vni, frame)
  if (needsDetails(plane, kind)) {
    startDetails(plane)
    recordReceived(plane, at)
    if (kind !== KIND_DROPPED) attachDetails(plane)
  }
  if (kind !== KIND_DROPPED || (on & ON_RECORDER) !== 0) publishRecord(plane)
  if (kind === KIND_NONE) return way(plane, at, lengthOctets)
  if (kind !== KIND_DROPPED) flushBundles(plane)
  else plane.writes?.flush()
  rememberCounters(plane)
  // Before the task gets it, because another worker may read the reply at once.
  if (id !== 0 && (id & IS_ANSWER) === 0) awaitAnswer(plane, id)
  way(plane, at, lengthOctets)
  plane.policy.isExplaining = false
  stamp(plane, STAMP_FRAME)
  if (kind === KIND_DROPPED) {
    plane.writes?.flush()
    return noteDropped(plane, vni, frameAt, lengthOctets, (on & ON_RECORDER) !== 0)
  }
  flushBundles(plane)
  noteEnd(plane, id, network, vni, frameAt, lengthOctets)
}

/** Writes a datagram from the tunnel that no filter selects to the flight recorder. */
export function recordFromTunnel(plane: Plane, at: number, lengthOctets: number): void {
  const view = plane.ring.view
  const frameAt = at + VXLAN_HEADER_OCTETS
  if (!parseFrame(view, frameAt, lengthOctets, plane.frame)
    || isProbe(view, vxlanVni(view, at), frameAt, lengthOctets)) return
  writeRecord(plane, HOP_FROM_TUNNEL, STAMP_BATCH, 0, plane.frame.vtep, Math.max(0, vxlanVni(view, at)),
    plane.frame)
  publishRecord(plane)
}

function needsDetails(plane: Plane, kind: number): boolean {
  return kind === KIND_TRACE || kind === KIND_DROPPED || plane.trace.detailsCaptures
}

function rememberCounters(plane: Plane): void {
  const { before } = plane.trace
  plane.translation.at = -1
  plane.policy.isExplaining = true
  plane.policy.outcomes.fill(0)
  for (let n = 0; n < before.length; n++) before[n] = plane.counters[n]!
}

function growth(plane: Plane, counter: number): number {
  return plane.counters[counter]! - plane.trace.before[counter]!
}

/**
 * Records a frame's arrival only if it was dropped.
 * @param isShown its arrival has already been published
 */
function noteDropped(plane: Plane, vni: number, at: number, lengthOctets: number,
  isShown: boolean): void {
  let reason = DROP_MALFORMED
  while (reason < DROPS && growth(plane, reason) <= 0) reason += 1
  if (reason === DROPS) return
  if (!isShown) {
    if (plane.frame.vtep !== 0) attachDetails(plane)
    publishRecord(plane)
  }
  parseOutcome(plane, at, lengthOctets)
  noteDrops(plane, 0, vni)
}

/** Parses what the frame at `at` has become. One that was translated to the other family is somewhere else now. */
function parseOutcome(plane: Plane, at: number, lengthOctets: number): void {
  const { frame, ring, translation } = plane
  if (translation.at < 0) parseFrame(ring.view, at, lengthOctets, frame)
  else {
    const { bodyAt, bytes, headBytes } = translation
    for (let n = headBytes; n < HEAD_OCTETS && n < bytes; n++) {
      ring.octets[translation.at + n] = ring.octets[bodyAt + n - headBytes]!
    }
    parseFrame(ring.view, translation.at, bytes, frame)
  }
}

function noteDrops(plane: Plane, id: number, vni: number): void {
  for (let reason = DROP_MALFORMED; reason < DROPS; reason++) {
    const frames = growth(plane, reason)
    if (frames > 0) note(plane, HOP_DROPPED, id, 0, vni, reason, frames, 0)
  }
}

/** Records every outcome of the frame at `at`, which now has the form in which it was forwarded. */
function noteEnd(plane: Plane, id: number, network: number, vni: number, at: number,
  lengthOctets: number): void {
  const { frame, tables } = plane
  parseOutcome(plane, at, lengthOctets)
  const isNew = growth(plane, COUNT_FLOWS_MADE) > 0 ? FLAG_NEW_FLOW : 0
  noteDrops(plane, id, vni)
  const answered = answeredBy(plane)
  if (answered !== 0) return note(plane, HOP_ANSWERED, id, 0, vni, answered, 1, isNew)
  const toTunnel = growth(plane, COUNT_UNDERLAY_OUT)
  const toPorts = growth(plane, COUNT_TAP_OUT)
  if (toTunnel <= 0 && toPorts <= 0) return
  const station = network < 0 ? -1 : findStation(tables, network, frame.destinationHigh, frame.destinationLow)
  const entry = station >= 0 ? -1 : findLearned(plane.learned, vni, frame.destinationHigh, frame.destinationLow)
  const flags = isNew | (entry >= 0 ? FLAG_LEARNED : 0)
  const place = station >= 0 ? stationWord(tables, station, STATION_PLACE) : NOWHERE
  if (toTunnel > 0) {
    const vtep = entry >= 0 ? plane.learned.address[entry]!
      : place < 0 && place > NOWHERE ? memberWord(tables, ~place, MEMBER_ADDRESS) : 0
    note(plane, HOP_TO_TUNNEL, id, vtep, vni, COUNT_UNDERLAY_OUT, toTunnel, flags)
  }
  if (toPorts <= 0) return
  const slot = place === PLACE_HOST ? tables.hostSlot : place >= 0 ? place
    : entry >= 0 ? plane.learned.port[entry]! : -1
  note(plane, HOP_TO_TASK, id, slot < 0 ? 0 : portWord(tables, slot, PORT_ID), vni, COUNT_TAP_OUT, toPorts,
    flags)
}

/** The counter of the reply that the switch generated itself, or 0. */
function answeredBy(plane: Plane): number {
  if (growth(plane, COUNT_ARP_ANSWERED) > 0) return COUNT_ARP_ANSWERED
  if (growth(plane, COUNT_NDP_ANSWERED) > 0) return COUNT_NDP_ANSWERED
  if (growth(plane, COUNT_VIP_ECHOED) > 0) return COUNT_VIP_ECHOED
  if (growth(plane, COUNT_VIP_UNREACHABLE_SENT) > 0) return COUNT_VIP_UNREACHABLE_SENT
  if (growth(plane, COUNT_FLOWS_RESET) > 0) return COUNT_FLOWS_RESET
  return growth(plane, COUNT_TOO_LARGE_SENT) > 0 ? COUNT_TOO_LARGE_SENT : 0
}

/** Writes a record of plane.frame, and publishes it at once. */
function note(plane: Plane, hop: number, id: number, place: number, vni: number, counter: number,
  copies: number, flags: number): void {
  writeRecord(plane, hop, STAMP_FRAME, id, place, vni, plane.frame)
  setOutcome(plane, counter, copies, flags)
  const isDenied = counter === DROP_POLICY_INGRESS || counter === DROP_POLICY_EGRESS
  if (isDenied || hop === HOP_TO_TASK || hop === HOP_TO_TUNNEL) setCheck(plane, EGRESS, isDenied)
  // Of several receivers, only the check of the last one is known.
  if ((isDenied || hop === HOP_TO_TASK) && copies === 1) setCheck(plane, INGRESS, isDenied)
  attachDetails(plane)
  publishRecord(plane)
}
