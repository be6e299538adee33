// hot: follows the connections of all ports while a client watches flows. It only reads packets.
//
// The rows are guests in the guard's table (policy/connections.ts): the guard never finds one, and takes its slot as if
// it were free. That can happen at any moment, so a row has one word of state, which changes only by compare-and-swap.
import { isGroupMac } from '../../wire/ether.ts'
import { ICMP_FRAGMENTATION_NEEDED_CODE, ICMP_UNREACHABLE, icmpType, ICMPV6_UNREACHABLE } from '../../wire/icmp.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { isInitialSyn, TCP_FIN, TCP_RST, TCP_SYN, tcpSequence } from '../../wire/tcp.ts'
import { FLOW_KIND, FLOW_VIRTUAL } from '../conntrack/memory.ts'
import { flowWord } from '../conntrack/table.ts'
import { NETWORK_VNI, PORT_NETWORK, PORT_ROLE, ROLE_HOST, ROLE_PUBLISHED, ROLE_TASK } from '../fib/image.ts'
import { findStationByAddress, networkWord, portWord } from '../fib/tables.ts'
import { isIpv6 } from '../frame.ts'
import { allowsReply } from '../lb/allowed-clients.ts'
import { connectionSeconds, type Plane } from '../plane.ts'
import { addConnection, directionOf, findConnection, GUEST, hashKey, leaseOf, NO_CONNECTION, renewConnection,
  renewGuest, ROW_PROGRESS, rowOf } from '../policy/connections.ts'
import { PACKET_ECHO_REPLY, PACKET_ERROR, PACKET_TRACKED, protocolOfKey, readPacket,
  readQuote } from '../policy/packet.ts'
import { FIRST_EPHEMERAL_PORT } from '../policy/roles.ts'
import { EGRESS, INGRESS } from '../policy/state.ts'
import { destinationPort } from '../policy/verdict.ts'
import { admit, fillReport, sendReport } from './report.ts'
import { IS_ONGOING, listenerKey, MANY_PEERS, MANY_PORTS, STATE_ANSWERED, STATE_DENIED, STATE_MASK, STATE_PENDING,
  STATE_REFUSED, STATE_UNREPORTED, WAS_PENDING, type Watch } from './state.ts'

// A row's word has a state, MANY_PORTS and MANY_PEERS, and these.
const CLOSED = 1 << 5
const SECOND_SHIFT = 6
const SECOND_MASK = 0x7f
/** When it was last reported, in units of two seconds. */
const TICK_SHIFT = 13
const TICK_BITS = 0x7f << TICK_SHIFT
/** Part of the initial sequence number, which distinguishes a retransmitted SYN from a new connection. */
const SEQUENCE_SHIFT = 20
const SEQUENCE_BITS = 0x1ff << SEQUENCE_SHIFT
/** No word of the guard has it. */
const IS_GUEST_WORD = 1 << 29

const OPEN_TCP_SECONDS = 900
/** Longer than the last pause between retransmitted SYNs. */
const OTHER_SECONDS = 70
const CLOSED_SECONDS = 10
/** After so long without a reply, a datagram starts a new attempt. */
const NO_REPLY_SECONDS = 30
/** For so long, the first UDP packet of a flow may be the reply to an unseen request. */
const STARTING_SECONDS = 30

/**
 * Notes plane.frame at the port in `slot`. Call it only if plane.watch is set.
 * @param way the direction of the packet
 * @param marks IS_AUDITED, IS_HAIRPIN, and the connection's state if this node has decided it
 */
export function observe(plane: Plane, slot: number, way: number, marks: number): void {
  const { frame, tables } = plane
  const watch = plane.watch!
  const { packet } = watch
  const { view } = plane.ring
  const kind = readPacket(packet, view, frame, watch.session,
    networkWord(tables, portWord(tables, slot, PORT_NETWORK), NETWORK_VNI), way === INGRESS)
  if (kind === PACKET_ERROR) return observeError(plane, slot, way, marks)
  if (kind !== PACKET_TRACKED && kind !== PACKET_ECHO_REPLY) return
  const { connections } = plane.policy
  const { key } = packet
  const { tcpFlags } = frame
  const hash = hashKey(connections.seed, key) | GUEST
  const connection = findConnection(connections, key, hash, connectionSeconds(plane))
  if (connection === NO_CONNECTION) return kind === PACKET_TRACKED ? open(plane, slot, way, marks, hash) : undefined
  const word = connections.rows[rowOf(connection) + ROW_PROGRESS]!
  if (isInitialSyn(tcpFlags) && ((word & CLOSED) !== 0 || (word & SEQUENCE_BITS) !== sequenceOf(plane))) {
    renewGuest(connections, connection, 0)
    return open(plane, slot, way, marks, hash)
  }
  const isReply = way !== directionOf(connection)
  const state = !isReply && (marks & STATE_MASK) === 0 && protocolOfKey(key) !== PROTOCOL_TCP && isStale(plane, word)
    ? STATE_PENDING : nextState(word, isReply, tcpFlags, marks)
  // Only replies show that a connection is still `answered` or `refused`.
  const isDue = (word & TICK_BITS) !== tickOf(plane)
    && (isReply || (marks & STATE_MASK) !== 0 || state <= STATE_PENDING)
  if (state !== (word & STATE_MASK) || isDue) update(plane, slot, key, connection, word, state, marks)
  else if ((tcpFlags & (TCP_FIN | TCP_RST)) !== 0 && (word & CLOSED) === 0)
    store(plane, key, connection, word, word | CLOSED)
}

/** As observe(), for a backend's reply before reverse NAT. No guard sees those for the clients of published ports. */
export function observeBalancedReply(plane: Plane, flow: number): void {
  const { flows, tables } = plane
  if (tables.hostSlot < 0) return
  const network = portWord(tables, tables.hostSlot, PORT_NETWORK)
  if ((flowWord(flows, flow, FLOW_KIND) & 0xffffff) !== networkWord(tables, network, NETWORK_VNI)) return
  // The client has connected to another node: see noteClient().
  if (findStationByAddress(tables, network, flowWord(flows, flow, FLOW_VIRTUAL)) >= 0) return
  if (allowsReply(plane, flow)) observe(plane, tables.hostSlot, INGRESS, 0)
}

function isStale(plane: Plane, word: number): boolean {
  return (tickOf(plane) - (word & TICK_BITS) & TICK_BITS) >> TICK_SHIFT > NO_REPLY_SECONDS / 2
}

function nextState(word: number, isReply: boolean, tcpFlags: number, marks: number): number {
  const state = word & STATE_MASK
  if ((word & CLOSED) !== 0) return state
  if ((marks & STATE_MASK) !== 0) return marks & STATE_MASK
  if (!isReply) return state === STATE_DENIED ? STATE_PENDING : state
  return (tcpFlags & TCP_RST) === 0 ? STATE_ANSWERED : state === STATE_PENDING ? STATE_REFUSED : state
}

function open(plane: Plane, slot: number, way: number, marks: number, hash: number): void {
  const watch = plane.watch!
  const { connections } = plane.policy
  const { key } = watch.packet
  const { tcpFlags } = plane.frame
  if ((tcpFlags & TCP_RST) !== 0 || isGroupMac(plane.ring.view, plane.frame.at)) return
  const decided = marks & STATE_MASK
  // Only the client's node knows whether this datagram is a reply, and that node reports it.
  if (decided === 0 && way === EGRESS && protocolOfKey(key) === PROTOCOL_UDP
    && portWord(plane.tables, slot, PORT_ROLE) === ROLE_PUBLISHED) return
  const isStart = isInitialSyn(tcpFlags) || protocolOfKey(key) !== PROTOCOL_TCP
  const direction = decided === STATE_DENIED ? plane.policy.direction
    : decided !== 0 || isInitialSyn(tcpFlags) ? way : guessDirection(plane, watch, slot, way)
  const connection = addConnection(connections, key, hash, direction, connectionSeconds(plane))
  if (connection === NO_CONNECTION) {
    if (isStart) Atomics.add(watch.lost, 0, 1)
    return
  }
  // The row keeps the last ACK from looking like an open connection.
  if ((tcpFlags & TCP_FIN) !== 0) return initialize(plane, key, connection, IS_GUEST_WORD | CLOSED)
  let state = decided !== 0 ? decided : direction !== way ? STATE_ANSWERED : isStart ? STATE_PENDING : STATE_UNREPORTED
  const second = plane.nowSeconds & SECOND_MASK
  fillReport(plane, slot, key, direction, marks)
  const omitted = admit(plane, slot, key, marks)
  if (state !== STATE_UNREPORTED && !sendReport(plane, state | omitted, second)) state = STATE_UNREPORTED
  const word = IS_GUEST_WORD | (isInitialSyn(tcpFlags) ? sequenceOf(plane) : 0) | tickOf(plane) | second << SECOND_SHIFT
    | omitted | state
  initialize(plane, key, connection, word)
}

/** As store(), for a new row, whose slot is still claimed. */
function initialize(plane: Plane, key: Int32Array, connection: number, word: number): void {
  const { connections } = plane.policy
  connections.rows[rowOf(connection) + ROW_PROGRESS] = word
  renewConnection(connections, connection, leaseOf(connections, connection), endOf(plane, key, word), false)
}

/** Which side opened a connection whose first packet may have passed before watching started. */
function guessDirection(plane: Plane, watch: Watch, slot: number, way: number): number {
  const { key } = watch.packet
  const { tcpFlags } = plane.frame
  const role = portWord(plane.tables, slot, PORT_ROLE)
  if (role !== ROLE_TASK) return role === ROLE_HOST ? EGRESS : INGRESS
  if (protocolOfKey(key) !== PROTOCOL_TCP) {
    const isEarly = protocolOfKey(key) === PROTOCOL_UDP && plane.nowSeconds < watch.startSeconds + STARTING_SECONDS
    return isEarly && portsSuggest(key, way ^ 1) ? way ^ 1 : way
  }
  if ((tcpFlags & TCP_SYN) !== 0) return way ^ 1
  const local = destinationPort(key, INGRESS)
  if (watch.listeners.has(listenerKey(slot, local)) || portsSuggest(key, INGRESS)) return INGRESS
  return watch.listeners.has(listenerKey(slot, 0)) || local > destinationPort(key, EGRESS) ? EGRESS : INGRESS
}

/** Whether only the client would have an ephemeral port in a connection of this direction. */
function portsSuggest(key: Int32Array, direction: number): boolean {
  return destinationPort(key, direction) < FIRST_EPHEMERAL_PORT
    && destinationPort(key, direction ^ 1) >= FIRST_EPHEMERAL_PORT
}

/** "Destination unreachable" refuses the connection whose request it quotes. */
function observeError(plane: Plane, slot: number, way: number, marks: number): void {
  const { frame } = plane
  const { view } = plane.ring
  const { packet } = plane.watch!
  const at = frame.transportAt
  const isRefusal = isIpv6(frame) ? icmpType(view, at) === ICMPV6_UNREACHABLE
    : icmpType(view, at) === ICMP_UNREACHABLE && view.getUint8(at + 1) !== ICMP_FRAGMENTATION_NEEDED_CODE
  if (!isRefusal || (marks & STATE_MASK) !== 0 || !readQuote(packet, view, frame, way === INGRESS)) return
  const { connections } = plane.policy
  const key = packet.quotedKey
  const connection = findConnection(connections, key, hashKey(connections.seed, key) | GUEST, connectionSeconds(plane))
  if (connection === NO_CONNECTION || way === directionOf(connection)) return
  const word = connections.rows[rowOf(connection) + ROW_PROGRESS]!
  if ((word & STATE_MASK) !== STATE_REFUSED || (word & TICK_BITS) !== tickOf(plane))
    update(plane, slot, key, connection, word, STATE_REFUSED, marks)
}

/** Reports a new state, or that the connection continues in its old one. */
function update(plane: Plane, slot: number, key: Int32Array, connection: number, word: number, state: number,
  marks: number): void {
  const before = word & STATE_MASK
  const closed = (plane.frame.tcpFlags & (TCP_FIN | TCP_RST)) !== 0 ? CLOSED : 0
  if (!store(plane, key, connection, word, word & ~(STATE_MASK | TICK_BITS) | tickOf(plane) | closed | state)) return
  if (state === STATE_UNREPORTED || (state === before && closed !== 0)) return
  fillReport(plane, slot, key, directionOf(connection), marks)
  const change = state === before ? IS_ONGOING : before === STATE_PENDING ? WAS_PENDING : 0
  sendReport(plane, state | change | word & (MANY_PORTS | MANY_PEERS),
    state === before ? 0 : word >> SECOND_SHIFT & SECOND_MASK)
}

/** False if another worker has changed the row, or taken its slot. */
function store(plane: Plane, key: Int32Array, connection: number, before: number, word: number): boolean {
  const { connections } = plane.policy
  if ((before & IS_GUEST_WORD) === 0) return false
  if (Atomics.compareExchange(connections.rows, rowOf(connection) + ROW_PROGRESS, before, word) !== before) return false
  renewGuest(connections, connection, endOf(plane, key, word))
  return true
}

function endOf(plane: Plane, key: Int32Array, word: number): number {
  const isOpenTcp = (word & STATE_MASK) === STATE_ANSWERED && protocolOfKey(key) === PROTOCOL_TCP
  return connectionSeconds(plane)
    + ((word & CLOSED) !== 0 ? CLOSED_SECONDS : isOpenTcp ? OPEN_TCP_SECONDS : OTHER_SECONDS)
}

function sequenceOf(plane: Plane): number {
  const { view } = plane.ring
  return tcpSequence(view, plane.frame.transportAt) << SEQUENCE_SHIFT & SEQUENCE_BITS
}

function tickOf(plane: Plane): number {
  return plane.nowSeconds >> 1 << TICK_SHIFT & TICK_BITS
}
