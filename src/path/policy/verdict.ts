// hot: what the rules of a guarded port decide for a connection
import { ETHER_SOURCE, isGroupMac, macHigh, macLow } from '../../wire/ether.ts'
import { PROTOCOL_SCTP, PROTOCOL_TCP, PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { linkLocalMacHigh, linkLocalMacLow } from '../../wire/ipv6.ts'
import {
  NOWHERE, PORT_NETWORK, PORT_RULE_SETS, STATION_ADDRESS, STATION_KEY, STATION_MAC_LOW, STATION_PLACE,
} from '../fib/image.ts'
import { ipv4OfIpv6, NOT_DERIVED } from '../fib/ipv6.ts'
import { hasPermits, isUnfiltered, WHOLE_NETWORK } from '../fib/permits.ts'
import { findStation, findStationByAddress, portWord, stationWord, type Tables } from '../fib/tables.ts'
import type { Plane } from '../plane.ts'
import { isListedFor } from '../second-address.ts'
import { KEY_FLAGS, KEY_PORTS, KEY_REMOTE } from './connections.ts'
import {
  KEY_IPV4, KEY_IPV6, SERVICE_ICMP, SERVICE_OTHER, SERVICE_TCP, SERVICE_UDP, SET_IS_AUDIT, SET_POLICY,
} from './layout.ts'
import { findPeer, findRuleSet, matchEverything, matchRules, NO_PEER, NO_POLICY, SERVICE_SCTP } from './match.ts'
import { FLAG_IPV6, isIcmpKey, protocolOfKey, usesPorts } from './packet.ts'
import { INGRESS, VERDICT_ALLOWED, VERDICT_AUDITED, VERDICT_DENIED } from './state.ts'

/** In place of the offset of the peer's MAC: the frame is from a third party. */
export const ANY_MAC = -1
/** In a query: it matches no rule for a network, or for a CIDR. */
const NO_NETWORK = -1
const NO_FAMILY = 0

export function isRestricted(tables: Tables, slot: number, direction: number): boolean {
  return portWord(tables, slot, PORT_RULE_SETS + direction) !== 0
}

export function isEnforced(tables: Tables, slot: number, direction: number): boolean {
  const set = ruleSetOf(tables, slot, direction)
  return isRestricted(tables, slot, direction) && (set === 0 || tables.words[set + SET_IS_AUDIT] === 0)
}

function ruleSetOf(tables: Tables, slot: number, direction: number): number {
  return findRuleSet(tables, portWord(tables, slot, PORT_RULE_SETS + direction))
}

/**
 * Prepares judge() for the peer in `key`. Selectors match an endpoint only if the frame has both its address and its
 * MAC, because the MAC decides who gets a frame, and clients of published ports may have any address.
 * @param addressAt of the peer's address in the frame
 */
export function identifyPeer(plane: Plane, slot: number, key: Int32Array, addressAt: number, macAt: number): void {
  const { policy: state, tables } = plane
  const { query } = state
  const { view } = plane.ring
  const network = portWord(tables, slot, PORT_NETWORK)
  const isV6 = (key[KEY_FLAGS]! & FLAG_IPV6) !== 0
  const station = isV6 ? findStation6(tables, network, view, addressAt)
    : findStationByAddress(tables, network, key[KEY_REMOTE]!)
  state.isEndpoint = station >= 0 && stationWord(tables, station, STATION_PLACE) >= NOWHERE
    && (macAt === ANY_MAC || (stationWord(tables, station, STATION_MAC_LOW) === macLow(view, macAt)
      && (stationWord(tables, station, STATION_KEY) & 0xffff) === macHigh(view, macAt)))
  query.network = network
  query.peer = state.isEndpoint ? findPeer(tables, network, stationWord(tables, station, STATION_ADDRESS)) : NO_PEER
  for (let n = 0; n < 4; n++) query.address[n] = key[KEY_REMOTE + n]!
  state.isUnlisted = false
  if (station >= 0 || !hasPermits(tables, network)) return
  identifyByPermit(plane, network, addressAt, macAt === ANY_MAC ? plane.frame.at + ETHER_SOURCE : macAt, isV6)
}

/** An address that no FDB entry has represents the endpoint with the frame's MAC, if the user has listed it there. */
function identifyByPermit(plane: Plane, network: number, addressAt: number, macAt: number, isV6: boolean): void {
  const { policy: state, tables } = plane
  const { view } = plane.ring
  if (isGroupMac(view, macAt)) return
  const station = findStation(tables, network, macHigh(view, macAt), macLow(view, macAt))
  const own = station < 0 ? WHOLE_NETWORK : stationWord(tables, station, STATION_ADDRESS)
  if (isListedFor(plane, network, own, addressAt, isV6)) state.query.peer = findPeer(tables, network, own)
  else state.isUnlisted = isUnfiltered(tables, network, own)
  // The endpoint may be a router between this network and another.
  if (state.isUnlisted) state.query.network = NO_NETWORK
}

function findStation6(tables: Tables, network: number, view: DataView, at: number): number {
  const address = ipv4OfIpv6(tables, network, view, at)
  if (address !== NOT_DERIVED) return findStationByAddress(tables, network, address)
  const high = linkLocalMacHigh(view.getInt32(at), view.getInt32(at + 4), view.getInt32(at + 8), view.getInt32(at + 12))
  return high < 0 ? -1 : findStation(tables, network, high, linkLocalMacLow(view.getInt32(at + 8), view.getInt32(at + 12)))
}

/** 0 unless it is TCP, UDP or SCTP. */
export function destinationPort(key: Int32Array, direction: number): number {
  if (!usesPorts(protocolOfKey(key))) return 0
  return direction === INGRESS ? key[KEY_PORTS]! >>> 16 : key[KEY_PORTS]! & 0xffff
}

/** The verdict on a connection in this direction. Its policy and direction are left in plane.policy. */
export function judge(plane: Plane, slot: number, key: Int32Array, direction: number): number {
  const { query } = plane.policy
  const set = ruleSetOf(plane.tables, slot, direction)
  const protocol = protocolOfKey(key)
  query.service = destinationPort(key, direction) + (protocol === PROTOCOL_TCP ? SERVICE_TCP
    : protocol === PROTOCOL_UDP ? SERVICE_UDP : protocol === PROTOCOL_SCTP ? SERVICE_SCTP
    : isIcmpKey(key) ? SERVICE_ICMP : SERVICE_OTHER)
  query.family = plane.policy.isUnlisted && direction === INGRESS ? NO_FAMILY
    : (key[KEY_FLAGS]! & FLAG_IPV6) !== 0 ? KEY_IPV6 : KEY_IPV4
  return conclude(plane, slot, direction, set === 0 ? NO_POLICY : matchRules(plane.tables, set, query))
}

/** As judge(), for a connection that either side may have opened: the more severe of the two verdicts. */
export function judgeBoth(plane: Plane, slot: number, key: Int32Array, likely: number): number {
  const other = judge(plane, slot, key, likely ^ 1)
  const verdict = judge(plane, slot, key, likely)
  return other > verdict ? judge(plane, slot, key, likely ^ 1) : verdict
}

/** As judge(), for a frame without addresses to go by. */
export function judgeOpaque(plane: Plane, slot: number, direction: number): number {
  const set = ruleSetOf(plane.tables, slot, direction)
  return conclude(plane, slot, direction, set === 0 ? NO_POLICY : matchEverything(plane.tables, set, plane.policy.query))
}

/** As judge(), when it is known which policy allows it. */
export function conclude(plane: Plane, slot: number, direction: number, allowing: number): number {
  const { policy: state, tables } = plane
  state.direction = direction
  state.policy = allowing
  if (allowing !== NO_POLICY || !isRestricted(tables, slot, direction)) return VERDICT_ALLOWED
  const set = ruleSetOf(tables, slot, direction)
  if (set !== 0) state.policy = tables.words[set + SET_POLICY]!
  return isEnforced(tables, slot, direction) ? VERDICT_DENIED : VERDICT_AUDITED
}
