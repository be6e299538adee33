// hot: where the fields of a message header stand: struct mmsghdr, iovec, cmsghdr and sockaddr_in
// on 64-bit Linux (linux/socket.h, linux/uio.h, linux/in.h)
import type { Ring } from './ring.ts'

export const MESSAGE_OCTETS = 64
export const NAME = 0
export const NAME_OCTETS = 8
export const IOV = 16
export const IOV_COUNT = 24
export const CONTROL = 32
export const CONTROL_OCTETS = 40
export const FLAGS = 48
export const RECEIVED_OCTETS = 56

export const IOVEC_OCTETS = 16
export const IOVEC_LENGTH = 8

export const CMSG_LEVEL = 8
export const CMSG_TYPE = 12
export const CMSG_DATA = 16

export const SOCKADDR_OCTETS = 16
/** struct sockaddr_in6, linux/in6.h */
export const SOCKADDR6_BYTES = 28
export const SOCKADDR6_ADDRESS = 8

/** Write a whole pointer to `offset` of the ring; later only its lower half changes. */
export function writePointer(ring: Ring, where: number, offset: number): void {
  ring.view.setInt32(where, ((ring.base % 2 ** 32) | 0) + offset, true)
  ring.view.setInt32(where + 4, Math.floor(ring.base / 2 ** 32), true)
}

/**
 * Change a pointer whose upper half is right already, for the ring crosses no 4 GiB line.
 * @param low lower half of the address, as a 32-bit integer
 */
export function writePointerLow(view: DataView, where: number, low: number): void {
  view.setInt32(where, low, true)
}

/** Octets that `count` vectors from `first` on describe, each less than 2 GiB. */
export function vectorOctets(view: DataView, first: number, count: number): number {
  let octets = 0
  for (let i = 0; i < count; i++) {
    octets += view.getInt32(first + i * IOVEC_OCTETS + IOVEC_LENGTH, true)
  }
  return octets
}

/**
 * Vectors from `vector` on for a head and `count` pieces. Answers the octets of the pieces.
 * @param low lower half of the ring's address
 */
export function writeGather(view: DataView, vector: number, low: number, headAt: number, headOctets: number,
  pieceAt: Int32Array, pieceOctets: Int32Array, first: number, count: number): number {
  writePointerLow(view, vector, low + headAt)
  view.setInt32(vector + IOVEC_LENGTH, headOctets, true)
  let octets = 0
  for (let i = first; i < first + count; i++) {
    vector += IOVEC_OCTETS
    writePointerLow(view, vector, low + pieceAt[i]!)
    view.setInt32(vector + IOVEC_LENGTH, pieceOctets[i]!, true)
    octets += pieceOctets[i]!
  }
  return octets
}
