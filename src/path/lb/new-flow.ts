// hot: the first packet of a flow: to which backend, and in whose name
import { PROTOCOL_TCP } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE } from '../../wire/ipv6.ts'
import { swapPorts } from '../../wire/rewrite.ts'
import { TCP_ACK, TCP_RST, TCP_SYN } from '../../wire/tcp.ts'
import { storeAddresses } from '../conntrack/addresses.ts'
import {
  FLOW_BACKEND, FLOW_CLIENT, FLOW_KIND, FLOW_MARK, FLOW_PORTS, FLOW_REPLY_PORTS, FLOW_SHIFT, FLOW_SOURCE, FLOW_VIRTUAL,
  KIND_IPV6, KIND_TRANSLATED, PHASE_DATAGRAMS, PHASE_OPENING, protocolOf,
} from '../conntrack/memory.ts'
import {
  enterFlow, findReply6, flowWord, isOwnFlow, NO_FLOW, removeFlow, ROW_MASK, takeRow,
} from '../conntrack/table.ts'
import { STATE_IN_MIDDLE } from '../conntrack/tracking.ts'
import {
  DROP_INGRESS_NO_FLOW, DROP_VIP_NO_BACKEND, DROP_VIP_NO_FLOW, DROP_VIP_PORTS,
} from '../counters.ts'
import { NETWORK_GATEWAY, PORT_ADDRESS } from '../fib/image.ts'
import {
  PUBLISHED_PRESERVING, PUBLISHED_SERVICE, PUBLISHED_TARGET,
} from '../fib/published.ts'
import { BACKEND_ADDRESS, SERVICE_MARK } from '../fib/services.ts'
import {
  backendWord, findPublished, findPublished6, findStationByAddress, networkWord, portWord, publishedWord, serviceWord,
} from '../fib/tables.ts'
import { isIpv6 } from '../frame.ts'
import { drop, type Plane } from '../plane.ts'
import { EGRESS } from '../policy/state.ts'
import { observe } from '../watch/observe.ts'
import { STATE_NO_BACKEND } from '../watch/state.ts'
import { destinationKey, sourceKey } from './packet.ts'
import { followsFromFlow, pickBackend, takesFlows } from './scheduler.ts'
import { answerReset, answerUnreachable } from './vip-replies.ts'

/** Source ports that are tried when the client's own is in use on the way to the backend. */
export const PORT_TRIES_MAX = 64
const FIRST_PORT = 1024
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
  const state = firstState(plane, service, kind)
  if (state === NO_STATE) {
    answerReset(plane, slot)
    drop(plane, DROP_VIP_NO_FLOW)
    return NO_FLOW
  }
  const client = sourceKey(plane, network)
  const backend = pickBackend(flows, tables, service, kind, client, ports)
  const address = backendWord(tables, backend, BACKEND_ADDRESS)
  const source = shownAs(plane, network, published, client, address)
  // The backend of a published port gets IPv6 only if it sees the client's address.
  const isTranslated = published >= 0 && isIpv6(frame) && source !== client
  const replyKind = isTranslated ? kind ^ KIND_IPV6 : kind
  const wanted = published < 0 ? swapPorts(ports)
    : publishedWord(tables, published, PUBLISHED_TARGET) << 16 | ports >>> 16
  if (published >= 0 && state === STATE_IN_MIDDLE) {
    takeOver(plane, network, replyKind, address, source, wanted)
  }
  const replyPorts = freePorts(plane, replyKind, address, source, wanted)
  if (replyPorts === NO_PORTS) {
    drop(plane, DROP_VIP_PORTS)
    return NO_FLOW
  }
  const row = takeRow(flows)
  const { rows } = flows.own
  const at = row << FLOW_SHIFT
  if (isIpv6(frame)) storeAddresses(flows.own, row, view, frame.l3At + IPV6_SOURCE, frame.l3At + IPV6_DESTINATION)
  rows[at + FLOW_KIND] = isTranslated ? replyKind | KIND_TRANSLATED : kind
  rows[at + FLOW_CLIENT] = client
  rows[at + FLOW_VIRTUAL] = virtual
  rows[at + FLOW_PORTS] = ports
  rows[at + FLOW_BACKEND] = address
  rows[at + FLOW_SOURCE] = source
  rows[at + FLOW_REPLY_PORTS] = replyPorts
  rows[at + FLOW_MARK] = serviceWord(tables, service, SERVICE_MARK)
  return enterFlow(flows, row, state, backend, plane.nowSeconds)
}

function publishedFor(plane: Plane, protocol: number, virtual: number, port: number): number {
  const { frame, tables } = plane
  return isIpv6(frame) ? findPublished6(tables, protocol, plane.ring.view, frame.l3At + IPV6_DESTINATION, port)
    : findPublished(tables, protocol, virtual, port)
}

/** In whose name a client is shown to the backend at `address`. */
function shownAs(plane: Plane, network: number, published: number, client: number,
  address: number): number {
  const { tables } = plane
  if (published < 0) {
    // A task that meets itself would answer itself, past us, and never see the virtual address.
    return address === client ? networkWord(tables, network, NETWORK_GATEWAY) : client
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

/** Below all that two ports can be as a word, which has 32 bits. */
const NO_PORTS = -(2 ** 40)

/** State of a flow that begins with plane.frame; NO_STATE: where it belongs is not known. */
function firstState(plane: Plane, service: number, kind: number): number {
  if (protocolOf(kind) !== PROTOCOL_TCP) return PHASE_DATAGRAMS
  const flags = plane.frame.tcpFlags
  if ((flags & (TCP_SYN | TCP_ACK | TCP_RST)) === TCP_SYN) return PHASE_OPENING
  return (flags & TCP_RST) === 0 && followsFromFlow(plane.tables, service) ? STATE_IN_MIDDLE
    : NO_STATE
}

/** A connection goes on by this node which another one has led here until now: see noteClient(). */
function takeOver(plane: Plane, network: number, kind: number, backend: number, source: number,
  ports: number): void {
  const { flows, tables } = plane
  const flow = findByReply(plane, kind, backend, source, ports)
  if (flow === NO_FLOW || !isOwnFlow(flows, flow)) return
  if (findStationByAddress(tables, network, flowWord(flows, flow, FLOW_VIRTUAL)) < 0) return
  if (flowWord(flows, flow, FLOW_CLIENT) === source) removeFlow(flows, flow & ROW_MASK)
}

/** The flow that already has the reply that plane.frame would get. */
function findByReply(plane: Plane, kind: number, backend: number, source: number, ports: number): number {
  return findReply6(plane.flows, kind, backend, source, plane.ring.view, plane.frame.l3At + IPV6_SOURCE, ports)
}

/** Ports of an answer that no other flow of this backend has; at first those of the client. */
function freePorts(plane: Plane, kind: number, backend: number, source: number,
  wanted: number): number {
  let ports = wanted
  for (let tries = 0; tries < PORT_TRIES_MAX; tries++) {
    if (findByReply(plane, kind, backend, source, ports) === NO_FLOW) return ports
    const port = ports & 0xffff
    const next = FIRST_PORT + (port * 31 + 7) % (0x10000 - FIRST_PORT)
    ports = ports & ~0xffff | next
  }
  return NO_PORTS
}
