// hot: frames for a virtual address (VIP), on the node of the client: they go to a backend of its
// service
//
// The backend sees the client's own address, so its answer comes to this node by itself: see
// reverse-nat.ts. Only where a task meets itself it is shown the gateway, or it would answer
// itself without us.
//
// Swarm maps a VIP to a firewall mark (fwmark) with iptables, and IPVS balances by that mark. Here
// the FDB entry of the VIP's MAC selects the service's row, which holds the fwmark (SERVICE_MARK).
// The round robin (round-robin.ts) and the flows know the service by it; the kernel never sees it.
import { ETHERTYPE_ARP, ETHER_SOURCE, writeMac } from '../../wire/ether.ts'
import { ICMP_ECHO_REQUEST, ICMP_HEADER_OCTETS, icmpType, ICMPV6_ECHO_REQUEST } from '../../wire/icmp.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE } from '../../wire/ipv6.ts'
import {
  quotedDestination, quotedIsWhole, quotedPortsAt, quotedProtocol, quotedSource, quotedUpper6, rewriteIpv4,
  rewriteIpv6, rewriteQuoted, rewriteQuoted6, sumIpv6Addresses, swapPorts,
} from '../../wire/rewrite.ts'
import { isInitialSyn, tcpAcknowledgment, tcpSequence } from '../../wire/tcp.ts'
import { writeClient } from '../conntrack/addresses.ts'
import { BACKEND_AWAITED, backendOf, NO_BACKEND } from '../conntrack/ageing.ts'
import { trackDatagram } from '../conntrack/datagrams.ts'
import { FLOW_BACKEND, FLOW_CLIENT, FLOW_REPLY_PORTS, FLOW_SOURCE } from '../conntrack/memory.ts'
import { findForward, findForward6, flowWord, isTranslated, NO_FLOW } from '../conntrack/table.ts'
import { discardFlow, trackForward } from '../conntrack/tracking.ts'
import {
  DROP_MALFORMED, DROP_NO_VTEP, DROP_VIP_FRAGMENT, DROP_VIP_NO_BACKEND, DROP_VIP_NO_FLOW,
  DROP_VIP_PROTOCOL,
} from '../counters.ts'
import { tunnelAlone } from '../encapsulate.ts'
import { NETWORK_GATEWAY, NOWHERE, PLACE_FIRST_SERVICE } from '../fib/image.ts'
import { writeIpv6OfIpv4 } from '../fib/ipv6.ts'
import {
  BACKEND_MAC_HIGH, BACKEND_MAC_LOW, BACKEND_PLACE, SERVICE_ADDRESS, VIRTUAL_MAC_HIGH,
} from '../fib/services.ts'
import { backendWord, isBackendAbsent, networkWord, serviceWord } from '../fib/tables.ts'
import { bytesFrom, flowHash, isIpv6 } from '../frame.ts'
import { switchArp } from '../neighbour-suppression.ts'
import { deliver, drop, outerTos, type Plane } from '../plane.ts'
import { mayPass } from '../policy/guard.ts'
import { EGRESS, INGRESS } from '../policy/state.ts'
import { observe } from '../watch/observe.ts'
import { IS_HAIRPIN, STATE_ANSWERED, STATE_NO_BACKEND } from '../watch/state.ts'
import { beginFlow } from './new-flow.ts'
import { destinationKey, findByRequest, flowOfFragment, hasPartialChecksum, kindOf, noteFirstFragment } from './packet.ts'
import { answerToGateway } from './reverse-nat.ts'
import { takesFlows } from './scheduler.ts'
import { yieldsPorts } from './source-port.ts'
import { translateClientError, translateRequest } from './translate-request.ts'
import { answerEcho, answerUnreachable, icmpProtocol, isIcmpError } from './vip-replies.ts'

/** In the place of a service: it follows from the port that was asked; see published-ports.ts. */
export const FROM_HOST = -1

/** plane.frame comes from the port in `slot`, and is for the virtual station at `place`. */
export function toVirtual(plane: Plane, slot: number, network: number, place: number): void {
  const { frame, tables } = plane
  // A kernel asks anew for a MAC that it knows, and asks that MAC.
  if (frame.etherType === ETHERTYPE_ARP) {
    return switchArp(plane, slot, network) ? undefined : drop(plane, DROP_VIP_PROTOCOL)
  }
  // The fwmark lookup: the place of a VIP encodes the row of its service.
  const service = PLACE_FIRST_SERVICE - place
  const address = service < 0 ? networkWord(tables, network, NETWORK_GATEWAY)
    : serviceWord(tables, service, SERVICE_ADDRESS)
  if (frame.ipHeaderOctets === 0 || destinationKey(plane, network) !== address) return drop(plane, DROP_VIP_PROTOCOL)
  const protocol = frame.upperProtocol
  if (protocol === icmpProtocol(frame)) return icmpToVirtual(plane, slot, network, service)
  const isLater = frame.isLaterFragment
  // A later IPv6 fragment may name an extension header that only the first one has.
  if (protocol !== PROTOCOL_TCP && protocol !== PROTOCOL_UDP && !(isLater && isIpv6(frame))) {
    return drop(plane, DROP_VIP_PROTOCOL)
  }
  if (service < 0) return answerToGateway(plane, slot, network)
  if (isLater) return partToService(plane, slot, network)
  if (frame.portedProtocol < 0) return drop(plane, DROP_MALFORMED)
  toService(plane, slot, network, service, protocol)
}

/**
 * plane.frame shows its ports. @param slot where it came from
 * @param service its row, or FROM_HOST
 */
export function toService(plane: Plane, slot: number, network: number, service: number,
  protocol: number): void {
  const { flows, frame } = plane
  const view = plane.ring.view
  const l4At = frame.transportAt
  const kind = kindOf(plane, network, protocol)
  let flow = findByRequest(plane, kind)
  let backend = backendOf(flows, flow, plane.tables)
  if (backend === BACKEND_AWAITED) return drop(plane, DROP_VIP_NO_BACKEND)
  if (backend === NO_BACKEND) flow = NO_FLOW
  if (flow !== NO_FLOW) {
    if (protocol === PROTOCOL_UDP) trackDatagram(flows, flow, false, plane.nowSeconds)
    else if (isInitialSyn(frame.tcpFlags) && isBackendAbsent(plane.tables, backend)) {
      discardFlow(flows, flow, plane.nowSeconds) // the client has given up, and reuses the port
      flow = NO_FLOW
    } else if (yieldsPorts(plane, network, flow)) return drop(plane, DROP_VIP_NO_FLOW)
    else if (!trackForward(flows, flow, frame.tcpFlags, tcpSequence(view, l4At), tcpAcknowledgment(view, l4At),
      plane.nowSeconds)) flow = NO_FLOW
  }
  if (flow === NO_FLOW) {
    flow = beginFlow(plane, slot, network, service, kind)
    if (flow === NO_FLOW) return
    backend = backendOf(flows, flow, plane.tables)
  }
  if (frame.isFragment) noteFirstFragment(plane, network, flow)
  forward(plane, slot, network, flow, backend, protocol)
}

/** A later fragment goes where the first one went. */
export function partToService(plane: Plane, slot: number, network: number): void {
  const flow = flowOfFragment(plane, network)
  const backend = backendOf(plane.flows, flow, plane.tables)
  if (backend < 0) return drop(plane, DROP_VIP_FRAGMENT)
  forward(plane, slot, network, flow, backend, -1)
}

/** Rewrite plane.frame for the flow's backend, and send it. @param protocol -1 for a later fragment */
function forward(plane: Plane, slot: number, network: number, flow: number, backend: number, protocol: number): void {
  const { flows, frame } = plane
  const view = plane.ring.view
  frame.flow = flow
  if (isIpv6(frame) && isTranslated(flows, flow)) {
    translateRequest(plane, flow)
    return sendToBackend(plane, slot, network, backend)
  }
  const { l3At } = frame
  const l4At = frame.transportAt
  const source = flowWord(flows, flow, FLOW_SOURCE)
  const ports = swapPorts(flowWord(flows, flow, FLOW_REPLY_PORTS))
  const isPartial = hasPartialChecksum(view, frame)
  if (isIpv6(frame)) {
    const before = sumIpv6Addresses(view, l3At)
    writeBackendSide(plane, network, flow, l3At + IPV6_SOURCE, l3At + IPV6_DESTINATION)
    rewriteIpv6(view, l3At, l4At, bytesFrom(frame, l4At), protocol, before, ports, isPartial)
  } else {
    rewriteIpv4(view, l3At, l4At, frame.l4Octets, protocol, source, flowWord(flows, flow, FLOW_BACKEND), ports,
      isPartial)
  }
  if (source !== flowWord(flows, flow, FLOW_CLIENT)) writeMac(view, frame.at + ETHER_SOURCE, VIRTUAL_MAC_HIGH, source)
  sendToBackend(plane, slot, network, backend)
}

/** Writes the two addresses of an IPv6 flow that its backend sees. */
function writeBackendSide(plane: Plane, network: number, flow: number, sourceAt: number, backendAt: number): void {
  const { flows, tables } = plane
  const view = plane.ring.view
  const source = flowWord(flows, flow, FLOW_SOURCE)
  if (source === flowWord(flows, flow, FLOW_CLIENT)) writeClient(flows, flow, view, sourceAt)
  else writeIpv6OfIpv4(tables, network, source, view, sourceAt)
  writeIpv6OfIpv4(tables, network, flowWord(flows, flow, FLOW_BACKEND), view, backendAt)
}

/** Send plane.frame, which has been rewritten except for its destination MAC. */
function sendToBackend(plane: Plane, slot: number, network: number, backend: number): void {
  const { frame, tables } = plane
  const view = plane.ring.view
  const place = backendWord(tables, backend, BACKEND_PLACE)
  if (place === NOWHERE) return drop(plane, DROP_NO_VTEP)
  writeMac(view, frame.at, backendWord(tables, backend, BACKEND_MAC_HIGH),
    backendWord(tables, backend, BACKEND_MAC_LOW))
  if (place === slot && plane.watch !== null) observe(plane, slot, INGRESS, IS_HAIRPIN)
  if (!mayPass(plane, slot, place)) return
  if (place >= 0) return deliver(plane, place, frame)
  tunnelAlone(plane, network, ~place, flowHash(view, frame), outerTos(plane, frame))
}

/** @param service  -1: the gateway */
function icmpToVirtual(plane: Plane, slot: number, network: number, service: number): void {
  const { frame, tables } = plane
  const view = plane.ring.view
  const at = frame.transportAt
  const isLater = frame.isLaterFragment
  if (!isLater && bytesFrom(frame, at) < ICMP_HEADER_OCTETS) return drop(plane, DROP_MALFORMED)
  if (isLater || icmpType(view, at) === (isIpv6(frame) ? ICMPV6_ECHO_REQUEST : ICMP_ECHO_REQUEST)) {
    if (service >= 0 && plane.watch !== null) {
      observe(plane, slot, EGRESS, takesFlows(tables, service) ? STATE_ANSWERED : STATE_NO_BACKEND)
    }
    if (service < 0 || takesFlows(tables, service)) return answerEcho(plane, slot)
    answerUnreachable(plane, slot)
    return drop(plane, DROP_VIP_NO_BACKEND)
  }
  if (!isIcmpError(view, frame, at)) return drop(plane, DROP_VIP_PROTOCOL)
  if (service < 0) return answerToGateway(plane, slot, network)
  errorToService(plane, slot, network)
}

/**
 * An ICMP or ICMPv6 error of the client, or of somebody on the way to it, about an answer: what it quotes is
 * what the backend sent.
 */
export function errorToService(plane: Plane, slot: number, network: number): void {
  const { flows, frame } = plane
  const view = plane.ring.view
  const at = frame.transportAt
  const bytes = bytesFrom(frame, at)
  const flow = frame.isFragment ? NO_FLOW : findQuotedReply(plane, network)
  const backend = backendOf(flows, flow, plane.tables)
  if (backend < 0) return drop(plane, DROP_VIP_NO_FLOW)
  if (isTranslated(flows, flow)) {
    return translateClientError(plane, flow) ? sendToBackend(plane, slot, network, backend) : drop(plane, DROP_VIP_PROTOCOL)
  }
  const ports = flowWord(flows, flow, FLOW_REPLY_PORTS)
  if (isIpv6(frame)) {
    const quotedAt = at + ICMP_HEADER_OCTETS
    const before = sumIpv6Addresses(view, quotedAt)
    writeBackendSide(plane, network, flow, quotedAt + IPV6_DESTINATION, quotedAt + IPV6_SOURCE)
    rewriteQuoted6(view, at, bytes, quotedUpper6(view, at, bytes), before, ports)
  } else rewriteQuoted(view, at, bytes, flowWord(flows, flow, FLOW_BACKEND), flowWord(flows, flow, FLOW_SOURCE), ports)
  forward(plane, slot, network, flow, backend, icmpProtocol(frame))
}

/** The flow whose reply the ICMP error in plane.frame quotes, or NO_FLOW. */
export function findQuotedReply(plane: Plane, network: number): number {
  const { flows } = plane
  const at = plane.frame.transportAt
  const bytes = bytesFrom(plane.frame, at)
  const view = plane.ring.view
  if (!isIpv6(plane.frame)) {
    return !quotedIsWhole(view, at, bytes) ? NO_FLOW
      : findForward(flows, kindOf(plane, network, quotedProtocol(view, at)), quotedDestination(view, at),
        quotedSource(view, at), swapPorts(view.getInt32(quotedPortsAt(view, at))))
  }
  const upper = quotedUpper6(view, at, bytes)
  const quotedAt = at + ICMP_HEADER_OCTETS
  return upper < 0 ? NO_FLOW
    : findForward6(flows, kindOf(plane, network, upper & 0xff), view, quotedAt + IPV6_DESTINATION,
      quotedAt + IPV6_SOURCE, swapPorts(view.getInt32(quotedAt + (upper >> 8))))
}
