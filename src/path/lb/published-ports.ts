// hot: published ports: what comes to a port of the host goes to a task, and its answer back
//
// The kernel routes what is for a published port into a device of ours: the way to the host. Its
// station in the ingress network is this node, with an address that backends see as the client's
// (docs/explanation/load-balancing.md). So the way there is that of a virtual address (vip.ts), and the way
// back that of its answers (reverse-nat.ts). Here stands what is different: who may speak with
// whom in that network, and how a client is answered whose own address the backend sees.
// IPv6 clients are translated to IPv4 (translate-request.ts, translate-reply.ts), unless it sees their address.
import { VNET_HEADER_OCTETS } from '../../kernel/io/ring.ts'
import { complementSum, pseudoSumIpv6, sumOctets } from '../../wire/checksum.ts'
import {
  ETHER_HEADER_OCTETS, ETHERTYPE_ARP, ETHERTYPE_IPV4, ETHERTYPE_IPV6, writeEtherHeader, writeMac,
} from '../../wire/ether.ts'
import { ICMP_HEADER_OCTETS } from '../../wire/icmp.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_MTU_MIN_OCTETS, IPV6_SOURCE, PROTOCOL_ICMPV6, writeIpv6Header } from '../../wire/ipv6.ts'
import { ICMP_ERROR_BYTES_MAX } from '../../wire/translate-icmp.ts'
import { revalidateFlow } from '../conntrack/ageing.ts'
import { FLOW_STATE, FLOW_VIRTUAL, STATE_RELAYED } from '../conntrack/memory.ts'
import { findReply6, flowWord, isTranslated } from '../conntrack/table.ts'
import {
  COUNT_MLD_SUPPRESSED, DROP_CLIENT_NOT_ALLOWED, DROP_INGRESS_APART, DROP_INGRESS_NO_FLOW, DROP_MALFORMED, DROP_NO_VTEP,
  DROP_VIP_PROTOCOL,
} from '../counters.ts'
import { tunnelAlone } from '../encapsulate.ts'
import {
  NOWHERE, PLACE_GATEWAY, PLACE_HOST, PORT_MAC_HIGH, PORT_MAC_LOW, PORT_NETWORK,
  STATION_KEY, STATION_MAC_LOW, STATION_PLACE,
} from '../fib/image.ts'
import { hasIpv6 } from '../fib/ipv6.ts'
import {
  findStation, findStationByAddress, isBalanced, portWord, stationWord,
} from '../fib/tables.ts'
import { isListenerReport } from '../flood.ts'
import { flush } from '../flush.ts'
import { flowHash, type Frame, isIpv6, parseFrame, resetFrame } from '../frame.ts'
import { clampFromPort, hasSyn } from '../mss.ts'
import { enforceMtu } from '../mtu.ts'
import { switchArp } from '../neighbour-suppression.ts'
import { isForRouter, nextHop } from '../router.ts'
import { deliverBundled } from '../offload/gro.ts'
import { deliver, drop, outerTos, type Plane } from '../plane.ts'
import { maySend } from '../policy/guard.ts'
import { EGRESS } from '../policy/state.ts'
import { observe } from '../watch/observe.ts'
import { STATE_PENDING } from '../watch/state.ts'
import { allowsReply, allowsRequest } from './allowed-clients.ts'
import { destinationKey, hasPartialChecksum, kindOf, setPorts, sourceKey } from './packet.ts'
import { applyAnswer, findAnswer, findAnswerFromTunnel } from './reverse-nat.ts'
import { deliverTranslated } from './translate-reply.ts'
import { requestFault } from './translate-request.ts'
import { icmpProtocol, isIcmpError } from './vip-replies.ts'
import { errorToService, FROM_HOST, partToService, toService } from './vip.ts'

const HOP_LIMIT = 64
const ICMP_CHECKSUM = 2

/** What the kernel has routed to the way to the host, in `slot`: it is for a published port. */
export function fromHost(plane: Plane, slot: number, at: number, lengthOctets: number): void {
  const { frame } = plane
  const view = plane.ring.view
  const network = portWord(plane.tables, slot, PORT_NETWORK)
  if (!parseFrame(view, at, lengthOctets, frame)) return drop(plane, DROP_MALFORMED)
  if (frame.etherType !== ETHERTYPE_IPV4) {
    return isIpv6(frame) ? fromHost6(plane, slot, network) : drop(plane, DROP_VIP_PROTOCOL)
  }
  if (frame.ipHeaderOctets === 0) return drop(plane, DROP_MALFORMED)
  if (!enforceMtu(plane, slot, network)) return
  if (hasSyn(frame)) clampFromPort(plane, network)
  const protocol = frame.upperProtocol
  if (protocol !== PROTOCOL_TCP && protocol !== PROTOCOL_UDP) return drop(plane, DROP_VIP_PROTOCOL)
  if (frame.isLaterFragment) return partToService(plane, slot, network)
  if (frame.portedProtocol < 0) return drop(plane, DROP_MALFORMED)
  fromClient(plane, slot, network, protocol)
}

function fromClient(plane: Plane, slot: number, network: number, protocol: number): void {
  if (allowsRequest(plane, protocol)) toService(plane, slot, network, FROM_HOST, protocol)
  else drop(plane, DROP_CLIENT_NOT_ALLOWED)
}

function fromHost6(plane: Plane, slot: number, network: number): void {
  const { frame } = plane
  const { packet } = plane.translation
  if (frame.ipHeaderOctets === 0) return drop(plane, DROP_MALFORMED)
  if (suppressesReport(plane) || !enforceMtu(plane, slot, network)) return
  const fault = requestFault(plane)
  if (fault >= 0) return drop(plane, fault)
  if (hasSyn(frame)) clampFromPort(plane, network)
  if (packet.offset !== 0) partToService(plane, slot, network)
  else fromClient(plane, slot, network, packet.protocol)
  plane.writes?.flush() // a translated frame is gathered, and such a write may wait
}

/** A kernel sends listener reports on every interface that has IPv6. Nobody in the ingress network needs them. */
function suppressesReport(plane: Plane): boolean {
  if (!isListenerReport(plane.frame)) return false
  plane.counters[COUNT_MLD_SUPPRESSED]! += 1
  return true
}

/**
 * An ICMP or ICMPv6 error that the host was sent about an answer to a client, because a router is in the way
 * that it is too long for: its task is told.
 * @param packet from its IP header on. Of an IPv6 header, which raw sockets do not return, only the version, the payload
 *               length and the next header are used; the kernel has verified the checksum.
 */
export function errorFromHost(plane: Plane, packet: Uint8Array): void {
  const { frame, ring, tables } = plane
  const { view } = ring
  const slot = tables.hostSlot
  if (slot < 0) return
  const isV6 = packet.length > 0 && packet[0]! >> 4 === 6
  if (packet.length > (isV6 ? IPV6_MTU_MIN_OCTETS : ICMP_ERROR_BYTES_MAX)) return drop(plane, DROP_MALFORMED)
  const at = plane.scratch + VNET_HEADER_OCTETS
  const high = portWord(tables, slot, PORT_MAC_HIGH)
  const low = portWord(tables, slot, PORT_MAC_LOW)
  ring.octets.fill(0, plane.scratch, at)
  writeEtherHeader(view, at, high, low, high, low, isV6 ? ETHERTYPE_IPV6 : ETHERTYPE_IPV4)
  ring.octets.set(packet, at + ETHER_HEADER_OCTETS)
  resetFrame(frame)
  parseFrame(view, at, ETHER_HEADER_OCTETS + packet.length, frame)
  if (frame.protocol !== icmpProtocol(frame) || frame.l4Octets < ICMP_HEADER_OCTETS
    || !isIcmpError(view, frame, frame.l4At)) return drop(plane, DROP_MALFORMED)
  if (isV6) completeError6(view, frame)
  errorToService(plane, slot, portWord(tables, slot, PORT_NETWORK))
  flush(plane)
}

/** Gives the error a hop limit, and a checksum that matches whatever addresses it has. */
function completeError6(view: DataView, frame: Frame): void {
  const { l3At, l4At, l4Octets } = frame
  writeIpv6Header(view, l3At, l4Octets, PROTOCOL_ICMPV6, HOP_LIMIT, 0, 0, l3At + IPV6_SOURCE, l3At + IPV6_DESTINATION)
  view.setUint16(l4At + ICMP_CHECKSUM, 0)
  view.setUint16(l4At + ICMP_CHECKSUM,
    complementSum(sumOctets(view, l4At, l4Octets, pseudoSumIpv6(view, l3At, PROTOCOL_ICMPV6, l4Octets))))
}

/**
 * plane.frame comes from a task in the ingress network, and from its own addresses. It may answer
 * nodes; tasks that have nothing else in common do not meet there.
 */
export function fromPublished(plane: Plane, slot: number, network: number): void {
  const { frame, tables } = plane
  if (frame.etherType === ETHERTYPE_ARP) {
    return switchArp(plane, slot, network) ? undefined : drop(plane, DROP_INGRESS_APART)
  }
  if (frame.etherType !== ETHERTYPE_IPV4) {
    if (suppressesReport(plane)) return
    if (!isIpv6(frame) || !hasIpv6(tables, network)) return drop(plane, DROP_INGRESS_APART)
  }
  const station = isForRouter(frame) ? nextHop(plane, network)
    : findStation(tables, network, frame.destinationHigh, frame.destinationLow)
  const place = station < 0 ? NOWHERE : stationWord(tables, station, STATION_PLACE)
  if (place !== PLACE_HOST && place !== PLACE_GATEWAY && (place >= 0 || place <= NOWHERE || isBalanced(tables, station))) {
    return drop(plane, DROP_INGRESS_APART)
  }
  if (plane.watch !== null && (place === PLACE_HOST || place === PLACE_GATEWAY) && dropsWatched(plane, slot, network)) return
  if (!maySend(plane, slot)) return
  if (place === PLACE_HOST) return answerToHost(plane, network)
  if (place === PLACE_GATEWAY) return answerToClient(plane, network)
  tunnelAlone(plane, network, ~place, flowHash(plane.ring.view, frame), outerTos(plane, frame))
}

/** Drops a task's packet that can reach no client before maySend() reports it as a reply. Returns whether it did. */
function dropsWatched(plane: Plane, slot: number, network: number): boolean {
  const { flows, frame, tables } = plane
  const { view } = plane.ring
  if (frame.portedProtocol < 0) return false
  const flow = findReply6(flows, kindOf(plane, network, frame.portedProtocol), sourceKey(plane, network),
    destinationKey(plane, network), view, frame.l3At + IPV6_DESTINATION, view.getInt32(frame.transportAt))
  const hasFlow = revalidateFlow(flows, flow, tables)
  const isRelayed = hasFlow && findStationByAddress(tables, network, flowWord(flows, flow, FLOW_VIRTUAL)) >= 0
  if (isRelayed || (hasFlow && allowsReply(plane, flow))) return false
  if (frame.portedProtocol === PROTOCOL_UDP) observe(plane, slot, EGRESS, STATE_PENDING)
  drop(plane, hasFlow ? DROP_CLIENT_NOT_ALLOWED : DROP_INGRESS_NO_FLOW)
  return true
}

/** A frame from the tunnel for the host: it answers a client that has asked this node. */
export function tunnelToHost(plane: Plane, network: number): void {
  if (!findAnswerFromTunnel(plane, network)) drop(plane, DROP_INGRESS_NO_FLOW)
  else if (allowsReply(plane, plane.frame.flow)) deliverBundled(plane, plane.tables.hostSlot)
  else drop(plane, DROP_CLIENT_NOT_ALLOWED)
}

function answerToHost(plane: Plane, network: number): void {
  if (findAnswer(plane, network)) deliverToHost(plane)
  else drop(plane, DROP_INGRESS_NO_FLOW)
}

/** plane.frame comes from a local task, and findAnswer() has found its flow. */
function deliverToHost(plane: Plane): void {
  const { frame } = plane
  if (!allowsReply(plane, frame.flow)) return drop(plane, DROP_CLIENT_NOT_ALLOWED)
  if (isTranslated(plane.flows, frame.flow)) {
    deliverTranslated(plane, frame, frame.flow)
    return plane.writes?.flush()
  }
  applyAnswer(plane, frame, hasPartialChecksum(plane.ring.view, frame))
  deliver(plane, plane.tables.hostSlot, frame)
}

/** A task answers a client whose own address it sees: by way of the node that the client asked. */
function answerToClient(plane: Plane, network: number): void {
  const { frame, tables } = plane
  const view = plane.ring.view
  if (!findAnswer(plane, network)) return drop(plane, DROP_INGRESS_NO_FLOW)
  // Where another node was asked, the flow has that node's address: see noteClient().
  const station = findStationByAddress(tables, network, frame.answerSource)
  if (station < 0) {
    if ((flowWord(plane.flows, frame.flow, FLOW_STATE) & STATE_RELAYED) !== 0) return drop(plane, DROP_NO_VTEP)
    // Its kernel has sent it to the gateway.
    writeMac(view, frame.at, portWord(tables, tables.hostSlot, PORT_MAC_HIGH),
      portWord(tables, tables.hostSlot, PORT_MAC_LOW))
    parseFrame(view, frame.at, frame.lengthOctets, frame)
    return deliverToHost(plane)
  }
  const place = stationWord(tables, station, STATION_PLACE)
  if (place >= 0 || place <= NOWHERE) return drop(plane, DROP_NO_VTEP)
  if (frame.portedProtocol >= 0) setPorts(plane, frame.answerPorts, hasPartialChecksum(view, frame))
  writeMac(view, frame.at, stationWord(tables, station, STATION_KEY) & 0xffff,
    stationWord(tables, station, STATION_MAC_LOW))
  tunnelAlone(plane, network, ~place, flowHash(view, frame), outerTos(plane, frame))
}
