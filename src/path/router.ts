// hot: frames of routed tasks. Their host sends every packet to one MAC address, and the destination's MAC is looked
// up here. With ARP, the host would ask from an address that is not the task's, and need a neighbor entry for each
// pair of a task and a peer. A task that cannot see the ingress network sends its replies to that MAC too.
import { ETHERTYPE_IPV4, writeMac } from '../wire/ether.ts'
import { ipv4Destination } from '../wire/ipv4.ts'
import { IPV6_DESTINATION } from '../wire/ipv6.ts'
import { DROP_UNKNOWN_ADDRESS } from './counters.ts'
import { NETWORK_GATEWAY, STATION_KEY, STATION_MAC_LOW, STATION_PLACE } from './fib/image.ts'
import { ipv4OfIpv6 } from './fib/ipv6.ts'
import { findStationByAddress, networkWord, stationWord } from './fib/tables.ts'
import type { Frame } from './frame.ts'
import { drop, type Plane } from './plane.ts'
import { EGRESS } from './policy/state.ts'
import { mayBeBackend, toPlace } from './to-place.ts'
import { observe } from './watch/observe.ts'

/** The MAC of 0.0.0.0, which no endpoint has. */
export const ROUTER_MAC = '02:42:00:00:00:00'
const ROUTER_MAC_HIGH = 0x0242

export function isForRouter(frame: Frame): boolean {
  return frame.destinationLow === 0 && frame.destinationHigh === ROUTER_MAC_HIGH && frame.ipHeaderOctets !== 0
}

/** Sends plane.frame to the owner of its destination address. It is not cached, because the cache rewrites no MAC. */
export function route(plane: Plane, slot: number, network: number): void {
  const station = findOwner(plane, network)
  if (station < 0) {
    if (plane.watch !== null) observe(plane, slot, EGRESS, 0)
    return drop(plane, DROP_UNKNOWN_ADDRESS)
  }
  addressTo(plane, station)
  toPlace(plane, slot, network, stationWord(plane.tables, station, STATION_PLACE), mayBeBackend(plane, station))
}

/** Addresses plane.frame to the owner of its destination, or else to the network's gateway. Returns its row. */
export function nextHop(plane: Plane, network: number): number {
  const { tables } = plane
  const owner = findOwner(plane, network)
  const station = owner >= 0 ? owner : findStationByAddress(tables, network, networkWord(tables, network, NETWORK_GATEWAY))
  if (station >= 0) addressTo(plane, station)
  return station
}

function findOwner(plane: Plane, network: number): number {
  const { frame, tables } = plane
  const { view } = plane.ring
  const address = frame.etherType === ETHERTYPE_IPV4 ? ipv4Destination(view, frame.l3At)
    : ipv4OfIpv6(tables, network, view, frame.l3At + IPV6_DESTINATION)
  return findStationByAddress(tables, network, address)
}

function addressTo(plane: Plane, station: number): void {
  const { frame, ring, tables } = plane
  frame.destinationHigh = stationWord(tables, station, STATION_KEY) & 0xffff
  frame.destinationLow = stationWord(tables, station, STATION_MAC_LOW)
  writeMac(ring.view, frame.at, frame.destinationHigh, frame.destinationLow)
}
