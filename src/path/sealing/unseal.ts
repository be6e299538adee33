// hot: decrypts datagrams into plain ones, with OPENED_FLAGS. One that fails is counted, and gets no response.
import {
  copyVxlan, OPENED_FLAGS, pieceOctets, recordOctets, recordPieces, SEALED_HEADER_OCTETS, sealedLane, sealedSpi,
  sealedVni, TAG_OCTETS,
} from '../../wire/sealed.ts'
import { VIRTIO_HEADER_OCTETS } from '../../wire/virtio.ts'
import { VXLAN_HEADER_OCTETS } from '../../wire/vxlan.ts'
import {
  COUNT_OPENED, COUNT_PIECES_JOINED, DROP_BAD_FLAGS, DROP_BAD_VNI, DROP_MALFORMED, DROP_SEALED_BAD_TAG,
  DROP_SEALED_REPLAYED, DROP_SEALED_UNKNOWN_KEY, DROP_UNKNOWN_VTEP,
} from '../counters.ts'
import { NETWORK_SEALED } from '../fib/image.ts'
import { findMember, findNetwork, networkWord } from '../fib/tables.ts'
import { parseFrame } from '../frame.ts'
import { largestSegment } from '../offload/gso.ts'
import { drop, type Plane } from '../plane.ts'
import type { Inbound, Sealing } from './associations.ts'
import { admit, isReplayed } from './replay-window.ts'

/** Handles a datagram with `lengthOctets` bytes after its VXLAN header. */
type Way = (plane: Plane, at: number, lengthOctets: number, on: number) => void

/**
 * The datagram at `at`, from frame.vtep, has SEALED_FLAG.
 * @param on passed on to `way`
 */
export function unseal(plane: Plane, at: number, datagramOctets: number, on: number, way: Way): void {
  const { ring, sealing } = plane
  const octets = datagramOctets - SEALED_HEADER_OCTETS
  const isSound = octets > 0 && octets === pieceOctets(ring.view, at)
  const isPiece = isSound && recordPieces(ring.view, at) > 1
  let slot = isPiece && sealing !== null ? sealing.reassembly.find(at, plane.frame.vtep) : -1
  if (slot < 0) {
    const association = requireAssociation(plane, at, isSound, 1)
    if (association === null) return
    if (!isPiece) return openFrame(plane, sealing!, association, at, on, way)
    slot = sealing!.reassembly.begin(at, plane.frame.vtep, plane.frame.outerTos, plane.nowSeconds)
  }
  if (sealing!.reassembly.add(slot, at, octets, plane.frame.outerTos)) {
    openSuperframe(plane, sealing!, slot, at, on, way)
  }
}

/** The plaintext ends up where the ciphertext was, because a GRO packet needs it until the batch ends. */
function openFrame(plane: Plane, sealing: Sealing, association: Inbound, at: number, on: number, way: Way): void {
  const { octets, view } = plane.ring
  const frameAt = at + SEALED_HEADER_OCTETS
  const lengthOctets = recordOctets(view, at) - TAG_OCTETS
  octets.copyWithin(sealing.scratch, frameAt, frameAt + lengthOctets + TAG_OCTETS)
  if (!openRecord(plane, sealing, association, at, sealing.scratch)) return
  octets.copyWithin(at + VXLAN_HEADER_OCTETS, sealing.scratch, sealing.scratch + lengthOctets)
  view.setUint8(at, OPENED_FLAGS)
  way(plane, at, lengthOctets, on)
}

function openSuperframe(plane: Plane, sealing: Sealing, slot: number, headerAt: number, on: number, way: Way): void {
  const { octets, view } = plane.ring
  const pieces = recordPieces(view, headerAt)
  const recordAt = sealing.reassembly.recordAt(slot)
  // Keys may have changed since the record's first piece.
  const association = requireAssociation(plane, headerAt, true, pieces)
  if (association === null || !openRecord(plane, sealing, association, headerAt, recordAt)) return
  plane.counters[COUNT_PIECES_JOINED]! += pieces - 1
  const frameAt = recordAt + VIRTIO_HEADER_OCTETS
  const lengthOctets = recordOctets(view, headerAt) - TAG_OCTETS - VIRTIO_HEADER_OCTETS
  if (!parseFrame(view, frameAt, lengthOctets, plane.frame) || largestSegment(view, plane.frame) < 0) {
    return drop(plane, DROP_MALFORMED)
  }
  octets.copyWithin(plane.superframeVnet, recordAt, frameAt)
  copyVxlan(view, frameAt - VXLAN_HEADER_OCTETS, headerAt, OPENED_FLAGS)
  plane.frame.outerTos = sealing.reassembly.tos[slot]!
  plane.frame.isSuperframe = true
  plane.bundles.latest[0] = -1
  way(plane, frameAt - VXLAN_HEADER_OCTETS, lengthOctets, on)
  plane.writes?.flush() // its slot is free
}

function openRecord(plane: Plane, sealing: Sealing, association: Inbound, headerAt: number, recordAt: number): boolean {
  const { view } = plane.ring
  const fault = !sealing.cipher.open(association.key, headerAt, recordAt, recordOctets(view, headerAt) - TAG_OCTETS)
    ? DROP_SEALED_BAD_TAG : admit(association.windows, view, headerAt) ? -1 : DROP_SEALED_REPLAYED
  if (fault < 0) plane.counters[COUNT_OPENED]! += 1
  else plane.counters[fault]! += recordPieces(view, headerAt)
  return fault < 0
}

/** The association that the header names. Returns null if decryption cannot succeed, and counts `datagrams` drops. */
function requireAssociation(plane: Plane, at: number, isSound: boolean, datagrams: number): Inbound | null {
  const { sealing, tables } = plane
  const { view } = plane.ring
  const network = findNetwork(tables, sealedVni(view, at))
  if (network < 0) return refuse(plane, isSound ? DROP_BAD_VNI : DROP_BAD_FLAGS, datagrams)
  if (networkWord(tables, network, NETWORK_SEALED) === 0) return refuse(plane, DROP_BAD_FLAGS, datagrams)
  const member = findMember(tables, network, plane.frame.vtep)
  if (member < 0) return refuse(plane, DROP_UNKNOWN_VTEP, datagrams)
  if (!isSound) return refuse(plane, DROP_MALFORMED, datagrams)
  const all = sealing?.inbound[member]
  for (let i = 0; all !== undefined && i < all.length; i++) {
    const one = all[i]!
    if (one.spi !== sealedSpi(view, at) || sealedLane(view, at) >= one.windows.lanes) continue
    return isReplayed(one.windows, view, at) ? refuse(plane, DROP_SEALED_REPLAYED, datagrams) : one
  }
  return refuse(plane, DROP_SEALED_UNKNOWN_KEY, datagrams)
}

function refuse(plane: Plane, reason: number, datagrams: number): null {
  plane.counters[reason]! += datagrams
  return null
}
