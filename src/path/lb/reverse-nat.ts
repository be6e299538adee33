// hot: reverse NAT: answers of backends, on the node of the client: they come from the virtual
// address again
//
// A backend answers the client itself, whose address it was shown, so its frames are like all
// others on their way, and pass the same checks of their source. Only here, where the flow is
// known, they are changed. From the tunnel that happens behind the bundling: once for a bundle.
import { ETHER_SOURCE, writeMac } from '../../wire/ether.ts'
import { ICMP_HEADER_OCTETS } from '../../wire/icmp.ts'
import { ipv4Source, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE, PROTOCOL_ICMPV6 } from '../../wire/ipv6.ts'
import {
  quotedDestination, quotedIsWhole, quotedPortsAt, quotedProtocol, quotedSource, quotedUpper6, rewriteIpv4, rewriteIpv6,
  rewriteQuoted, rewriteQuoted6, sumIpv6Addresses, swapPorts,
} from '../../wire/rewrite.ts'
import { tcpAcknowledgment, tcpSequence } from '../../wire/tcp.ts'
import { writeClient, writeVirtual } from '../conntrack/addresses.ts'
import { revalidateFlow } from '../conntrack/ageing.ts'
import { trackDatagram } from '../conntrack/datagrams.ts'
import { noteDirect } from '../conntrack/direct.ts'
import { FLOW_BACKEND, FLOW_CLIENT, FLOW_KIND, FLOW_PORTS, FLOW_VIRTUAL, KIND_IPV6 } from '../conntrack/memory.ts'
import { findReply, findReply6, flowWord, isHolding, isTranslated, NO_FLOW } from '../conntrack/table.ts'
import { trackReply } from '../conntrack/tracking.ts'
import { DROP_VIP_NO_FLOW } from '../counters.ts'
import { tunnelAlone } from '../encapsulate.ts'
import { NOWHERE, STATION_KEY, STATION_MAC_LOW, STATION_PLACE } from '../fib/image.ts'
import { VIRTUAL_MAC_HIGH } from '../fib/services.ts'
import { findStation, findStationByAddress, isBalanced, stationWord } from '../fib/tables.ts'
import { bytesFrom, flowHash, type Frame, isIpv6 } from '../frame.ts'
import { deliver, drop, outerTos, type Plane } from '../plane.ts'
import { mayPass } from '../policy/guard.ts'
import { EGRESS } from '../policy/state.ts'
import { observe, observeBalancedReply } from '../watch/observe.ts'
import { IS_HAIRPIN } from '../watch/state.ts'
import {
  addressKey, destinationKey, flowOfFragment, hasPartialChecksum, isIngress, kindOf, noteFirstFragment, quotedTransport,
  setQuotedPorts, sourceKey,
} from './packet.ts'
import { icmpProtocol, isIcmpError } from './vip-replies.ts'

/** A frame of a backend of this host for a client of this host. */
export function answerFromPort(plane: Plane, network: number): void {
  const { frame } = plane
  if (findAnswer(plane, network)) applyAnswer(plane, frame, hasPartialChecksum(plane.ring.view, frame))
}

/** As findAnswer(), of a frame from the tunnel: it is to be changed when it is delivered. */
export function findAnswerFromTunnel(plane: Plane, network: number): boolean {
  const { sourceStation } = plane.frame
  return sourceStation >= 0 && (isBalanced(plane.tables, sourceStation) || isHolding(plane.flows))
    && findAnswer(plane, network)
}

/** A frame for the gateway: a backend answers a flow that was begun in the gateway's name. */
export function answerToGateway(plane: Plane, slot: number, network: number): void {
  const { frame } = plane
  if (plane.watch !== null) observe(plane, slot, EGRESS, IS_HAIRPIN)
  if (!findAnswer(plane, network)) return drop(plane, DROP_VIP_NO_FLOW)
  applyAnswer(plane, frame, hasPartialChecksum(plane.ring.view, frame))
  sendToClient(plane, slot, network)
}

function sendToClient(plane: Plane, slot: number, network: number): void {
  const { frame, tables } = plane
  const view = plane.ring.view
  const client = findStationByAddress(tables, network, frame.answerDestination)
  // A client that is no station is a second address of the backend itself.
  const station = client >= 0 ? client : findStation(tables, network, frame.sourceHigh, frame.sourceLow)
  const place = station < 0 ? NOWHERE : stationWord(tables, station, STATION_PLACE)
  if (place <= NOWHERE) return drop(plane, DROP_VIP_NO_FLOW)
  writeMac(view, frame.at, stationWord(tables, station, STATION_KEY) & 0xffff,
    stationWord(tables, station, STATION_MAC_LOW))
  if (!mayPass(plane, slot, place)) return
  if (place >= 0) return deliver(plane, place, frame)
  tunnelAlone(plane, network, ~place, flowHash(view, frame), outerTos(plane, frame))
}

/**
 * Find the flow of a client that plane.frame answers, and note there what it says of it. Then
 * frame.answerSource and its neighbours say what the frame becomes. Answers false without a flow.
 */
export function findAnswer(plane: Plane, network: number): boolean {
  const { flows, frame } = plane
  const view = plane.ring.view
  if (frame.ipHeaderOctets === 0) return false
  const protocol = frame.portedProtocol
  if (protocol < 0) return findAnswerOfPart(plane, network)
  const l4At = frame.transportAt
  const kind = kindOf(plane, network, protocol)
  const backend = sourceKey(plane, network)
  const client = destinationKey(plane, network)
  const ports = view.getInt32(l4At)
  const flow = findReply6(flows, kind, backend, client, view, frame.l3At + IPV6_DESTINATION, ports)
  if (!revalidateFlow(flows, flow, plane.tables)) {
    // The client need never answer these datagrams.
    if (protocol === PROTOCOL_UDP && !isIngress(plane, network)) noteDirect(flows, kind, backend, client, ports, plane.nowSeconds)
    return false
  }
  if (protocol === PROTOCOL_UDP) trackDatagram(flows, flow, true, plane.nowSeconds)
  else if (!trackReply(flows, flow, frame.tcpFlags, tcpSequence(view, l4At), tcpAcknowledgment(view, l4At),
    plane.nowSeconds)) return false
  if (frame.isFragment) noteFirstFragment(plane, network, flow)
  setAnswer(plane, flow)
  return true
}

function setAnswer(plane: Plane, flow: number): void {
  const { flows, frame } = plane
  frame.isAnswer = true
  frame.flow = flow
  frame.answerSource = flowWord(flows, flow, FLOW_VIRTUAL)
  frame.answerDestination = flowWord(flows, flow, FLOW_CLIENT)
  frame.answerPorts = swapPorts(flowWord(flows, flow, FLOW_PORTS))
  if (plane.watch !== null) observeBalancedReply(plane, flow)
}

/** As findAnswer(), of what shows no ports: a later fragment, or an error, changed in part here. */
function findAnswerOfPart(plane: Plane, network: number): boolean {
  const { frame } = plane
  if (!frame.isFragment) {
    return frame.upperProtocol === icmpProtocol(frame) && findAnswerOfError(plane, network)
  }
  const flow = frame.isLaterFragment ? flowOfFragment(plane, network) : NO_FLOW
  if (flow === NO_FLOW) return false
  setAnswer(plane, flow)
  return true
}

/** An ICMP error about what was sent to a backend: what it quotes is what the client sent. */
function findAnswerOfError(plane: Plane, network: number): boolean {
  const { flows, frame } = plane
  const view = plane.ring.view
  const at = frame.transportAt
  const bytes = bytesFrom(frame, at)
  if (bytes < ICMP_HEADER_OCTETS || !isIcmpError(view, frame, at)) return false
  const flow = findQuotedRequest(plane, network, at, bytes)
  if (!revalidateFlow(flows, flow, plane.tables)) return false
  setAnswer(plane, flow)
  const ports = flowWord(flows, flow, FLOW_PORTS)
  // The client has asked another node, which finds its own flow by the quoted packet: see noteClient().
  if (isIngress(plane, network) && findStationByAddress(plane.tables, network, frame.answerSource) >= 0) {
    setQuotedPorts(plane, quotedTransport(plane), ports)
    return true
  }
  if (isIpv6(frame)) {
    const quotedAt = at + ICMP_HEADER_OCTETS
    const before = sumIpv6Addresses(view, quotedAt)
    writeClient(flows, flow, view, quotedAt + IPV6_SOURCE)
    writeVirtual(flows, flow, view, quotedAt + IPV6_DESTINATION)
    rewriteQuoted6(view, at, bytes, quotedUpper6(view, at, bytes), before, ports)
  } else if (!isTranslated(flows, flow)) {
    rewriteQuoted(view, at, bytes, frame.answerDestination, frame.answerSource, ports)
  }
  const source = sourceKey(plane, network)
  if (source !== flowWord(flows, flow, FLOW_BACKEND)) frame.answerSource = source
  return true
}

/** The flow whose packet to the backend the error at `at` quotes, or NO_FLOW. */
function findQuotedRequest(plane: Plane, network: number, at: number, bytes: number): number {
  const { flows } = plane
  const view = plane.ring.view
  if (!isIpv6(plane.frame)) {
    return !quotedIsWhole(view, at, bytes) ? NO_FLOW
      : findReply(flows, kindOf(plane, network, quotedProtocol(view, at)), quotedDestination(view, at),
        quotedSource(view, at), swapPorts(view.getInt32(quotedPortsAt(view, at))))
  }
  const upper = quotedUpper6(view, at, bytes)
  const quotedAt = at + ICMP_HEADER_OCTETS
  return upper < 0 ? NO_FLOW
    : findReply6(flows, kindOf(plane, network, upper & 0xff), addressKey(plane, network, quotedAt + IPV6_DESTINATION),
      addressKey(plane, network, quotedAt + IPV6_SOURCE), view, quotedAt + IPV6_SOURCE,
      swapPorts(view.getInt32(quotedAt + (upper >> 8))))
}

/** Change `frame` to what findAnswer() found. Its virtio header has been written. */
export function applyAnswer(plane: Plane, frame: Frame, isPartialNow: boolean): void {
  const view = plane.ring.view
  if (isIpv6(frame)) return applyAnswer6(plane, frame, isPartialNow)
  if (frame.answerSource !== ipv4Source(view, frame.l3At)) {
    writeMac(view, frame.at + ETHER_SOURCE, VIRTUAL_MAC_HIGH, frame.answerSource)
  }
  rewriteIpv4(view, frame.l3At, frame.l4At, frame.l4Octets, frame.portedProtocol,
    frame.answerSource, frame.answerDestination, frame.answerPorts, isPartialNow)
}

function applyAnswer6(plane: Plane, frame: Frame, isPartialNow: boolean): void {
  const { flows } = plane
  const { flow } = frame
  const view = plane.ring.view
  // While the frame waited in a bundle, the row may have been given to another flow.
  if (flowWord(flows, flow, FLOW_CLIENT) !== frame.answerDestination
    || (flowWord(flows, flow, FLOW_KIND) & KIND_IPV6) === 0) return
  const { l3At } = frame
  const l4At = frame.transportAt
  const before = sumIpv6Addresses(view, l3At)
  // An error keeps its source, unless that is the backend. So does the reply in a direct conversation.
  if (frame.answerSource === flowWord(flows, flow, FLOW_VIRTUAL) && frame.answerSource !== flowWord(flows, flow, FLOW_BACKEND)) {
    writeMac(view, frame.at + ETHER_SOURCE, VIRTUAL_MAC_HIGH, frame.answerSource)
    writeVirtual(flows, flow, view, l3At + IPV6_SOURCE)
  }
  writeClient(flows, flow, view, l3At + IPV6_DESTINATION)
  const isError = frame.upperProtocol === PROTOCOL_ICMPV6 && !frame.isFragment
  rewriteIpv6(view, l3At, l4At, bytesFrom(frame, l4At), isError ? PROTOCOL_ICMPV6 : frame.portedProtocol, before,
    frame.answerPorts, isPartialNow)
}
