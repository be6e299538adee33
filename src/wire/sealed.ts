// hot: the header of a datagram of an encrypted network: docs/reference/wire-formats.md
//
// A record is the unit of encryption: a frame in one datagram, or a GSO packet in several pieces.
import { IPV4_HEADER_OCTETS } from './ipv4.ts'
import { IPV6_HEADER_OCTETS } from './ipv6.ts'
import { VXLAN_HEADER_OCTETS, VXLAN_I_FLAG, VXLAN_OVERHEAD_OCTETS } from './vxlan.ts'

/** The first byte on the wire. It lacks the I flag, so every other VTEP drops the datagram. */
export const SEALED_FLAG = 0x40
/** The first byte of a decrypted datagram, and of no other. */
export const OPENED_FLAGS = SEALED_FLAG | VXLAN_I_FLAG

/** With the VXLAN header. */
export const SEALED_HEADER_OCTETS = 26
export const TAG_OCTETS = 16
export const KEY_OCTETS = 16
/** What encryption takes from the MTU. */
export const SEALED_OVERHEAD_OCTETS = SEALED_HEADER_OCTETS - VXLAN_HEADER_OCTETS + TAG_OCTETS
export const RECORD_OCTETS_MAX = 0xffff
export const RECORD_PIECES_MAX = 0xff
export const SEQUENCE_MAX = 2 ** 48 - 1

/** SPI, lane and sequence number. */
export const NONCE_AT = 8
export const NONCE_OCTETS = 12
/** Everything but the piece number, which only determines where the piece's bytes belong. */
export const AUTHENTICATED_OCTETS = 25

const VNI = 4
const SPI = 8
const LANE = 12
export const SEQUENCE_HIGH = 14
export const SEQUENCE_LOW = 16
/**
 * An experimental EtherType (IEEE 802-2014 9.2.3) where tcpdump expects one, so that it does not decode ciphertext as
 * IP.
 */
const TYPE = 20
const ETHERTYPE_SEALED = 0x88b6
const RECORD_OCTETS = 22
const PIECES = 24
const PIECE = 25

/** What a network takes from the MTU of the underlay. */
export function tunnelOverheadOctets(isSealed = false, isIpv6 = false): number {
  return VXLAN_OVERHEAD_OCTETS + (isIpv6 ? IPV6_HEADER_OCTETS - IPV4_HEADER_OCTETS : 0)
    + (isSealed ? SEALED_OVERHEAD_OCTETS : 0)
}

export function sealedVni(dv: DataView, at: number): number {
  return dv.getUint32(at + VNI) >>> 8
}

/** Security parameter index: which key, as a signed number. */
export function sealedSpi(dv: DataView, at: number): number {
  return dv.getInt32(at + SPI)
}

export function sealedLane(dv: DataView, at: number): number {
  return dv.getUint16(at + LANE)
}

/** The length of all pieces together, including the tag. */
export function recordOctets(dv: DataView, at: number): number {
  return dv.getUint16(at + RECORD_OCTETS)
}

export function recordPieces(dv: DataView, at: number): number {
  return dv.getUint8(at + PIECES)
}

/** From 0. */
export function pieceNumber(dv: DataView, at: number): number {
  return dv.getUint8(at + PIECE)
}

/** The offset of this piece in its record. */
export function pieceOffset(dv: DataView, at: number): number {
  return pieceNumber(dv, at) * fullPieceOctets(dv, at)
}

/** The number of bytes that follow this header, or -1 if it is inconsistent. */
export function pieceOctets(dv: DataView, at: number): number {
  if (pieceNumber(dv, at) >= recordPieces(dv, at) || recordOctets(dv, at) <= TAG_OCTETS) return -1
  const rest = recordOctets(dv, at) - pieceOffset(dv, at)
  return rest <= 0 ? -1 : Math.min(rest, fullPieceOctets(dv, at))
}

function fullPieceOctets(dv: DataView, at: number): number {
  const pieces = recordPieces(dv, at)
  return (recordOctets(dv, at) + pieces - 1) / pieces | 0
}

/**
 * Writes the header of a first piece, except for its sequence number.
 * @param vxlanAt the header that it would have without encryption
 */
export function writeSealed(dv: DataView, at: number, vxlanAt: number, spi: number, lane: number, octets: number,
  pieces: number): void {
  copyVxlan(dv, at, vxlanAt, SEALED_FLAG)
  dv.setInt32(at + SPI, spi)
  dv.setUint16(at + LANE, lane)
  dv.setUint16(at + TYPE, ETHERTYPE_SEALED)
  dv.setUint16(at + RECORD_OCTETS, octets)
  dv.setUint8(at + PIECES, pieces)
  dv.setUint8(at + PIECE, 0)
}

/** Copies a VXLAN header, with another first byte. */
export function copyVxlan(dv: DataView, at: number, from: number, flags: number): void {
  dv.setInt32(at, dv.getInt32(from))
  dv.setInt32(at + VNI, dv.getInt32(from + VNI))
  dv.setUint8(at, flags)
}

/** Copies a header for another piece. */
export function copySealed(dv: DataView, at: number, from: number, piece: number): void {
  for (let i = 0; i < PIECES; i += 4) dv.setInt32(at + i, dv.getInt32(from + i, true), true)
  dv.setUint8(at + PIECES, recordPieces(dv, from))
  dv.setUint8(at + PIECE, piece)
}

export function isSameRecord(dv: DataView, at: number, other: number): boolean {
  for (let i = PIECES - 4; i >= 0; i -= 4) if (dv.getInt32(at + i, true) !== dv.getInt32(other + i, true)) return false
  return recordPieces(dv, at) === recordPieces(dv, other)
}
