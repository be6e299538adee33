// hot: network policy: whether plane.frame may leave or enter a guarded port
//
// Every connection of a guarded task is tracked, also in a direction without rules, because its replies must pass. The
// rules are searched for its first packet, and again for the first one in each direction after the tables change. A
// revoked connection stays in the table while either side sends, so it cannot return as one in the other direction.
import { ETHER_SOURCE } from '../../wire/ether.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { isInitialSyn, TCP_RST } from '../../wire/tcp.ts'
import {
  COUNT_POLICY_ALLOWED, COUNT_POLICY_AUDITED, COUNT_POLICY_EVICTED, COUNT_POLICY_REPORTS_LOST, COUNT_POLICY_UNTRACKED,
  DROP_POLICY_EGRESS, DROP_POLICY_FRAGMENT, DROP_POLICY_INGRESS, DROP_POLICY_TABLE_FULL,
} from '../counters.ts'
import { NETWORK_VNI, PORT_GUARDED, PORT_ID, PORT_NETWORK, PORT_ROLE, PORT_TASK, ROLE_PUBLISHED } from '../fib/image.ts'
import { networkWord, portWord } from '../fib/tables.ts'
import { hash3 } from '../hash.ts'
import { connectionSeconds, drop, type Plane } from '../plane.ts'
import { observe } from '../watch/observe.ts'
import { IS_AUDITED, STATE_DENIED } from '../watch/state.ts'
import { addressOfKey, admitConnection } from './admission.ts'
import {
  directionOf, findConnection, hashKey, KEY_FLAGS, KEY_KIND, KEY_REMOTE, KEY_TASK, NO_CONNECTION,
  removeConnection, ROW_PROGRESS, ROW_REPORTED, ROW_VERDICTS, rowOf,
} from './connections.ts'
import { findFragmentVerdict, noteFragmentVerdict } from './fragments.ts'
import { AMBIGUOUS, extendLifetime, isRepeatedSyn, noteProgress } from './lifetime.ts'
import { NO_POLICY, peerNumber } from './match.ts'
import {
  FLAG_IPV6, PACKET_ECHO_REPLY, PACKET_ERROR, PACKET_EXEMPT, PACKET_LATER_FRAGMENT, PACKET_MALFORMED, PACKET_OPAQUE,
  PACKET_TRACKED, protocolOfKey, readPacket, readQuote,
} from './packet.ts'
import {
  REPORT_DESTINATION_PORT, REPORT_DIRECTION, REPORT_FLAGS, REPORT_IS_AMBIGUOUS, REPORT_IS_ENDPOINT, REPORT_IS_IPV6,
  REPORT_KIND, REPORT_PEER, REPORT_PEER_NUMBER, REPORT_POLICY, REPORT_TASK, REPORT_VERDICT, writeReport,
} from './report-ring.ts'
import { findHint, FIRST_EPHEMERAL_PORT, NO_HINT } from './roles.ts'
import { isNewlySelected } from './selection.ts'
import {
  EGRESS, INGRESS, OUTCOME_DIRECTION, OUTCOME_POLICY, OUTCOME_PORT, OUTCOME_VERDICT, OUTCOME_WORDS, VERDICT_ALLOWED,
  VERDICT_AUDITED, VERDICT_DENIED, VERDICT_MASK, VERDICT_NONE,
} from './state.ts'
import {
  ANY_MAC, conclude, destinationPort, identifyPeer, isEnforced, isRestricted, judge, judgeBoth, judgeOpaque,
} from './verdict.ts'

/** Whether the task in `slot` may send plane.frame, whose destination is final. If not, the drop is counted. */
export function maySend(plane: Plane, slot: number): boolean {
  if (portWord(plane.tables, slot, PORT_GUARDED) !== 0) return check(plane, slot, EGRESS)
  if (plane.watch !== null) observe(plane, slot, EGRESS, 0)
  return true
}

/** Whether the task in `slot` may get plane.frame, before reverse NAT. If not, the drop is counted. */
export function mayReceive(plane: Plane, slot: number): boolean {
  if (portWord(plane.tables, slot, PORT_GUARDED) !== 0) return check(plane, slot, INGRESS)
  if (plane.watch !== null) observe(plane, slot, INGRESS, 0)
  return true
}

/** Both checks, as far as they are up to this node. A task may always reach itself. @param place as STATION_PLACE */
export function mayPass(plane: Plane, slot: number, place: number): boolean {
  return place === slot || (maySend(plane, slot) && (place < 0 || mayReceive(plane, place)))
}

/** @param way the direction of the packet */
function check(plane: Plane, slot: number, way: number): boolean {
  const { policy: state, tables } = plane
  const { packet } = state
  const kind = readPacket(packet, plane.ring.view, plane.frame, portWord(tables, slot, PORT_TASK),
    networkWord(tables, portWord(tables, slot, PORT_NETWORK), NETWORK_VNI), way === INGRESS)
  state.direction = way
  state.policy = NO_POLICY
  state.fault = -1
  const verdict = kind === PACKET_TRACKED || kind === PACKET_ECHO_REPLY ? checkTracked(plane, slot, way, kind)
    : checkOther(plane, slot, way, kind)
  if (packet.isFragment && kind !== PACKET_LATER_FRAGMENT) noteFirstFragment(plane, slot, way, verdict)
  if (state.isExplaining && kind !== PACKET_EXEMPT) explain(plane, slot, way, verdict)
  if (plane.watch !== null) {
    observe(plane, slot, way, verdict === VERDICT_DENIED ? STATE_DENIED : verdict === VERDICT_AUDITED ? IS_AUDITED : 0)
  }
  if (verdict !== VERDICT_DENIED) return true
  drop(plane, state.fault >= 0 ? state.fault : state.direction === INGRESS ? DROP_POLICY_INGRESS : DROP_POLICY_EGRESS)
  return false
}

function checkTracked(plane: Plane, slot: number, way: number, kind: number): number {
  const { connections, packet } = plane.policy
  const hash = hashKey(connections.seed, packet.key)
  const connection = findConnection(connections, packet.key, hash, connectionSeconds(plane))
  if (connection === NO_CONNECTION) {
    return kind === PACKET_TRACKED ? open(plane, slot, way, hash, connection) : checkUntracked(plane, slot, way)
  }
  if (isInitialSyn(plane.frame.tcpFlags) && !isRepeatedSyn(connections, connection, way)) {
    return open(plane, slot, way, hash, connection)
  }
  const stamp = stampOf(plane, way, hash, connection)
  const saved = connections.rows[rowOf(connection) + ROW_VERDICTS + way]!
  let verdict = saved & VERDICT_MASK
  if ((saved ^ verdict) !== stamp || verdict === VERDICT_NONE || verdict === VERDICT_DENIED || plane.policy.isExplaining) {
    identifyPeer(plane, slot, packet.key, packet.remoteAt, peerMacAt(plane, way))
    verdict = judgeConnection(plane, slot, packet.key, connection)
    save(plane, way, connection, stamp, verdict)
  }
  if (verdict !== VERDICT_DENIED) noteProgress(connections, connection, way, plane.frame.tcpFlags)
  extendLifetime(connections, connection, protocolOfKey(packet.key), connectionSeconds(plane),
    portWord(plane.tables, slot, PORT_ROLE) === ROLE_PUBLISHED)
  return verdict
}

/** The packet is the first that is seen of its connection. @param earlier one with the same key, which it replaces */
function open(plane: Plane, slot: number, way: number, hash: number, earlier: number): number {
  const { policy: state, tables } = plane
  const { connections, packet } = state
  const { key } = packet
  const isMidStream = protocolOfKey(key) === PROTOCOL_TCP && !isInitialSyn(plane.frame.tcpFlags)
  // A server's port is usually below the ephemeral range, and its client's in it.
  const local = destinationPort(key, INGRESS)
  const remote = destinationPort(key, EGRESS)
  const hint = isMidStream ? findHint(connections, key, connectionSeconds(plane)) : NO_HINT
  let direction = !isMidStream ? way : hint !== NO_HINT ? hint : local <= remote ? INGRESS : EGRESS
  const isAmbiguous = isMidStream && hint === NO_HINT && local < FIRST_EPHEMERAL_PORT === remote < FIRST_EPHEMERAL_PORT
  identifyPeer(plane, slot, key, packet.remoteAt, peerMacAt(plane, way))
  let verdict = isAmbiguous ? judgeBoth(plane, slot, key, direction) : judge(plane, slot, key, direction)
  if (isMidStream && (plane.frame.tcpFlags & TCP_RST) !== 0) return verdict
  if (verdict === VERDICT_DENIED) return report(plane, verdict, isAmbiguous)
  if (isEarlierReply(plane, slot, way)) {
    direction = way ^ 1
    verdict = judge(plane, slot, key, direction)
  }
  if (earlier !== NO_CONNECTION) removeConnection(connections, earlier)
  const connection = admitConnection(state, tables, hash, direction, connectionSeconds(plane))
  if (connection === NO_CONNECTION) {
    state.fault = DROP_POLICY_TABLE_FULL
    if (isEnforced(tables, slot, INGRESS) || isEnforced(tables, slot, EGRESS)) return VERDICT_DENIED
    plane.counters[COUNT_POLICY_UNTRACKED]! += 1
    return verdict
  }
  if (state.hasEvicted) plane.counters[COUNT_POLICY_EVICTED]! += 1
  if (isAmbiguous) Atomics.or(connections.rows, rowOf(connection) + ROW_PROGRESS, AMBIGUOUS)
  const stamp = stampOf(plane, way, hash, connection)
  // The first reply has the same stamp, unless it comes from another MAC or the tables have changed.
  connections.rows[rowOf(connection) + ROW_VERDICTS + (way ^ 1)] = stamp | verdict
  save(plane, way, connection, stamp, verdict)
  noteProgress(connections, connection, way, plane.frame.tcpFlags)
  extendLifetime(connections, connection, protocolOfKey(key), connectionSeconds(plane))
  return verdict
}

/** Whether it looks like a UDP server's reply in a flow from before the task was selected. Nothing else shows that. */
function isEarlierReply(plane: Plane, slot: number, way: number): boolean {
  const { packet, selections } = plane.policy
  return protocolOfKey(packet.key) === PROTOCOL_UDP && isNewlySelected(selections, slot, plane.nowSeconds)
    && destinationPort(packet.key, way ^ 1) < FIRST_EPHEMERAL_PORT && destinationPort(packet.key, way) >= FIRST_EPHEMERAL_PORT
}

function checkOther(plane: Plane, slot: number, way: number, kind: number): number {
  if (kind === PACKET_EXEMPT) return VERDICT_ALLOWED
  if (kind === PACKET_LATER_FRAGMENT) return checkLaterFragment(plane, slot, way)
  if (kind === PACKET_ERROR) return checkError(plane, slot, way)
  if (kind !== PACKET_OPAQUE && kind !== PACKET_MALFORMED) return checkUntracked(plane, slot, way)
  const verdict = kind === PACKET_OPAQUE ? judgeOpaque(plane, slot, way) : conclude(plane, slot, way, NO_POLICY)
  if (verdict === VERDICT_AUDITED) plane.counters[COUNT_POLICY_AUDITED]! += 1
  return verdict
}

function noteFirstFragment(plane: Plane, slot: number, way: number, verdict: number): void {
  const { connections, fragments, packet } = plane.policy
  const key = packet.fragmentKey
  const sender = addressOfKey(plane.tables, portWord(plane.tables, slot, PORT_NETWORK), key, 0, way)
  noteFragmentVerdict(fragments, hashKey(connections.seed, key), key[KEY_KIND]! & 0xffffff, sender, verdict,
    plane.nowSeconds)
}

function checkLaterFragment(plane: Plane, slot: number, way: number): number {
  const { connections, fragments, packet } = plane.policy
  const verdict = findFragmentVerdict(fragments, hashKey(connections.seed, packet.fragmentKey), plane.nowSeconds)
  if (verdict !== VERDICT_NONE) return verdict
  plane.policy.fault = DROP_POLICY_FRAGMENT
  return conclude(plane, slot, way, NO_POLICY)
}

/** An ICMP error shares the verdict of the connection that it quotes. */
function checkError(plane: Plane, slot: number, way: number): number {
  const { connections, packet } = plane.policy
  const key = packet.quotedKey
  const connection = !readQuote(packet, plane.ring.view, plane.frame, way === INGRESS) ? NO_CONNECTION
    : findConnection(connections, key, hashKey(connections.seed, key), connectionSeconds(plane))
  if (connection === NO_CONNECTION) return checkUntracked(plane, slot, way)
  identifyPeer(plane, slot, key, packet.quotedRemoteAt, way === INGRESS ? ANY_MAC : peerMacAt(plane, way))
  return judgeConnection(plane, slot, key, connection)
}

/** ICMP that belongs to no connection and starts none. */
function checkUntracked(plane: Plane, slot: number, way: number): number {
  const { packet } = plane.policy
  if (!isRestricted(plane.tables, slot, way)) return VERDICT_ALLOWED
  identifyPeer(plane, slot, packet.key, packet.remoteAt, peerMacAt(plane, way))
  return report(plane, judge(plane, slot, packet.key, way), false)
}

function judgeConnection(plane: Plane, slot: number, key: Int32Array, connection: number): number {
  return isAmbiguousConnection(plane, connection) ? judgeBoth(plane, slot, key, directionOf(connection))
    : judge(plane, slot, key, directionOf(connection))
}

function isAmbiguousConnection(plane: Plane, connection: number): boolean {
  return (plane.policy.connections.rows[rowOf(connection) + ROW_PROGRESS]! & AMBIGUOUS) !== 0
}

/** A hash of everything that a saved verdict depends on, with room for the verdict. */
function stampOf(plane: Plane, way: number, hash: number, connection: number): number {
  const { view } = plane.ring
  const mac = peerMacAt(plane, way)
  return hash3(hash ^ directionOf(connection), plane.policy.epoch, view.getUint16(mac), view.getInt32(mac + 2)) & ~VERDICT_MASK
}

/** Keeps the verdict for the next packets in this direction, and reports it unless this session already has. */
function save(plane: Plane, way: number, connection: number, stamp: number, verdict: number): void {
  const { rows, session } = plane.policy.connections
  const at = rowOf(connection)
  rows[at + ROW_VERDICTS + way] = stamp | verdict
  if (rows[at + ROW_REPORTED] === (session << 2 | verdict)) return
  rows[at + ROW_REPORTED] = session << 2 | verdict
  report(plane, verdict, isAmbiguousConnection(plane, connection))
}

/** Counts and reports the verdict that was just reached on the packet's connection, and returns it. */
function report(plane: Plane, verdict: number, isAmbiguous: boolean): number {
  const { counters, policy: state } = plane
  const { key } = state.packet
  const { record } = state.reports
  if (verdict !== VERDICT_DENIED) counters[verdict === VERDICT_ALLOWED ? COUNT_POLICY_ALLOWED : COUNT_POLICY_AUDITED]! += 1
  record[REPORT_TASK] = key[KEY_TASK]!
  record[REPORT_PEER_NUMBER] = peerNumber(plane.tables, state.query.peer)
  record[REPORT_KIND] = key[KEY_KIND]!
  record[REPORT_FLAGS] = ((key[KEY_FLAGS]! & FLAG_IPV6) !== 0 ? REPORT_IS_IPV6 : 0)
    | (state.isEndpoint ? REPORT_IS_ENDPOINT : 0) | (isAmbiguous ? REPORT_IS_AMBIGUOUS : 0)
  for (let n = 0; n < 4; n++) record[REPORT_PEER + n] = key[KEY_REMOTE + n]!
  record[REPORT_DESTINATION_PORT] = destinationPort(key, state.direction)
  record[REPORT_DIRECTION] = state.direction
  record[REPORT_VERDICT] = verdict
  record[REPORT_POLICY] = state.policy
  if (!writeReport(state.reports, state.connections.seed, verdict === VERDICT_DENIED, plane.nowMicros[0]!)) {
    counters[COUNT_POLICY_REPORTS_LOST]! += 1
  }
  return verdict
}

function explain(plane: Plane, slot: number, way: number, verdict: number): void {
  const { direction, outcomes, policy } = plane.policy
  const at = way * OUTCOME_WORDS
  outcomes[at + OUTCOME_VERDICT] = verdict
  outcomes[at + OUTCOME_POLICY] = policy
  outcomes[at + OUTCOME_DIRECTION] = direction
  outcomes[at + OUTCOME_PORT] = portWord(plane.tables, slot, PORT_ID)
}

function peerMacAt(plane: Plane, way: number): number {
  return plane.frame.at + (way === INGRESS ? ETHER_SOURCE : 0)
}
