// hot: source guard: who may send from which MAC and address. An endpoint sends from its own, unless
// it is promiscuous. Of what a VTEP sends, the control plane gives MACs and addresses to endpoints,
// and no frame takes one away: not in any network, and in a strict one (those of a cluster) nobody
// sends from what was not given, but from behind a promiscuous endpoint or with a permit: second-address.ts.
import { ARP_SENDER_ADDRESS, arpOperation, arpSenderAddress, arpSenderMacHigh, arpSenderMacLow } from '../wire/arp.ts'
import {
  ETHER_SOURCE, ETHERTYPE_ARP, ETHERTYPE_IPV4, ETHERTYPE_IPV6, isVlanTag, macHigh, macLow,
} from '../wire/ether.ts'
import {
  ICMPV6_NEIGHBOUR_ADVERTISEMENT, ICMPV6_REDIRECT, ICMPV6_ROUTER_ADVERTISEMENT, ICMPV6_ROUTER_SOLICITATION, icmpType,
} from '../wire/icmp.ts'
import { IPV4_SOURCE, ipv4Source, PROTOCOL_TCP, PROTOCOL_UDP } from '../wire/ipv4.ts'
import {
  hasIpv6FragmentHeader, IPV6_SOURCE, ipv6Upper, isIpv6Unspecified, linkLocalMacHigh, linkLocalMacLow, PROTOCOL_ICMPV6,
} from '../wire/ipv6.ts'
import { isLinkIcmpv6 } from '../wire/link-control.ts'
import { isLinkLayerOption, NDP_OCTETS, NDP_TARGET, ndpOptionOctets, ROUTER_SOLICITATION_OCTETS } from '../wire/ndp.ts'
import {
  DROP_MALFORMED, DROP_ROGUE_ROUTER, DROP_SOURCE_IS_LOCAL, DROP_SPOOFED_ADDRESS, DROP_SPOOFED_MAC, DROP_TOO_MANY_TAGS,
  DROP_UNKNOWN_SOURCE, DROP_WRONG_VTEP,
} from './counters.ts'
import {
  MEMBER_PROMISCUOUS, NETWORK_INGRESS, NETWORK_STRICT, PORT_ADDRESS, PORT_MAC_HIGH,
  PORT_MAC_LOW, PORT_PROMISCUOUS, STATION_ADDRESS, STATION_PLACE,
} from './fib/image.ts'
import { hasIpv6, ipv4OfIpv6, NOT_DERIVED } from './fib/ipv6.ts'
import { isUnfiltered } from './fib/permits.ts'
import {
  findStation, findStationByAddress, isBalanced, memberWord, networkWord, portWord, stationWord,
  type Tables,
} from './fib/tables.ts'
import type { Frame } from './frame.ts'
import type { Plane } from './plane.ts'
import { mayUse } from './second-address.ts'
import { noteSpoofed } from './trace/spoofed.ts'

const MAC_BYTES = 6
const IPV4_BYTES = 4
const IPV6_BYTES = 16

/** The source MAC was given to who sends from it. */
const IS_GIVEN = -1
/** The source MAC was given to nobody, and may be learned. */
export const IS_UNKNOWN = -2
/** It comes from a node, in the name of a client that has asked it for a published port. */
export const IS_FOR_CLIENT = -3

/**
 * The reason to drop plane.frame, which came from the endpoint in `slot`; else IS_GIVEN or
 * IS_UNKNOWN. A promiscuous endpoint may send from any MAC, but in a strict network it takes nothing
 * from others.
 */
export function portSourceFault(plane: Plane, slot: number, network: number): number {
  const { frame, tables } = plane
  if (portWord(tables, slot, PORT_PROMISCUOUS) === 0) return ownSourceFault(plane, slot, network, frame)
  const station = findStation(tables, network, frame.sourceHigh, frame.sourceLow)
  if (networkWord(tables, network, NETWORK_STRICT) !== 0) {
    if (station >= 0 && stationWord(tables, station, STATION_PLACE) !== slot) {
      return DROP_SPOOFED_MAC
    }
    const fault = addressFault(plane, network, slot, true, station)
    if (fault >= 0) return asPortFault(fault)
  }
  return station < 0 ? IS_UNKNOWN : IS_GIVEN
}

/** These three reasons are about VTEPs. */
function asPortFault(fault: number): number {
  return fault === DROP_UNKNOWN_SOURCE || fault === DROP_WRONG_VTEP || fault === DROP_SOURCE_IS_LOCAL
    ? DROP_SPOOFED_ADDRESS : fault
}

/** As portSourceFault(), for an endpoint that is not promiscuous. */
function ownSourceFault(plane: Plane, slot: number, network: number, frame: Frame): number {
  const { tables } = plane
  const high = portWord(tables, slot, PORT_MAC_HIGH)
  const low = portWord(tables, slot, PORT_MAC_LOW)
  if (frame.sourceHigh === high && frame.sourceLow === low) return ownAddressFault(plane, slot, network, frame)
  if (!isUnfiltered(tables, network, portWord(tables, slot, PORT_ADDRESS))
    || findStation(tables, network, frame.sourceHigh, frame.sourceLow) >= 0) {
    noteSpoofed(plane, slot, frame.at + ETHER_SOURCE, MAC_BYTES)
    return DROP_SPOOFED_MAC
  }
  const fault = ownAddressFault(plane, slot, network, frame)
  return fault >= 0 ? fault : IS_UNKNOWN
}

/** The reason to drop what comes from neither the endpoint's own addresses nor permitted ones, or -1. */
function ownAddressFault(plane: Plane, slot: number, network: number, frame: Frame): number {
  const { tables } = plane
  const view = plane.ring.view
  if (frame.etherType === ETHERTYPE_IPV4) {
    if (frame.ipHeaderOctets === 0) return DROP_MALFORMED
    const own = ipv4Source(view, frame.l3At) === portWord(tables, slot, PORT_ADDRESS)
    return own ? -1 : portIpv4Fault(plane, slot, network, frame.l3At + IPV4_SOURCE)
  }
  if (frame.etherType === ETHERTYPE_ARP) return ownArpFault(plane, slot, network, frame)
  if (frame.etherType === ETHERTYPE_IPV6) {
    return asPortFault(ipv6Fault(plane, network, slot, false, portWord(tables, slot, PORT_ADDRESS)))
  }
  return isVlanTag(frame.etherType) ? DROP_TOO_MANY_TAGS : -1
}

function ownArpFault(plane: Plane, slot: number, network: number, frame: Frame): number {
  const view = plane.ring.view
  if (arpOperation(view, frame.l3At, frame.l3Octets) < 0) return DROP_MALFORMED
  if (arpSenderMacHigh(view, frame.l3At) !== frame.sourceHigh
    || arpSenderMacLow(view, frame.l3At) !== frame.sourceLow) return DROP_SPOOFED_MAC
  const sender = arpSenderAddress(view, frame.l3At)
  // A probe before an address is taken has sender 0: RFC 5227 section 1.1.
  const own = sender === 0 || sender === portWord(plane.tables, slot, PORT_ADDRESS)
  return own ? -1 : portIpv4Fault(plane, slot, network, frame.l3At + ARP_SENDER_ADDRESS)
}

function portIpv4Fault(plane: Plane, slot: number, network: number, at: number): number {
  return asPortFault(ipv4Fault(plane, network, slot, false, portWord(plane.tables, slot, PORT_ADDRESS), at))
}

/**
 * The reason to drop plane.frame, which came from `member`; else IS_GIVEN, IS_UNKNOWN or
 * IS_FOR_CLIENT. Whose MAC it has is left in frame.sourceStation.
 */
export function vtepSourceFault(plane: Plane, network: number, member: number): number {
  const { frame, tables } = plane
  const station = findStation(tables, network, frame.sourceHigh, frame.sourceLow)
  frame.sourceStation = station
  if (networkWord(tables, network, NETWORK_STRICT) === 0) {
    return station < 0 ? IS_UNKNOWN : ownerFault(tables, ~member, false, station)
  }
  const isPromiscuous = memberWord(tables, member, MEMBER_PROMISCUOUS) !== 0
  let fault = ownerFault(tables, ~member, isPromiscuous, station)
  if (fault < 0) fault = addressFault(plane, network, ~member, isPromiscuous, station)
  if (fault < 0) return station < 0 ? IS_UNKNOWN : fault
  return fault === DROP_UNKNOWN_SOURCE && isNode(plane, network, station) ? IS_FOR_CLIENT : fault
}

/** Whether plane.frame is IP of a node itself: what backends are not is a node, in ingress. */
function isNode(plane: Plane, network: number, station: number): boolean {
  const { frame, tables } = plane
  return networkWord(tables, network, NETWORK_INGRESS) === 1 && station >= 0
    && (frame.etherType === ETHERTYPE_IPV4 || (frame.etherType === ETHERTYPE_IPV6 && hasIpv6(tables, network)))
    && !isBalanced(tables, station)
}

/**
 * The reason to drop plane.frame for the address that it says it is from, or -1.
 * @param place          where it came from: slot of a port, or ~member
 * @param isPromiscuous  who is there may send from what was given to nobody
 * @param station        of its source MAC, or -1
 */
function addressFault(plane: Plane, network: number, place: number, isPromiscuous: boolean,
  station: number): number {
  const { frame, tables } = plane
  const view = plane.ring.view
  if (frame.etherType === ETHERTYPE_IPV4) {
    if (frame.ipHeaderOctets === 0) return DROP_MALFORMED
    const address = ipv4Source(view, frame.l3At)
    if (station >= 0 && stationWord(tables, station, STATION_ADDRESS) === address) return -1
    return ipv4Fault(plane, network, place, isPromiscuous, addressOf(tables, station), frame.l3At + IPV4_SOURCE)
  }
  if (frame.etherType === ETHERTYPE_ARP) {
    return arpFault(plane, network, place, isPromiscuous, station)
  }
  if (frame.etherType === ETHERTYPE_IPV6) {
    return ipv6Fault(plane, network, place, isPromiscuous, addressOf(tables, station))
  }
  // Its receiver would find what the tags hide: the address of another, perhaps.
  return isVlanTag(frame.etherType) ? DROP_TOO_MANY_TAGS : -1
}

function addressOf(tables: Tables, station: number): number {
  return station < 0 ? NOT_DERIVED : stationWord(tables, station, STATION_ADDRESS)
}

/** As secondAddressFault(), for an IPv4 address. */
function ipv4Fault(plane: Plane, network: number, place: number, isPromiscuous: boolean, own: number,
  at: number): number {
  const owner = findStationByAddress(plane.tables, network, plane.ring.view.getInt32(at))
  return secondAddressFault(plane, network, place, isPromiscuous, own, owner, at, IPV4_BYTES)
}

/**
 * As ownerFault(), for the address at `at`, which does not go with the source MAC.
 * @param own the IPv4 address that does, or NOT_DERIVED
 * @param owner the station that has the address, or -1
 */
function secondAddressFault(plane: Plane, network: number, place: number, isPromiscuous: boolean, own: number,
  owner: number, at: number, bytes: number): number {
  const fault = ownerFault(plane.tables, place, isPromiscuous, owner)
  if (fault < 0 || (owner < 0 && mayUse(plane, network, own, at, bytes === IPV6_BYTES))) return -1
  if (place >= 0) noteSpoofed(plane, place, at, bytes)
  return fault
}

/** Who sends from `place` has the station, or it is nobody's (-1) and may be used from there. */
function ownerFault(tables: Tables, place: number, isPromiscuous: boolean,
  station: number): number {
  if (station < 0) return isPromiscuous ? -1 : DROP_UNKNOWN_SOURCE
  const owner = stationWord(tables, station, STATION_PLACE)
  if (owner === place) return -1
  return owner >= 0 ? DROP_SOURCE_IS_LOCAL : DROP_WRONG_VTEP
}

function arpFault(plane: Plane, network: number, place: number, isPromiscuous: boolean,
  station: number): number {
  const { frame, tables } = plane
  const view = plane.ring.view
  const at = frame.l3At
  if (arpOperation(view, at, frame.l3Octets) < 0) return DROP_MALFORMED
  const fault = macFault(plane, network, place, isPromiscuous, arpSenderMacHigh(view, at), arpSenderMacLow(view, at))
  if (fault >= 0) return fault
  const sender = arpSenderAddress(view, at)
  // A probe before an address is taken has sender 0: RFC 5227 section 1.1.
  if (sender === 0) return -1
  if (station >= 0 && stationWord(tables, station, STATION_ADDRESS) === sender) return -1
  return ipv4Fault(plane, network, place, isPromiscuous, addressOf(tables, station), at + ARP_SENDER_ADDRESS)
}

/** @param own the IPv4 address that goes with the source MAC, which needs no lookup; or NOT_DERIVED */
function ipv6Fault(plane: Plane, network: number, place: number, isPromiscuous: boolean, own: number): number {
  const { frame } = plane
  if (frame.ipHeaderOctets === 0) return DROP_MALFORMED
  if (frame.protocol !== PROTOCOL_TCP && frame.protocol !== PROTOCOL_UDP) {
    const fault = discoveryFault(plane, network, place, isPromiscuous, own)
    if (fault >= 0) return fault
    if (isAddressSetup(plane.ring.view, frame)) return -1
  }
  return ipv6AddressFault(plane, network, place, isPromiscuous, own, frame.l3At + IPV6_SOURCE)
}

/** Only NDP and MLD are sent before the sender has an address: RFC 4862 section 5.4.2, RFC 3590 section 4. */
function isAddressSetup(view: DataView, frame: Frame): boolean {
  if (!isIpv6Unspecified(view, frame.l3At + IPV6_SOURCE)) return false
  const upper = ipv6Upper(view, frame.l3At, frame.l4Octets)
  return (upper & 0xff) === PROTOCOL_ICMPV6 && isLinkIcmpv6(view, frame.l3At, frame.l3At + (upper >> 8))
}

/** An address belongs to the owner of the IPv4 address or, if link-local, of the MAC that it is derived from. */
function ipv6AddressFault(plane: Plane, network: number, place: number, isPromiscuous: boolean, own: number,
  at: number): number {
  const { tables } = plane
  const view = plane.ring.view
  const address = ipv4OfIpv6(tables, network, view, at)
  if (address !== NOT_DERIVED) {
    return address === own ? -1 : secondAddressFault(plane, network, place, isPromiscuous, own,
      findStationByAddress(tables, network, address), at, IPV6_BYTES)
  }
  const word2 = view.getInt32(at + 8)
  const word3 = view.getInt32(at + 12)
  const high = linkLocalMacHigh(view.getInt32(at), view.getInt32(at + 4), word2, word3)
  const low = linkLocalMacLow(word2, word3)
  if (high === plane.frame.sourceHigh && low === plane.frame.sourceLow) return -1
  const owner = high < 0 ? -1 : findStation(tables, network, high, low)
  return secondAddressFault(plane, network, place, isPromiscuous, own, owner, at, IPV6_BYTES)
}

/**
 * Checks the neighbor discovery message in plane.frame, if there is one. It binds addresses to MACs, as ARP does.
 * Only promiscuous senders may act as routers (RFC 6105). A packet whose headers do not show whether it is such a
 * message is dropped (RFC 7113), and so is a fragmented one (RFC 6980).
 */
function discoveryFault(plane: Plane, network: number, place: number, isPromiscuous: boolean, own: number): number {
  const { frame } = plane
  const view = plane.ring.view
  const upper = ipv6Upper(view, frame.l3At, frame.l4Octets)
  if (upper < 0) return DROP_MALFORMED
  if ((upper & 0xff) !== PROTOCOL_ICMPV6) return -1
  const at = frame.l3At + (upper >> 8)
  const end = frame.l4At + frame.l4Octets
  if (at === end) return DROP_MALFORMED
  const type = icmpType(view, at)
  if (type < ICMPV6_ROUTER_SOLICITATION || type > ICMPV6_REDIRECT) return -1
  if (type === ICMPV6_ROUTER_ADVERTISEMENT || type === ICMPV6_REDIRECT) return isPromiscuous ? -1 : DROP_ROGUE_ROUTER
  if (type === ICMPV6_NEIGHBOUR_ADVERTISEMENT) {
    if (end - at < NDP_OCTETS) return DROP_MALFORMED
    const fault = ipv6AddressFault(plane, network, place, isPromiscuous, own, at + NDP_TARGET)
    if (fault >= 0) return fault
  }
  // In an IPv4-only network, promiscuous endpoints manage IPv6 themselves.
  if (isPromiscuous && !hasIpv6(plane.tables, network)) return -1
  if (hasIpv6FragmentHeader(view, frame.l3At, at)) return DROP_MALFORMED
  const optionsAt = at + (type === ICMPV6_ROUTER_SOLICITATION ? ROUTER_SOLICITATION_OCTETS : NDP_OCTETS)
  return optionsFault(plane, network, place, isPromiscuous, optionsAt, end)
}

function optionsFault(plane: Plane, network: number, place: number, isPromiscuous: boolean, first: number,
  end: number): number {
  const view = plane.ring.view
  for (let at = first; at < end;) {
    const octets = ndpOptionOctets(view, at, end)
    if (octets < 0) return DROP_MALFORMED
    if (isLinkLayerOption(view, at)) {
      const fault = macFault(plane, network, place, isPromiscuous, macHigh(view, at + 2), macLow(view, at + 2))
      if (fault >= 0) return place >= 0 ? DROP_SPOOFED_MAC : fault
    }
    at += octets
  }
  return -1
}

/** As ownerFault(), for a MAC inside plane.frame. The frame's source MAC has been checked. */
function macFault(plane: Plane, network: number, place: number, isPromiscuous: boolean, high: number,
  low: number): number {
  const { frame, tables } = plane
  if (high === frame.sourceHigh && low === frame.sourceLow) return -1
  return ownerFault(tables, place, isPromiscuous, findStation(tables, network, high, low))
}
