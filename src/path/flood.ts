// hot: frames for several: copied to local ports, and sent to VTEPs by head-end replication
import { COUNT_FLOODED, DROP_BROADCAST_STORM } from './counters.ts'
import { tunnel } from './encapsulate.ts'
import {
  MEMBER_NEXT, MEMBER_PROMISCUOUS, NETWORK_FIRST_MEMBER, NETWORK_FIRST_PORT, NETWORK_STRICT, NETWORK_VNI, PORT_NEXT,
  PORT_PROMISCUOUS, PORTS_MAX, STATION_ADDRESS,
} from './fib/image.ts'
import { isUnfiltered, WHOLE_NETWORK } from './fib/permits.ts'
import { findStation, memberWord, networkWord, portWord, stationWord } from './fib/tables.ts'
import { flowHash, type Frame } from './frame.ts'
import { hash3 } from './hash.ts'
import { deliver, drop, outerTos, type Plane } from './plane.ts'
import { mayReceive } from './policy/guard.ts'
import { admitFlood, chargeFlood, FLOOD_END_MS, FLOOD_START_MS, REMOTE_SENDERS, STORM_COPIES_MIN } from './shares/storm.ts'

const ENDPOINT_MAC_HIGH = 0x0242

/**
 * Send plane.frame, whose receiver nobody knows, wherever that may be: behind a promiscuous port or
 * VTEP, and where not all is given, behind any VTEP. Answers to how many it went.
 */
export function floodUnknown(plane: Plane, from: number, network: number): number {
  const isStrict = networkWord(plane.tables, network, NETWORK_STRICT) !== 0
  // An unfiltered port may have any MAC. One with the prefix of endpoints is that of a removed one.
  const isForAll = plane.frame.destinationHigh !== ENDPOINT_MAC_HIGH && isUnfiltered(plane.tables, network, WHOLE_NETWORK)
  return flood(plane, from, network, !isForAll, isStrict)
}

/**
 * Copies plane.frame to the other local ports and, if it comes from one, to the VTEPs. Returns 0 if it has no receiver.
 * @param from the slot of its port, or -1 for the tunnel
 * @param promiscuousPorts only to promiscuous ports; likewise `promiscuousVteps`
 */
export function flood(plane: Plane, from: number, network: number, promiscuousPorts: boolean,
  promiscuousVteps = false): number {
  const { frame, storm, tables } = plane
  // Unknown MACs count as their VTEP, because a sender can invent any number of them.
  const remote = from >= 0 ? -1 : findStation(tables, network, frame.sourceHigh, frame.sourceLow)
  const sender = from >= 0 ? from : PORTS_MAX + hash3(tables.seed, network, frame.vtep, remote) % REMOTE_SENDERS
  plane.stamp(storm.values, FLOOD_START_MS)
  if (!admitFlood(storm, sender)) {
    if (sender === storm.heaviest) noteCulprit(plane, from, network, remote)
    drop(plane, DROP_BROADCAST_STORM)
    return 1
  }
  const copies = floodPorts(plane, from, network, promiscuousPorts)
    + (from < 0 ? 0 : floodTunnel(plane, network, promiscuousVteps))
  if (copies >= STORM_COPIES_MIN) {
    plane.writes?.flush() // so that the time includes writes through io_uring
    plane.stamp(storm.values, FLOOD_END_MS)
    chargeFlood(storm, sender, copies)
    storm.hasUnsent ||= from >= 0
  }
  return copies
}

function noteCulprit(plane: Plane, from: number, network: number, remote: number): void {
  const { culprit } = plane.storm
  culprit.vni = networkWord(plane.tables, network, NETWORK_VNI)
  culprit.slot = from
  culprit.vtep = plane.frame.vtep
  culprit.address = remote < 0 ? 0 : stationWord(plane.tables, remote, STATION_ADDRESS)
  culprit.atSeconds = plane.nowSeconds
}

/**
 * Whether it is for ff02::16, the IPv6 multicast routers. Every new task sends listener reports there, which other
 * hosts discard. As on a snooping switch (RFC 4541), only ports that may lead to a router get them: promiscuous ones.
 */
export function isListenerReport(frame: Frame): boolean {
  return frame.destinationHigh === 0x3333 && frame.destinationLow === 0x16
}

/** Copy plane.frame to the other local ports: all, or the promiscuous ones only. The result includes denied copies. */
function floodPorts(plane: Plane, from: number, network: number,
  promiscuous: boolean): number {
  const { frame, tables } = plane
  const first = networkWord(tables, network, NETWORK_FIRST_PORT) - 1
  let sent = 0
  for (let slot = first; slot >= 0; slot = portWord(tables, slot, PORT_NEXT) - 1) {
    if (slot === from) continue
    if (promiscuous && portWord(tables, slot, PORT_PROMISCUOUS) === 0) continue
    if (mayReceive(plane, slot)) deliver(plane, slot, frame)
    sent += 1
  }
  return sent
}

/** One datagram to every VTEP of the network, or to the promiscuous ones; none of them a copy. */
function floodTunnel(plane: Plane, network: number, promiscuous: boolean): number {
  const { frame, tables } = plane
  const first = networkWord(tables, network, NETWORK_FIRST_MEMBER) - 1
  if (first < 0) return 0
  const flow = flowHash(plane.ring.view, frame)
  const tos = outerTos(plane, frame)
  let sent = 0
  for (let member = first; member >= 0; member = memberWord(tables, member, MEMBER_NEXT) - 1) {
    if (promiscuous && memberWord(tables, member, MEMBER_PROMISCUOUS) === 0) continue
    tunnel(plane, network, member, flow, tos)
    sent += 1
  }
  plane.counters[COUNT_FLOODED]! += sent
  return sent
}
