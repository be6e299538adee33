// hot: TCP GSO packets that cross the underlay unsegmented, as they do on a veth pair or between virtual machines
//
// A UDP socket delivers one as a datagram above the MTU, with a partial checksum and without its segment size. Tasks
// get it as a GSO packet of full segments, so that they can forward it.
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV4 } from '../../wire/ether.ts'
import { PROTOCOL_TCP } from '../../wire/ipv4.ts'
import { TCP_CHECKSUM_FIELD, tcpHeaderOctets } from '../../wire/tcp.ts'
import { GSO_TCPV4, GSO_TCPV6, virtioChecksumStart, virtioGsoSize, writeVirtioGso } from '../../wire/virtio.ts'
import { COUNT_COALESCED, COUNT_PARTIAL, COUNT_TAP_OUT, COUNT_UNDERLAY_IN } from '../counters.ts'
import { NETWORK_MTU, NETWORK_SEALED } from '../fib/image.ts'
import { networkWord } from '../fib/tables.ts'
import type { Plane } from '../plane.ts'
import { countTraffic, TRAFFIC_IN_FRAMES } from '../traffic.ts'
import { isLeftPartial } from './partial-checksum.ts'

/** Whether plane.frame is such a packet. If so, writes its virtio header and sets isSuperframe. */
export function takeUnsegmented(plane: Plane, network: number): boolean {
  const { frame, tables } = plane
  const { view } = plane.ring
  const fullBytes = networkWord(tables, network, NETWORK_MTU) + ETHER_HEADER_OCTETS
  if (frame.lengthOctets <= fullBytes || frame.protocol !== PROTOCOL_TCP || !plane.offload.tcp
    || networkWord(tables, network, NETWORK_SEALED) !== 0
    || frame.l4At + frame.l4Octets !== frame.at + frame.lengthOctets) return false
  const tcpBytes = tcpHeaderOctets(view, frame.l4At, frame.l4Octets)
  if (tcpBytes < 0 || !isLeftPartial(view, frame)) return false
  const headBytes = frame.l4At - frame.at + tcpBytes
  writeVirtioGso(view, plane.superframeVnet, frame.etherType === ETHERTYPE_IPV4 ? GSO_TCPV4 : GSO_TCPV6,
    fullBytes - headBytes, headBytes, frame.l4At - frame.at, TCP_CHECKSUM_FIELD)
  frame.isSuperframe = true
  return true
}

/** Counts the packet that was just delivered as its segments, as its sender did. */
export function countSegments(plane: Plane): void {
  const { counters, frame } = plane
  const { view } = plane.ring
  const copies = frame.unsegmentedCopies
  const headBytes = virtioChecksumStart(view, plane.superframeVnet) + tcpHeaderOctets(view, frame.l4At, frame.l4Octets)
  const more = (frame.lengthOctets - headBytes - 1) / virtioGsoSize(view, plane.superframeVnet) | 0
  counters[COUNT_PARTIAL]! += 1
  counters[COUNT_UNDERLAY_IN]! += more
  counters[COUNT_UNDERLAY_IN + 1]! += more * headBytes
  counters[COUNT_TAP_OUT]! += copies * more
  counters[COUNT_TAP_OUT + 1]! += copies * more * headBytes
  counters[COUNT_COALESCED]! += copies * more
  countTraffic(plane.traffic, frame.vtepTraffic, TRAFFIC_IN_FRAMES, more, more * headBytes)
}
