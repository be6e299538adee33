// hot: forwards a single frame by its row in the flow cache. After a sleep the CPU's caches are cold, so latency
// depends on how much code and data a frame touches. Connection tracking and encryption use their ordinary functions.
import { foldSum, pseudoSumIpv6 } from '../../wire/checksum.ts'
import { ETHER_HEADER_OCTETS, macHigh, macLow } from '../../wire/ether.ts'
import { PROTOCOL_ICMPV6 } from '../../wire/ipv6.ts'
import { TCP_CHECKSUM_FIELD } from '../../wire/tcp.ts'
import { UDP_CHECKSUM_FIELD } from '../../wire/udp.ts'
import { clearVirtio, VIRTIO_HEADER_OCTETS, writeVirtioChecksum } from '../../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS } from '../../wire/vxlan.ts'
import { isHolding } from '../conntrack/table.ts'
import { COUNT_CACHE_HITS, COUNT_PARTIAL, COUNT_TAP_IN, COUNT_UNDERLAY_OUT } from '../counters.ts'
import { FROM_UNDERLAY, learn } from '../fdb/fdb.ts'
import { NETWORK_LEARNED_MAX, NETWORK_VNI } from '../fib/image.ts'
import { networkWord } from '../fib/tables.ts'
import { flushAll } from '../flush.ts'
import { flowHash, parseFrame, resetFrame } from '../frame.ts'
import { hash3 } from '../hash.ts'
import { mapDirect } from '../lb/direct.ts'
import { applyAnswer, findAnswer } from '../lb/reverse-nat.ts'
import { countFrame, headerOf, type Plane, sendTo } from '../plane.ts'
import { EGRESS, INGRESS } from '../policy/state.ts'
import { admitCached, DROPPED } from '../queueing/admit.ts'
import { toPlace } from '../to-place.ts'
import { countTraffic, TRAFFIC_IN_FRAMES, TRAFFIC_OUT_FRAMES } from '../traffic.ts'
import { observe } from '../watch/observe.ts'
import {
  AT_DESTINATION, AT_L4, AT_L4_IPV6, AT_SOURCE, findRow, findRow6, IS_FROM_BACKEND, IS_PLAIN, IS_SOURCE_LEARNED,
  IS_TO_BACKEND, IS_WATCHED, isIpv6At, MAY_BE_PARTIAL, protocol6At, protocolAt, ROW_FLAGS, ROW_NETWORK, ROW_PLACE, ROW_SEEN_SECONDS,
  ROW_TRAFFIC, TCP, UDP,
} from './rows.ts'
import { TUNNEL_HIT } from './state.ts'

// In the first and the last little-endian word of a virtio header.
const NEEDS_CHECKSUM = 1
const GSO_TYPE = 0xff00
const CHECKSUM_START = 0xffff

/** Sends the only frame that was read, from the port in `slot`. Returns false, with nothing changed, on a miss. */
export function forwardFromPort(plane: Plane, slot: number, at: number, length: number): boolean {
  const { counters, queueing, ring, underlay } = plane
  const { view, words } = ring
  const isIpv6 = isIpv6At(view, at)
  const l4 = isIpv6 ? AT_L4_IPV6 : AT_L4
  const row = isIpv6 ? findRow6(plane, slot, 0, 0, at, length) : findRow(plane, slot, 0, 0, at, length)
  const offload = view.getInt32(at - VIRTIO_HEADER_OCTETS, true)
  const checksum = view.getInt32(at - 4, true)
  const field = l4 + (checksum >>> 16)
  const badChecksum = checksum & CHECKSUM_START ^ l4 | length - 2 - field >> 31
    | (isIpv6 && protocol6At(view, at) === PROTOCOL_ICMPV6 ? 1 : 0)
  if (row < 0 || (offload & GSO_TYPE | -(offload & NEEDS_CHECKSUM) & badChecksum) !== 0) return false
  const network = words[row + ROW_NETWORK]!
  const place = words[row + ROW_PLACE]!
  const flags = words[row + ROW_FLAGS]!
  countFrame(counters, COUNT_TAP_IN, length)
  counters[COUNT_CACHE_HITS]! += 1
  if ((flags & IS_PLAIN) === 0 || underlay.sendSingle === undefined) {
    resetFrame(plane.frame)
    parseFrame(view, at, length, plane.frame)
    toPlace(plane, slot, network, place, (flags & IS_TO_BACKEND) !== 0)
    flushAll(plane)
  } else if (flags !== IS_PLAIN && !prepareCached(plane, slot, row, at, length)) flushAll(plane)
  else {
    const hash = isIpv6 ? flowHash6(plane, at, length) : flowHash4(view, at)
    const flow = queueing === null ? hash
      : admitCached(plane, queueing, ~place, hash, isIpv6 ? protocol6At(view, at) : protocolAt(view, at), at, length)
    if (flow === DROPPED) {
      ring.taken[0] = 0
      return true
    }
    if ((offload & NEEDS_CHECKSUM) !== 0) {
      const sum = ~ring.sum(at + l4, length - l4) & 0xffff
      view.setInt16(at + field, sum === 0 ? 0xffff : sum)
    }
    const isClean = underlay.sendSingle(~place, flow, headerOf(plane, network), VXLAN_HEADER_OCTETS, at, length)
    countFrame(counters, COUNT_UNDERLAY_OUT, length)
    countTraffic(plane.traffic, words[row + ROW_TRAFFIC]!, TRAFFIC_OUT_FRAMES, 1, length)
    if (isClean) ring.taken[0] = 0
    else flushAll(plane) // counts the errors
  }
  return true
}

/** The steps that only some rows need before the tunnel. Returns false if the frame was dropped. */
function prepareCached(plane: Plane, slot: number, row: number, at: number, length: number): boolean {
  const { view, words } = plane.ring
  const flags = words[row + ROW_FLAGS]!
  parseFrame(view, at, length, plane.frame)
  if ((flags & IS_TO_BACKEND) !== 0 && !mapDirect(plane, words[row + ROW_NETWORK]!)) return false
  if ((flags & IS_WATCHED) !== 0) observe(plane, slot, EGRESS, 0)
  return true
}

function flowHash4(view: DataView, at: number): number {
  const protocol = protocolAt(view, at)
  const ports = view.getInt32(at + AT_L4) & ((protocol ^ TCP) - 1 | (protocol ^ UDP) - 1) >> 31
  return hash3(protocol, view.getInt32(at + AT_SOURCE), view.getInt32(at + AT_DESTINATION), ports)
}

function flowHash6(plane: Plane, at: number, length: number): number {
  const { frame, ring } = plane
  parseFrame(ring.view, at, length, frame)
  return flowHash(ring.view, frame)
}

/** As forwardFromPort(), for the only datagram of a batch, after decryption. The virtio header replaces its header. */
export function forwardFromTunnel(plane: Plane, header: number, length: number): boolean {
  const { frame } = plane
  const { view, words } = plane.ring
  const at = header + VXLAN_HEADER_OCTETS
  const isIpv6 = isIpv6At(view, at)
  const row = isIpv6 ? findRow6(plane, frame.vtep, view.getInt32(header), view.getInt32(header + 4), at, length)
    : findRow(plane, frame.vtep, view.getInt32(header), view.getInt32(header + 4), at, length)
  if (row < 0 || (frame.outerTos & 3) !== 0 || frame.isSuperframe) return false
  const flags = words[row + ROW_FLAGS]!
  const network = words[row + ROW_NETWORK]!
  const field = (flags & MAY_BE_PARTIAL) === 0 ? 0
    : isIpv6 ? partialField6(view, at, length) : partialField(view, at, length)
  if (field === 0) clearVirtio(view, at - VIRTIO_HEADER_OCTETS)
  else {
    writeVirtioChecksum(view, at - VIRTIO_HEADER_OCTETS, isIpv6 ? AT_L4_IPV6 : AT_L4, field)
    plane.counters[COUNT_PARTIAL]! += 1
  }
  if ((flags & IS_WATCHED) !== 0) {
    parseFrame(view, at, length, frame)
    observe(plane, words[row + ROW_PLACE]!, INGRESS, 0)
  }
  if ((flags & IS_FROM_BACKEND) !== 0 || ((flags & IS_SOURCE_LEARNED) === 0 && isHolding(plane.flows))) {
    parseFrame(view, at, length, frame)
    if (findAnswer(plane, network)) applyAnswer(plane, frame, field !== 0)
  }
  sendTo(plane, words[row + ROW_PLACE]!, at, length)
  countTraffic(plane.traffic, words[row + ROW_TRAFFIC]!, TRAFFIC_IN_FRAMES, 1, length)
  plane.counters[COUNT_CACHE_HITS]! += 1
  plane.lastHit = TUNNEL_HIT
  if ((flags & IS_SOURCE_LEARNED) !== 0 && words[row + ROW_SEEN_SECONDS] !== plane.nowSeconds) {
    words[row + ROW_SEEN_SECONDS] = plane.nowSeconds
    refreshSource(plane, network, at)
  }
  return true
}

/** The offset in the TCP or UDP header of a checksum that was left partial, or 0: see offload/partial-checksum.ts. */
function partialField(view: DataView, at: number, length: number): number {
  const protocol = protocolAt(view, at)
  const source = view.getInt32(at + AT_SOURCE)
  const destination = view.getInt32(at + AT_DESTINATION)
  const pseudo = foldSum((source >>> 16) + (source & 0xffff) + (destination >>> 16) + (destination & 0xffff) + protocol
    + length - AT_L4)
  return fieldWith(view, at + AT_L4, protocol, pseudo)
}

function partialField6(view: DataView, at: number, length: number): number {
  const protocol = protocol6At(view, at)
  const pseudo = foldSum(pseudoSumIpv6(view, at + ETHER_HEADER_OCTETS, protocol, length - AT_L4_IPV6))
  return fieldWith(view, at + AT_L4_IPV6, protocol, pseudo)
}

function fieldWith(view: DataView, l4At: number, protocol: number, sum: number): number {
  const field = TCP_CHECKSUM_FIELD & (protocol ^ TCP) - 1 >> 31 | UDP_CHECKSUM_FIELD & (protocol ^ UDP) - 1 >> 31
  return view.getInt32(l4At + field) >>> 16 === sum ? field : 0
}

function refreshSource(plane: Plane, network: number, at: number): void {
  const { tables } = plane
  const { view } = plane.ring
  learn(plane.learned, networkWord(tables, network, NETWORK_VNI), networkWord(tables, network, NETWORK_LEARNED_MAX),
    macHigh(view, at + 6), macLow(view, at + 6), FROM_UNDERLAY, plane.frame.vtep, plane.nowSeconds)
}
