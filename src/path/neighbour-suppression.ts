// hot: ARP and ND suppression: questions for a neighbour's MAC, answered from what the control
// plane has given, so that they are not flooded
import { VNET_HEADER_OCTETS } from '../kernel/io/ring.ts'
import {
  ARP_REQUEST, arpOperation, arpSenderAddress, arpTargetAddress, turnArpIntoReply,
} from '../wire/arp.ts'
import {
  ETHER_HEADER_OCTETS, ETHERTYPE_ARP, ETHERTYPE_IPV6, isGroupMac, writeEtherHeader, writeMac,
} from '../wire/ether.ts'
import {
  IPV6_SOURCE, isIpv6Unspecified, linkLocalMacHigh, linkLocalMacLow, PROTOCOL_ICMPV6, writeIpv6Address,
} from '../wire/ipv6.ts'
import {
  isNeighbourSolicitation, NDP_ROUTER, NDP_SOLICITED, NDP_TARGET, ndpTargetWord, NEIGHBOUR_ADVERTISEMENT_OCTETS,
  writeNeighbourAdvertisement,
} from '../wire/ndp.ts'
import {
  COUNT_ARP_ANSWERED, COUNT_NDP_ANSWERED, DROP_NO_VTEP, DROP_UNKNOWN_ADDRESS,
} from './counters.ts'
import {
  NETWORK_STRICT, NOWHERE, PLACE_GATEWAY, PORT_ROLE, ROLE_PUBLISHED, STATION_KEY, STATION_MAC_LOW, STATION_PLACE,
} from './fib/image.ts'
import { ipv4OfIpv6, NOT_DERIVED } from './fib/ipv6.ts'
import { hasPermits } from './fib/permits.ts'
import { findStation, findStationByAddress, networkWord, portWord, stationWord, type Tables } from './fib/tables.ts'
import { floodUnknown } from './flood.ts'
import type { Frame } from './frame.ts'
import { deliver, drop, type Plane, sendTo } from './plane.ts'

/**
 * Answer an ARP request for an address that was given to somebody else, so that the question goes
 * no further. Where all is given, one for an unknown address is asked only where unknown machines
 * may be. Answers false when plane.frame is to be flooded as any other.
 */
export function switchArp(plane: Plane, slot: number, network: number): boolean {
  const { frame, tables } = plane
  const view = plane.ring.view
  if (arpOperation(view, frame.l3At, frame.l3Octets) !== ARP_REQUEST) return false
  const target = arpTargetAddress(view, frame.l3At)
  const owner = findStationByAddress(tables, network, target)
  if (owner < 0) {
    if (!knowsAllAddresses(tables, network)) return false
    // "I have this address" is no question: RFC 5227 section 3.
    if (arpSenderAddress(view, frame.l3At) === target) return false
    if (floodUnknown(plane, slot, network) === 0) drop(plane, DROP_UNKNOWN_ADDRESS)
    return true
  }
  const place = stationWord(tables, owner, STATION_PLACE)
  if (place === slot) return false
  if (place === NOWHERE) {
    drop(plane, DROP_NO_VTEP)
    return true
  }
  turnArpIntoReply(view, frame.at, frame.l3At, stationWord(tables, owner, STATION_KEY) & 0xffff,
    stationWord(tables, owner, STATION_MAC_LOW))
  deliver(plane, slot, frame)
  plane.counters[COUNT_ARP_ANSWERED]! += 1
  return true
}

/**
 * As switchArp(), for ICMPv6. Solicitations for the addresses of a dual-stack network are answered whether they are
 * multicast, unicast (RFC 4861 section 7.3) or duplicate address detection (RFC 4862 section 5.4). Returns false if
 * plane.frame is to be switched as any other.
 */
export function switchSolicitation(plane: Plane, slot: number, network: number): boolean {
  const { frame, tables } = plane
  const view = plane.ring.view
  if (!isSolicitation(view, frame)) return false
  const target = ipv4OfIpv6(tables, network, view, frame.l4At + NDP_TARGET)
  if (target === NOT_DERIVED) return answerForLinkLocal(plane, slot, network)
  const owner = findStationByAddress(tables, network, target)
  if (owner < 0) {
    if (!knowsAllAddresses(tables, network) || !isGroupMac(view, frame.at)) return false
    if (floodUnknown(plane, slot, network) === 0) drop(plane, DROP_UNKNOWN_ADDRESS)
    return true
  }
  const place = stationWord(tables, owner, STATION_PLACE)
  if (place === slot) return false
  if (place === NOWHERE) drop(plane, DROP_NO_VTEP)
  else advertise(plane, slot, owner)
  return true
}

/** The station whose address plane.frame asks for, with ARP or a neighbor solicitation; or -1. */
export function findAsked(plane: Plane, network: number): number {
  const { frame, tables } = plane
  const view = plane.ring.view
  if (frame.etherType === ETHERTYPE_ARP) {
    return arpOperation(view, frame.l3At, frame.l3Octets) === ARP_REQUEST
      ? findStationByAddress(tables, network, arpTargetAddress(view, frame.l3At)) : -1
  }
  const target = isSolicitation(view, frame) ? ipv4OfIpv6(tables, network, view, frame.l4At + NDP_TARGET) : NOT_DERIVED
  return target === NOT_DERIVED ? -1 : findStationByAddress(tables, network, target)
}

/** Except for those behind promiscuous endpoints. */
function knowsAllAddresses(tables: Tables, network: number): boolean {
  return networkWord(tables, network, NETWORK_STRICT) !== 0 && !hasPermits(tables, network)
}

function isSolicitation(view: DataView, frame: Frame): boolean {
  return frame.protocol === PROTOCOL_ICMPV6 && frame.etherType === ETHERTYPE_IPV6
    && isNeighbourSolicitation(view, frame.l3At, frame.l4At, frame.l4Octets)
}

/** An endpoint may not have the link-local address of its MAC, so it answers probes and defends the address itself. */
function answerForLinkLocal(plane: Plane, slot: number, network: number): boolean {
  const { frame, tables } = plane
  const view = plane.ring.view
  const { l4At } = frame
  if (!isGroupMac(view, frame.at) || isIpv6Unspecified(view, frame.l3At + IPV6_SOURCE)
    || portWord(tables, slot, PORT_ROLE) === ROLE_PUBLISHED) return false
  const high = linkLocalMacHigh(ndpTargetWord(view, l4At, 0), ndpTargetWord(view, l4At, 1),
    ndpTargetWord(view, l4At, 2), ndpTargetWord(view, l4At, 3))
  if (high < 0) return false
  const low = linkLocalMacLow(ndpTargetWord(view, l4At, 2), ndpTargetWord(view, l4At, 3))
  const owner = findStation(tables, network, high, low)
  const place = owner < 0 ? NOWHERE : stationWord(tables, owner, STATION_PLACE)
  if (place === slot || place <= NOWHERE) return false
  advertise(plane, slot, owner)
  return true
}

/** Answers the solicitation in plane.frame for the station `owner`: RFC 4861 section 7.2.4. */
function advertise(plane: Plane, slot: number, owner: number): void {
  const { frame, tables } = plane
  const view = plane.ring.view
  const high = stationWord(tables, owner, STATION_KEY) & 0xffff
  const low = stationWord(tables, owner, STATION_MAC_LOW)
  const at = plane.scratch + VNET_HEADER_OCTETS
  plane.ring.octets.fill(0, plane.scratch, at)
  writeEtherHeader(view, at, frame.sourceHigh, frame.sourceLow, high, low, frame.etherType)
  // VLAN tags of the question, so that the answer comes back in the same VLAN.
  const headOctets = frame.l3At - frame.at
  for (let i = ETHER_HEADER_OCTETS - 2; i < headOctets; i++) {
    plane.ring.octets[at + i] = plane.ring.octets[frame.at + i]!
  }
  let askerAt = frame.l3At + IPV6_SOURCE
  let flags = stationWord(tables, owner, STATION_PLACE) === PLACE_GATEWAY ? NDP_ROUTER : 0
  if (isIpv6Unspecified(view, askerAt)) {
    // To all nodes, ff02::1.
    askerAt = at + headOctets + NEIGHBOUR_ADVERTISEMENT_OCTETS
    writeIpv6Address(view, askerAt, 0xff02 << 16, 0, 0, 1)
    writeMac(view, at, 0x3333, 1)
  } else flags |= NDP_SOLICITED
  const octets = writeNeighbourAdvertisement(view, at + headOctets, frame.l4At + NDP_TARGET, askerAt, high, low, flags)
  sendTo(plane, slot, at, headOctets + octets)
  plane.counters[COUNT_NDP_ANSWERED]! += 1
}
