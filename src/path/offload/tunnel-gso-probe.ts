// hot: the messages that test tunnel GSO: src/cluster/path-probing/README.md
//
// Hellos go through the sockets, in one batch. They look like empty tunnel probes (probes.ts), which older nodes
// ignore. Only a peer that accepts them is sent the probe itself: a TCP GSO packet through tm-gso. Its fields are in
// the IP and TCP headers, so every segment has them and gets its own reply.
import { GSO_FRAME_BYTES_MAX } from '../../kernel/io/port.ts'
import { foldSum, pseudoSumIpv4 } from '../../wire/checksum.ts'
import { ETHER_HEADER_OCTETS, ETHERTYPE_IPV4, macLow, writeEtherHeader } from '../../wire/ether.ts'
import { IPV4_HEADER_OCTETS, PROTOCOL_TCP, writeIpv4Header } from '../../wire/ipv4.ts'
import { TCP_ACK, TCP_CHECKSUM_FIELD, TCP_HEADER_OCTETS } from '../../wire/tcp.ts'
import { GSO_TCPV4, writeVirtioGso } from '../../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS, writeVxlan } from '../../wire/vxlan.ts'
import { COUNT_UNDERLAY_IN, COUNT_UNDERLAY_OUT, DROP_BAD_VNI } from '../counters.ts'
import { MEMBER_MARKS_PARTIAL, MEMBER_NETWORK, MEMBER_PORT, NETWORK_MTU, NETWORK_VNI } from '../fib/image.ts'
import { findMember, findNetwork, memberWord, networkWord } from '../fib/tables.ts'
import { flush } from '../flush.ts'
import { parseFrame } from '../frame.ts'
import { destinationOf, drop, type Plane } from '../plane.ts'
import { ETHERTYPE_PROBE, GSO_PROBE_MAC_LOW, MAC_HIGH, MAC_LOW, PROBE_VNI } from '../probes.ts'
import { isLeftPartial } from './partial-checksum.ts'
import {
  type GsoSender, PEER_ADDRESS, PEER_BATCHED, PEER_NONCE, PEER_RECEIVED, peerAt,
} from './tunnel-gso-state.ts'

// Offsets into the frame. The kind is the last byte of the source MAC.
const KIND = 11
const VNI = 26
const TCP = ETHER_HEADER_OCTETS + IPV4_HEADER_OCTETS
const WORKER = TCP
const MEMBER = TCP + 2
/** In a reply: ACCEPTS or REFUSES for a hello, and the payload bytes for a segment. */
const RESULT = TCP + 4
const NONCE = TCP + 8
const OFFSET_AND_FLAGS = TCP + 12
/** In a reply: 1 if the request arrived in a batch. */
const MTU = TCP + 14
const HEAD_BYTES = TCP + TCP_HEADER_OCTETS

const KIND_HELLO = 0
const KIND_PROBE = 1
const KIND_REPLY = 2
export const HELLOS = 2
/** The sender adds them up. */
const ACCEPTS = 1
const REFUSES = HELLOS + 1

const PROBE_SEGMENTS = 8
/** The virtio and VXLAN headers come first. */
const PROBE_LEAD_BYTES = 18
export const PROBE_ROOM_BYTES = PROBE_LEAD_BYTES + GSO_FRAME_BYTES_MAX

export function sendHellos(plane: Plane, sender: GsoSender, member: number, nonce: number): void {
  const at = plane.scratch + VXLAN_HEADER_OCTETS
  writeHead(plane, at, KIND_HELLO)
  writeFields(plane, sender, at, member, nonce)
  sendScratch(plane, member, HELLOS)
}

/** Returns the payload bytes, or -errno if the device refuses the write. */
export function sendProbe(plane: Plane, sender: GsoSender, member: number, flow: number, nonce: number): number {
  const { tables } = plane
  const { view } = plane.ring
  const at = sender.probeAt + PROBE_LEAD_BYTES
  writeHead(plane, at, KIND_PROBE)
  writeFields(plane, sender, at, member, nonce)
  const size = view.getUint16(at + MTU) + ETHER_HEADER_OCTETS - HEAD_BYTES
  const payload = Math.min(PROBE_SEGMENTS * size, GSO_FRAME_BYTES_MAX - HEAD_BYTES)
  const ip = at + ETHER_HEADER_OCTETS
  writeIpv4Header(view, ip, IPV4_HEADER_OCTETS + TCP_HEADER_OCTETS + payload, PROTOCOL_TCP, 1, 0,
    view.getInt32(at + VNI), 0, 0, true)
  view.setUint16(at + OFFSET_AND_FLAGS, TCP_HEADER_OCTETS << 10 | TCP_ACK)
  view.setUint16(at + TCP + TCP_CHECKSUM_FIELD,
    foldSum(pseudoSumIpv4(view, ip, PROTOCOL_TCP, TCP_HEADER_OCTETS + payload)))
  writeVirtioGso(view, sender.probeAt, GSO_TCPV4, size, HEAD_BYTES, TCP, TCP_CHECKSUM_FIELD)
  const result = sender.port.send(destinationOf(plane, member), memberWord(tables, member, MEMBER_PORT), flow, 0,
    at - VXLAN_HEADER_OCTETS, sender.probeAt, at, HEAD_BYTES + payload, HEAD_BYTES)
  return result < 0 ? result : payload
}

export function isGsoProbe(view: DataView, vni: number, at: number, bytes: number): boolean {
  return vni === PROBE_VNI && bytes >= HEAD_BYTES && (macLow(view, at + 6) & ~0xff) === GSO_PROBE_MAC_LOW
}

/** Handles a frame for which isGsoProbe() holds. Only VTEPs of the network that it names get a reply. */
export function takeGsoProbe(plane: Plane, at: number, bytes: number): void {
  const { counters, probes, ring, tables } = plane
  const { view } = ring
  const network = findNetwork(tables, view.getInt32(at + VNI))
  const member = network < 0 ? -1 : findMember(tables, network, plane.frame.vtep)
  const kind = view.getUint8(at + KIND)
  if (member < 0 || kind > KIND_REPLY) return drop(plane, DROP_BAD_VNI)
  counters[COUNT_UNDERLAY_IN]! -= 1
  counters[COUNT_UNDERLAY_IN + 1]! -= bytes
  if (kind === KIND_REPLY) return takeReply(plane, at)
  const mtu = networkWord(tables, network, NETWORK_MTU)
  const isWhole = bytes > mtu + ETHER_HEADER_OCTETS
  // The datagrams of a GRO batch lie end to end.
  const isBatched = isWhole || at - VXLAN_HEADER_OCTETS === probes.gsoEnd
  probes.gsoEnd = at + bytes
  if (kind === KIND_HELLO) {
    // The segment size of an unsegmented packet is derived from the MTU, so both sides need the same.
    const accepts = plane.offload.tcp && view.getUint16(at + MTU) === mtu
    return reply(plane, at, member, accepts ? ACCEPTS : REFUSES, isBatched)
  }
  if (isIntact(plane, at, bytes, isWhole, member)) reply(plane, at, member, bytes - HEAD_BYTES, isBatched)
}

/** Whether a task would accept a segment that arrived like this one. */
function isIntact(plane: Plane, at: number, bytes: number, isWhole: boolean, member: number): boolean {
  const { frame, ring } = plane
  if (!parseFrame(ring.view, at, bytes, frame) || frame.protocol !== PROTOCOL_TCP || frame.l4At !== at + TCP
    || frame.l4Octets !== bytes - TCP || ring.sum(frame.l3At, IPV4_HEADER_OCTETS) !== 0xffff) return false
  if (isLeftPartial(ring.view, frame)) return isWhole || memberWord(plane.tables, member, MEMBER_MARKS_PARTIAL) === 0
  return !isWhole && foldSum(pseudoSumIpv4(ring.view, frame.l3At, PROTOCOL_TCP, frame.l4Octets)
    + ring.sum(frame.l4At, frame.l4Octets)) === 0xffff
}

function reply(plane: Plane, requestAt: number, member: number, result: number, isBatched: boolean): void {
  const { view } = plane.ring
  const at = plane.scratch + VXLAN_HEADER_OCTETS
  writeHead(plane, at, KIND_REPLY)
  view.setInt32(at + VNI, view.getInt32(requestAt + VNI))
  view.setUint16(at + WORKER, view.getUint16(requestAt + WORKER))
  view.setUint16(at + MEMBER, view.getUint16(requestAt + MEMBER))
  view.setInt32(at + NONCE, view.getInt32(requestAt + NONCE))
  view.setInt32(at + RESULT, result)
  view.setUint16(at + MTU, isBatched ? 1 : 0)
  sendScratch(plane, member, 1)
}

function takeReply(plane: Plane, at: number): void {
  const { gso } = plane
  const { view } = plane.ring
  const worker = view.getUint16(at + WORKER)
  if (gso === null || worker >= gso.workers) return
  const { words } = gso
  const peer = peerAt(gso, view.getUint16(at + MEMBER), worker)
  if (words[peer + PEER_ADDRESS] !== plane.frame.vtep || words[peer + PEER_NONCE] !== view.getInt32(at + NONCE)) return
  if (view.getUint16(at + MTU) !== 0) words[peer + PEER_BATCHED] = 1
  Atomics.add(words, peer + PEER_RECEIVED, view.getInt32(at + RESULT))
}

function writeHead(plane: Plane, at: number, kind: number): void {
  const { octets, view } = plane.ring
  octets.fill(0, at, at + HEAD_BYTES)
  writeVxlan(view, at - VXLAN_HEADER_OCTETS, PROBE_VNI)
  writeEtherHeader(view, at, MAC_HIGH, MAC_LOW, MAC_HIGH, GSO_PROBE_MAC_LOW | kind,
    kind === KIND_PROBE ? ETHERTYPE_IPV4 : ETHERTYPE_PROBE)
}

function writeFields(plane: Plane, sender: GsoSender, at: number, member: number, nonce: number): void {
  const { tables } = plane
  const { view } = plane.ring
  const network = memberWord(tables, member, MEMBER_NETWORK)
  view.setInt32(at + VNI, networkWord(tables, network, NETWORK_VNI))
  view.setUint16(at + WORKER, sender.worker)
  view.setUint16(at + MEMBER, member)
  view.setInt32(at + NONCE, nonce)
  view.setUint16(at + MTU, networkWord(tables, network, NETWORK_MTU))
}

function sendScratch(plane: Plane, member: number, copies: number): void {
  const { counters, scratch } = plane
  flush(plane)
  const frames = counters[COUNT_UNDERLAY_OUT]!
  const bytes = counters[COUNT_UNDERLAY_OUT + 1]!
  for (let i = 0; i < copies; i++) {
    plane.underlay.queue(member, 0, 0, scratch, VXLAN_HEADER_OCTETS, scratch + VXLAN_HEADER_OCTETS, HEAD_BYTES)
  }
  flush(plane)
  // Probes are not counted as frames, but flush() subtracts those that the kernel refused.
  counters[COUNT_UNDERLAY_OUT] = frames
  counters[COUNT_UNDERLAY_OUT + 1] = bytes
}
