// hot: datagrams of other VTEPs: checked, opened, handed to local ports, never back to the tunnel
import { ecnInner } from '../wire/ecn.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV4, ETHERTYPE_IPV6, isGroupMac } from '../wire/ether.ts'
import { setIpv4Tos } from '../wire/ipv4.ts'
import { setIpv6TrafficClass } from '../wire/ipv6.ts'
import { OPENED_FLAGS, SEALED_FLAG } from '../wire/sealed.ts'
import { VXLAN_HEADER_OCTETS, vxlanHasRemoteChecksum, vxlanMark, vxlanVni } from '../wire/vxlan.ts'
import { forwardFromTunnel } from './cache/forward.ts'
import { cacheFromTunnel } from './cache/rows.ts'
import { NO_HIT } from './cache/state.ts'
import { isHolding } from './conntrack/table.ts'
import {
  COUNT_JOIN_PROBES, COUNT_MLD_SUPPRESSED, COUNT_TAP_OUT, COUNT_UNDERLAY_IN, DROP_BAD_FLAGS, DROP_ECN_CONGESTION,
  DROP_MALFORMED, DROP_NOT_SEALED, DROP_SOURCE_IS_GROUP, DROP_TRUNCATED, DROP_UNKNOWN_MAC, DROP_UNKNOWN_VTEP,
  DROP_VIP_PORTS,
} from './counters.ts'
import { findLearned, FROM_UNDERLAY, learn } from './fdb/fdb.ts'
import {
  MEMBER_MARKS_PARTIAL, MEMBER_TRAFFIC, NETWORK_LEARNED_MAX, NETWORK_MTU, NETWORK_SEALED, NETWORK_SERVICES, PLACE_HOST,
  STATION_PLACE,
} from './fib/image.ts'
import { findMember, findNetwork, findStation, memberWord, networkWord, stationWord } from './fib/tables.ts'
import { flood, isListenerReport } from './flood.ts'
import { type Frame, parseFrame, resetFrame } from './frame.ts'
import { tunnelToHost } from './lb/published-ports.ts'
import { noteClient } from './lb/relayed.ts'
import { findAnswerFromTunnel } from './lb/reverse-nat.ts'
import { clampFromTunnel, hasSyn } from './mss.ts'
import { findAsked } from './neighbour-suppression.ts'
import { continueLatest, deliverBundled, flushBundles } from './offload/gro.ts'
import { prepareForPort } from './offload/partial-checksum.ts'
import { isGsoProbe, takeGsoProbe } from './offload/tunnel-gso-probe.ts'
import { countSegments, takeUnsegmented } from './offload/unsegmented.ts'
import { countFrame, deliver, drop, innerTos, type Plane } from './plane.ts'
import { mayReceive } from './policy/guard.ts'
import { identifySender } from './private-peers.ts'
import { fromNoNetwork } from './probes.ts'
import { MS_MASK } from './queueing/codel.ts'
import { signalAfterRead } from './queueing/signal.ts'
import { unseal } from './sealing/unseal.ts'
import { IS_FOR_CLIENT, IS_UNKNOWN, vtepSourceFault } from './source-guard.ts'
import { beginBatch, followFromTunnel, recordFromTunnel } from './trace/follow.ts'
import { CONTROL_ON, ON_RECORDER, ON_TUNNEL } from './trace/memory.ts'
import { countTraffic, TRAFFIC_IN_FRAMES } from './traffic.ts'

/** Receive one batch of datagrams and hand every frame to the local ports it is for. */
export function fromUnderlay(plane: Plane, isSecond = false, isBulk = false): number {
  const count = plane.underlay.receive(isSecond, isBulk)
  const { frame, privatePeers, ring } = plane
  if (ring.isFullRead[0] === 1) {
    plane.queueing?.receivers.noteFullRead(plane, (isSecond ? 1 : 0) + (isBulk ? 2 : 0), plane.nowMs[0]! & MS_MASK)
  }
  const on = plane.trace.control[CONTROL_ON]!
  if (on !== 0) beginBatch(plane, on)
  plane.isSingle = count === 1 && on === 0 && plane.hasCache
  plane.lastHit = NO_HIT
  for (let i = 0; i < count; i++) {
    const lengthOctets = ring.length[i]! - VXLAN_HEADER_OCTETS
    countFrame(plane.counters, COUNT_UNDERLAY_IN, Math.max(0, lengthOctets))
    resetFrame(frame)
    frame.vtep = privatePeers === null ? ring.source[i]! : identifySender(privatePeers, ring.source[i]!)
    frame.outerTos = ring.tos[i]!
    const at = ring.at[i]!
    const flags = lengthOctets < 0 ? 0 : ring.octets[at]!
    if (flags === SEALED_FLAG) {
      unseal(plane, at, ring.length[i]!, on, takeDatagram)
      continue
    }
    // A reserved bit says nothing on the wire; from here on this one says that we have opened it.
    if ((flags & SEALED_FLAG) !== 0) ring.octets[at] = flags & ~SEALED_FLAG
    takeDatagram(plane, at, lengthOctets, on)
    // Only now, because a trace would take the segments for copies.
    if (frame.unsegmentedCopies > 0) countSegments(plane)
  }
  plane.isSingle = false
  plane.isSignalDue = false
  if (plane.lastHit === NO_HIT) flushBundles(plane)
  return count
}

/** @param on what is looked for, as CONTROL_ON says it */
function takeDatagram(plane: Plane, at: number, lengthOctets: number, on: number): void {
  if (plane.isSingle && forwardFromTunnel(plane, at, lengthOctets)) return
  if ((on & ON_TUNNEL) !== 0 || vxlanMark(plane.ring.view, at) !== 0) {
    return followFromTunnel(plane, at, lengthOctets, on, open)
  }
  if ((on & ON_RECORDER) !== 0) recordFromTunnel(plane, at, lengthOctets)
  if (continueLatest(plane, at, lengthOctets)) {
    countTraffic(plane.traffic, plane.bundles.latestTraffic[0]!, TRAFFIC_IN_FRAMES, 1, lengthOctets)
  } else open(plane, at, lengthOctets)
}

/** A manager tests the VXLAN port of a joining node with a header of zeros and no frame. */
function takeWithoutVni(plane: Plane, at: number, lengthBytes: number): void {
  const { view } = plane.ring
  if (lengthBytes === 0 && view.getInt32(at) === 0 && view.getInt32(at + 4) === 0) plane.counters[COUNT_JOIN_PROBES]! += 1
  else drop(plane, DROP_BAD_FLAGS)
}

function open(plane: Plane, at: number, lengthOctets: number): void {
  const { frame, tables } = plane
  const tos = frame.outerTos
  const view = plane.ring.view
  if (lengthOctets === -1 - VXLAN_HEADER_OCTETS) return drop(plane, DROP_TRUNCATED)
  if (lengthOctets < 0) return drop(plane, DROP_MALFORMED)
  const vni = vxlanVni(view, at)
  if (vni < 0) return takeWithoutVni(plane, at, lengthOctets)
  const network = findNetwork(tables, vni)
  if (network < 0) {
    return isGsoProbe(view, vni, at + VXLAN_HEADER_OCTETS, lengthOctets)
      ? takeGsoProbe(plane, at + VXLAN_HEADER_OCTETS, lengthOctets) : fromNoNetwork(plane, vni, at, lengthOctets)
  }
  let member = findMember(tables, network, frame.vtep)
  if (member < 0 && plane.privatePeers !== null) {
    // A node may also have been added as a static VTEP, by its private address.
    frame.vtep = plane.privatePeers.wireSource
    member = findMember(tables, network, frame.vtep)
  }
  if (member < 0) return drop(plane, DROP_UNKNOWN_VTEP)
  if (networkWord(tables, network, NETWORK_SEALED) !== 0 && view.getUint8(at) !== OPENED_FLAGS) {
    return drop(plane, DROP_NOT_SEALED)
  }
  frame.vtepTraffic = memberWord(tables, member, MEMBER_TRAFFIC)
  countTraffic(plane.traffic, frame.vtepTraffic, TRAFFIC_IN_FRAMES, 1, lengthOctets)
  if (!parseFrame(view, at + VXLAN_HEADER_OCTETS, lengthOctets, frame)) {
    return drop(plane, DROP_MALFORMED)
  }
  if ((frame.sourceHigh & 0x0100) !== 0) return drop(plane, DROP_SOURCE_IS_GROUP)
  const fault = vtepSourceFault(plane, network, member)
  if (fault >= 0) return drop(plane, fault)
  if ((tos & 3) !== 0 && !mergeEcn(plane, frame, tos & 3)) return drop(plane, DROP_ECN_CONGESTION)
  if (plane.isSignalDue && !signalBacklog(plane, network)) return
  frame.mayBePartial = memberWord(tables, member, MEMBER_MARKS_PARTIAL) === 0
    || vxlanHasRemoteChecksum(view, at)
  if (hasSyn(frame)) clampFromTunnel(plane, network)
  if (fault === IS_FOR_CLIENT && !noteClient(plane, network)) return drop(plane, DROP_VIP_PORTS)
  if (fault === IS_UNKNOWN) {
    learn(plane.learned, vni, networkWord(tables, network, NETWORK_LEARNED_MAX), frame.sourceHigh,
      frame.sourceLow, FROM_UNDERLAY, frame.vtep, plane.nowSeconds)
  }
  if (isGroupMac(view, frame.at)) toGroup(plane, network)
  else if (takeUnsegmented(plane, network)) toOneUnsegmented(plane, network, vni)
  else toOne(plane, network, vni)
}

/** Returns false if the frame was dropped. */
function signalBacklog(plane: Plane, network: number): boolean {
  const bytes = plane.frame.lengthOctets
  const segmentBytes = networkWord(plane.tables, network, NETWORK_MTU) + ETHER_HEADER_OCTETS
  // What remains of an unsegmented packet is recognized only if it still exceeds the MTU.
  return signalAfterRead(plane, bytes > segmentBytes && bytes <= 2 * segmentBytes ? -1 : segmentBytes)
}

function toOneUnsegmented(plane: Plane, network: number, vni: number): void {
  flushBundles(plane) // so that only this packet is counted below
  const before = plane.counters[COUNT_TAP_OUT]!
  toOne(plane, network, vni)
  plane.writes?.flush()
  plane.frame.unsegmentedCopies = plane.counters[COUNT_TAP_OUT]! - before | 0
}

/** Congestion that the outer header met is told to the inner one: RFC 6040 section 4.2. */
function mergeEcn(plane: Plane, frame: Frame, outer: number): boolean {
  if (frame.ipHeaderOctets === 0) return true
  const view = plane.ring.view
  const inner = innerTos(view, frame)
  const merged = ecnInner(inner & 3, outer)
  if (merged < 0) return false
  if (merged === (inner & 3)) return true
  const tos = (inner & 0xfc) | merged
  if (frame.etherType === ETHERTYPE_IPV4) setIpv4Tos(view, frame.l3At, tos)
  else if (frame.etherType === ETHERTYPE_IPV6) setIpv6TrafficClass(view, frame.l3At, tos)
  return true
}

function toOne(plane: Plane, network: number, vni: number): void {
  const { frame, tables } = plane
  const station = findStation(tables, network, frame.destinationHigh, frame.destinationLow)
  if (station >= 0) {
    const place = stationWord(tables, station, STATION_PLACE)
    if (place < 0) {
      if (place === PLACE_HOST) return tunnelToHost(plane, network)
      // What was given to another VTEP came here by mistake, and is nobody's here.
      return drop(plane, DROP_UNKNOWN_MAC)
    }
    if (plane.isSingle) cacheFromTunnel(plane, network, place)
    return toPort(plane, network, place)
  }
  const entry = findLearned(plane.learned, vni, frame.destinationHigh, frame.destinationLow)
  const port = entry < 0 ? FROM_UNDERLAY : plane.learned.port[entry]!
  if (port >= 0) return toPort(plane, network, port)
  // It may be for a machine behind a promiscuous endpoint that has not spoken yet. What was learned
  // from the underlay does not go back there: split horizon.
  prepareForPort(plane, frame)
  if (flood(plane, -1, network, true) === 0) drop(plane, DROP_UNKNOWN_MAC)
}

/** Delivers plane.frame, with reverse NAT if it is the reply of a backend. */
function toPort(plane: Plane, network: number, slot: number): void {
  if (!mayReceive(plane, slot)) return
  if (networkWord(plane.tables, network, NETWORK_SERVICES) !== 0 || isHolding(plane.flows)) {
    findAnswerFromTunnel(plane, network)
  }
  deliverBundled(plane, slot)
}

function toGroup(plane: Plane, network: number): void {
  const { frame, tables } = plane
  prepareForPort(plane, frame)
  const asked = findAsked(plane, network)
  const place = asked < 0 ? -1 : stationWord(tables, asked, STATION_PLACE)
  // Only the endpoint that is asked for needs to see the question.
  if (place >= 0) return mayReceive(plane, place) ? deliver(plane, place, frame) : undefined
  const isReport = isListenerReport(frame)
  if (flood(plane, -1, network, isReport) > 0) return
  if (isReport) plane.counters[COUNT_MLD_SUPPRESSED]! += 1
  else drop(plane, DROP_UNKNOWN_MAC)
}
