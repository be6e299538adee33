// hot: the first packet of a flow: to which backend, and in whose name
import { PROTOCOL_TCP } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE } from '../../wire/ipv6.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { TCP_ACK, TCP_RST, TCP_SYN } from '../../wire/tcp.ts'
import { storeAddresses } from '../conntrack/addresses.ts'
import { STATE_FIRST_DATAGRAM } from '../conntrack/datagrams.ts'
import { isUsedDirectly } from '../conntrack/direct.ts'
import {
  FLOW_BACKEND, FLOW_CLIENT, FLOW_KIND, FLOW_MARK, FLOW_PORTS, FLOW_REPLY_PORTS, FLOW_SHIFT, FLOW_SOURCE, FLOW_STATE,
  FLOW_VIRTUAL, KIND_IPV6, KIND_TRANSLATED, PHASE_DATAGRAMS, PHASE_OPENING, protocolOf, STATE_RELAYED,
} from '../conntrack/memory.ts'
import {
  enterFlow, flowWord, NO_FLOW, removeFlow, ROW_MASK, takeRow,
} from '../conntrack/table.ts'
import { discardFlow, STATE_IN_MIDDLE } from '../conntrack/tracking.ts'
import {
  COUNT_FLOWS_REMAPPED, DROP_INGRESS_NO_FLOW, DROP_VIP_NO_BACKEND, DROP_VIP_NO_FLOW, DROP_VIP_PORTS,
} from '../counters.ts'
import { NETWORK_GATEWAY, PORT_ADDRESS, PORT_MAC_LOW } from '../fib/image.ts'
import {
  PUBLISHED_PRESERVING, PUBLISHED_SERVICE, PUBLISHED_TARGET,
} from '../fib/published.ts'
import { BACKEND_ADDRESS, BACKEND_MARK } from '../fib/services.ts'
import {
  backendWord, findPublished, findPublished6, findStationByAddress, networkWord, portWord, publishedWord,
} from '../fib/tables.ts'
import { isIpv6 } from '../frame.ts'
import { hash3 } from '../hash.ts'
import { drop, type Plane } from '../plane.ts'
import { EGRESS } from '../policy/state.ts'
import { recordChoice } from '../trace/details.ts'
import { observe } from '../watch/observe.ts'
import { STATE_NO_BACKEND } from '../watch/state.ts'
import { destinationKey, findByReply, sourceKey } from './packet.ts'
import { followsFromFlow, pickBackend, takesFlows } from './scheduler.ts'
import { freePorts, NO_PORTS } from './source-port.ts'
import { answerReset, answerUnreachable } from './vip-replies.ts'

/** How often a flow yields to one that another worker has opened with the same ports at the same moment. */
const YIELDS_MAX = 3
const NO_STATE = -1
/** In the place of a published port. */
const NONE = -1
/** 127.0.0.0/8: a task would take it for itself. */
const LOOPBACK_NETWORK = 127
/** fe80::/10. */
const LINK_LOCAL = 0xfe80

/**
 * Choose a backend for plane.frame, TCP or UDP from the client to a virtual address, and remember
 * it. Answers NO_FLOW when there is none; then the frame has been counted, and its sender told.
 * @param given row of the service; below 0: that of the published port that the frame is for
 */
export function beginFlow(plane: Plane, slot: number, network: number, given: number,
  kind: number): number {
  const { flows, frame, tables } = plane
  const view = plane.ring.view
  const ports = view.getInt32(frame.transportAt)
  const virtual = destinationKey(plane, network)
  const published = given >= 0 ? NONE : publishedFor(plane, protocolOf(kind), virtual, ports & 0xffff)
  const service = published < 0 ? given
    : publishedWord(tables, published, PUBLISHED_SERVICE)
  if (service < 0) {
    // The kernel has heard of a port before or after us.
    if (protocolOf(kind) === PROTOCOL_TCP) answerReset(plane, slot)
    drop(plane, DROP_INGRESS_NO_FLOW)
    return NO_FLOW
  }
  if (!takesFlows(tables, service)) {
    if (plane.watch !== null) observe(plane, slot, EGRESS, STATE_NO_BACKEND)
    answerUnreachable(plane, slot)
    drop(plane, DROP_VIP_NO_BACKEND)
    return NO_FLOW
  }
  const state = firstState(plane, service, kind, published >= 0)
  if (state === NO_STATE) {
    answerReset(plane, slot)
    drop(plane, DROP_VIP_NO_FLOW)
    return NO_FLOW
  }
  const client = sourceKey(plane, network)
  const backend = pickBackend(flows, tables, service, kind, client, ports)
  if (frame.isDetailed) recordChoice(plane, service, backend)
  const address = backendWord(tables, backend, BACKEND_ADDRESS)
  const source = shownAs(plane, slot, network, published, client, address)
  // The backend of a published port gets IPv6 only if it sees the client's address.
  const isTranslated = published >= 0 && isIpv6(frame) && source !== client
  const replyKind = isTranslated ? kind ^ KIND_IPV6 : kind
  const wanted = published < 0 ? swapPorts(ports)
    : publishedWord(tables, published, PUBLISHED_TARGET) << 16 | ports >>> 16
  if (published >= 0 && state === STATE_IN_MIDDLE) {
    takeOver(plane, network, replyKind, address, source, wanted)
  }
  const flow = openFlow(plane, network, isTranslated ? replyKind | KIND_TRANSLATED : kind, backend, source, wanted, state)
  if (flow === NO_FLOW) drop(plane, DROP_VIP_PORTS)
  return flow
}

/**
 * Adds a flow for plane.frame with a source port that is free at the backend. Returns NO_FLOW if there is none.
 * @param wanted the ports of a reply, if the client keeps its own
 */
export function openFlow(plane: Plane, network: number, kind: number, backend: number, source: number, wanted: number,
  state: number): number {
  const { flows } = plane
  const client = sourceKey(plane, network)
  const virtual = destinationKey(plane, network)
  const address = backendWord(plane.tables, backend, BACKEND_ADDRESS)
  const replyKind = kind & ~KIND_TRANSLATED
  for (let yields = 0; ; yields++) {
    const ports = freePorts(plane, replyKind, address, source, wanted, hash3(yields, client, virtual, 0))
    if (ports === NO_PORTS) return NO_FLOW
    const flow = addFlow(plane, kind, client, virtual, backend, source, ports, state)
    // Each worker publishes its claim before it looks for others, so at least one of two sees the conflict.
    if (flows.shards.length === 1 || yields === YIELDS_MAX
      || (findByReply(plane, replyKind, address, source, ports, 1) === NO_FLOW
        && (ports !== wanted || !isUsedDirectly(flows, replyKind, address, source, ports)))) return flow
    removeFlow(flows, flow & ROW_MASK)
  }
}

/** Adds a flow for plane.frame. @param backend its id */
export function addFlow(plane: Plane, kind: number, client: number, virtual: number, backend: number, source: number,
  replyPorts: number, state: number): number {
  const { flows, frame, tables } = plane
  const { view } = plane.ring
  const ports = view.getInt32(frame.transportAt)
  const row = takeRow(flows)
  const { rows } = flows.own
  const at = row << FLOW_SHIFT
  if (isIpv6(frame)) storeAddresses(flows.own, row, view, frame.l3At + IPV6_SOURCE, frame.l3At + IPV6_DESTINATION)
  rows[at + FLOW_KIND] = kind
  rows[at + FLOW_CLIENT] = client
  rows[at + FLOW_VIRTUAL] = virtual
  rows[at + FLOW_PORTS] = ports
  rows[at + FLOW_BACKEND] = backendWord(tables, backend, BACKEND_ADDRESS)
  rows[at + FLOW_SOURCE] = source
  rows[at + FLOW_REPLY_PORTS] = replyPorts
  rows[at + FLOW_MARK] = backendWord(tables, backend, BACKEND_MARK)
  plane.counters[COUNT_FLOWS_REMAPPED]! += (replyPorts & 0xffff) === ports >>> 16 ? 0 : 1
  return enterFlow(flows, row, state, backend, plane.nowSeconds)
}

function publishedFor(plane: Plane, protocol: number, virtual: number, port: number): number {
  const { frame, tables } = plane
  return isIpv6(frame) ? findPublished6(tables, protocol, plane.ring.view, frame.l3At + IPV6_DESTINATION, port)
    : findPublished(tables, protocol, virtual, port)
}

/** In whose name a client is shown to the backend at `address`. */
function shownAs(plane: Plane, slot: number, network: number, published: number, client: number,
  address: number): number {
  const { tables } = plane
  if (published < 0) {
    // A task that meets itself would answer itself, past us, and never see the virtual address.
    const isHairpin = address === client || (address === portWord(tables, slot, PORT_ADDRESS)
      && plane.frame.sourceLow === portWord(tables, slot, PORT_MAC_LOW)) // from a second address
    return isHairpin ? networkWord(tables, network, NETWORK_GATEWAY) : client
  }
  const isShown = publishedWord(tables, published, PUBLISHED_PRESERVING) === 1 && isRoutable(plane, client)
  return isShown ? client : portWord(tables, tables.hostSlot, PORT_ADDRESS)
}

/** Whether a task can reply to the client of plane.frame: not to a loopback or an IPv6 link-local address. */
function isRoutable(plane: Plane, client: number): boolean {
  if (!isIpv6(plane.frame)) return client >>> 24 !== LOOPBACK_NETWORK
  const first = plane.ring.view.getUint16(plane.frame.l3At + IPV6_SOURCE)
  return first !== 0 && (first & 0xffc0) !== LINK_LOCAL
}

/** State of a flow that begins with plane.frame; NO_STATE: where it belongs is not known. */
function firstState(plane: Plane, service: number, kind: number, isPublished: boolean): number {
  if (protocolOf(kind) !== PROTOCOL_TCP) return isPublished ? STATE_FIRST_DATAGRAM : PHASE_DATAGRAMS
  const flags = plane.frame.tcpFlags
  if ((flags & (TCP_SYN | TCP_ACK | TCP_RST)) === TCP_SYN) return PHASE_OPENING
  return (flags & TCP_RST) === 0 && followsFromFlow(plane.tables, service) ? STATE_IN_MIDDLE
    : NO_STATE
}

/** A connection goes on by this node which another one has led here until now: see noteClient(). */
function takeOver(plane: Plane, network: number, kind: number, backend: number, source: number,
  ports: number): void {
  const { flows, tables } = plane
  const flow = findByReply(plane, kind, backend, source, ports, 0)
  if (flow === NO_FLOW) return
  // The other node has no station once it is down.
  const isRelayed = (flowWord(flows, flow, FLOW_STATE) & STATE_RELAYED) !== 0
    || findStationByAddress(tables, network, flowWord(flows, flow, FLOW_VIRTUAL)) >= 0
  if (isRelayed && flowWord(flows, flow, FLOW_CLIENT) === source) discardFlow(flows, flow, plane.nowSeconds)
}
