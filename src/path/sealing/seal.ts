// hot: encrypts frames for a VTEP of an encrypted network. Without a key for that VTEP, nothing is sent.
import { ADDRESS_STEP_OCTETS } from '../../kernel/io/ring.ts'
import {
  copySealed, pieceOctets, RECORD_OCTETS_MAX, RECORD_PIECES_MAX, SEALED_HEADER_OCTETS, SEQUENCE_HIGH, SEQUENCE_LOW,
  SEQUENCE_MAX, TAG_OCTETS, writeSealed,
} from '../../wire/sealed.ts'
import { ETHER_HEADER_OCTETS } from '../../wire/ether.ts'
import { GSO_UDP, VIRTIO_HEADER_OCTETS, virtioGsoType } from '../../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS } from '../../wire/vxlan.ts'
import { COUNT_SEALED, COUNT_SEGMENTED, COUNT_UNDERLAY_OUT, DROP_SEALED_NO_KEY } from '../counters.ts'
import { MEMBER_NETWORK, MEMBER_TRAFFIC, NETWORK_MTU } from '../fib/image.ts'
import { memberWord, networkWord } from '../fib/tables.ts'
import { flush } from '../flush.ts'
import { drop, type Plane } from '../plane.ts'
import { countTraffic, TRAFFIC_OUT_FRAMES } from '../traffic.ts'
import { type Sealing, STAGE_OCTETS } from './associations.ts'
import { LEDGER_FACTOR, LEDGER_OFFSET } from './ledger.ts'

/**
 * A GSO packet of fewer datagrams is segmented and encrypted frame by frame. One lost piece loses a whole record, and
 * TCP builds large GSO packets only while loss is low: docs/explanation/security.md.
 */
const WHOLE_PIECES_MIN = 16
const HEADER_ROOM_OCTETS = 32

/** As Underlay.queue(), for a frame whose head starts with its VXLAN header. */
export function sealFrame(plane: Plane, member: number, flow: number, tos: number, headAt: number, headOctets: number,
  bodyAt: number, bodyOctets: number): void {
  const { ring, sealing } = plane
  if (sealing === null) return drop(plane, DROP_SEALED_NO_KEY)
  const innerOctets = headOctets - VXLAN_HEADER_OCTETS
  const octets = innerOctets + bodyOctets
  const at = reserve(plane, sealing, octets, 1)
  if (innerOctets > 0) ring.octets.copyWithin(at, headAt + VXLAN_HEADER_OCTETS, headAt + headOctets)
  ring.octets.copyWithin(at + innerOctets, bodyAt, bodyAt + bodyOctets)
  sendRecord(plane, sealing, member, flow, tos, headAt, at, at, octets, 1)
}

/** Encrypts plane.frame, a GSO packet from a port, as one record. Returns false if it must be segmented instead. */
export function sealSuperframe(plane: Plane, vxlanAt: number, member: number, flow: number, tos: number): boolean {
  const { frame, sealing, tables } = plane
  const octets = VIRTIO_HEADER_OCTETS + frame.lengthOctets
  const mtu = networkWord(tables, memberWord(tables, member, MEMBER_NETWORK), NETWORK_MTU)
  const room = ETHER_HEADER_OCTETS + mtu + TAG_OCTETS
  const pieces = (octets + TAG_OCTETS + room - 1) / room | 0
  if (sealing === null || pieces < WHOLE_PIECES_MIN || pieces > RECORD_PIECES_MAX
    || octets + TAG_OCTETS > RECORD_OCTETS_MAX || virtioGsoType(plane.ring.view, frame.vnetAt) === GSO_UDP) return false
  const at = reserve(plane, sealing, octets, pieces)
  // A frame that was translated to IPv4 no longer starts right after its virtio header.
  const isApart = frame.vnetAt !== frame.at - VIRTIO_HEADER_OCTETS
  if (isApart) {
    plane.ring.octets.copyWithin(at, frame.vnetAt, frame.vnetAt + VIRTIO_HEADER_OCTETS)
    plane.ring.octets.copyWithin(at + VIRTIO_HEADER_OCTETS, frame.at, frame.at + frame.lengthOctets)
  }
  sendRecord(plane, sealing, member, flow, tos, vxlanAt, isApart ? at : frame.vnetAt, at, octets, pieces)
  return true
}

/** Reserves space for a record, followed by the headers of its pieces. Queued datagrams are sent first if necessary. */
function reserve(plane: Plane, sealing: Sealing, octets: number, pieces: number): number {
  const needed = (octets + TAG_OCTETS + pieces * HEADER_ROOM_OCTETS + ADDRESS_STEP_OCTETS - 1) & -ADDRESS_STEP_OCTETS
  if (sealing.stageUsed + needed > STAGE_OCTETS) flush(plane)
  sealing.stageUsed += needed
  return sealing.stage + sealing.stageUsed - needed
}

function sendRecord(plane: Plane, sealing: Sealing, member: number, flow: number, tos: number, vxlanAt: number,
  fromAt: number, at: number, octets: number, pieces: number): void {
  const { counters } = plane
  const { view } = plane.ring
  const association = sealing.outbound[member] ?? null
  if (association === null || sealing.sealedRecords[0]! > SEQUENCE_MAX) return drop(plane, DROP_SEALED_NO_KEY)
  const port = flow & (sealing.sourcePorts - 1)
  const sealedOctets = octets + TAG_OCTETS
  const first = at + sealedOctets
  writeSealed(view, first, vxlanAt, association.spi, sealing.firstLane + port, sealedOctets, pieces)
  view.setUint16(first + SEQUENCE_HIGH, association.sequences[port]! / 2 ** 32)
  view.setUint32(first + SEQUENCE_LOW, association.sequences[port]!)
  association.sequences[port]! += 1
  sealing.sealedRecords[0]! += 1
  const counter = sealing.sealedRecords[0]! * LEDGER_FACTOR + LEDGER_OFFSET
  if (counter > sealing.savedRecords[0]!) sealing.savedRecords[0] = counter
  if (!sealing.cipher.seal(association.key, first, fromAt, at, octets)) return drop(plane, DROP_SEALED_NO_KEY)
  const size = pieceOctets(view, first)
  for (let piece = 0; piece < pieces; piece++) {
    const header = first + piece * HEADER_ROOM_OCTETS
    if (piece > 0) copySealed(view, header, first, piece)
    plane.underlay.queue(member, flow, tos, header, SEALED_HEADER_OCTETS, at + piece * size,
      Math.min(size, sealedOctets - piece * size))
  }
  counters[COUNT_SEALED]! += 1
  counters[COUNT_SEGMENTED]! += pieces - 1
  counters[COUNT_UNDERLAY_OUT]! += pieces
  counters[COUNT_UNDERLAY_OUT + 1]! += sealedOctets + pieces * (SEALED_HEADER_OCTETS - VXLAN_HEADER_OCTETS)
  countTraffic(plane.traffic, memberWord(plane.tables, member, MEMBER_TRAFFIC), TRAFFIC_OUT_FRAMES, 1,
    pieces === 1 ? octets : octets - VIRTIO_HEADER_OCTETS)
}
