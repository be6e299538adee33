// hot: the memory that one packet worker needs to translate between IPv6 clients and IPv4 backends
import { makeAddressedRoom, makeRoom, type Ring, VNET_HEADER_OCTETS } from '../../kernel/io/ring.ts'
import { ETHER_HEADER_OCTETS } from '../../wire/ether.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../wire/ipv6.ts'
import { ADDRESSES6_BYTES, makePacket6, type Packet6 } from '../../wire/translate.ts'

export type Translation = {
  readonly packet: Packet6
  /** Room for the two addresses of a reply. */
  readonly addresses: number
  /** Room for a virtio header, followed by the headers of a reply or by a whole ICMP error. */
  readonly output: number
  /** The next IPv4 identification. */
  id: number
  /** For traces: the last translated frame. Its first `headBytes` are at `at`, and the rest is at `bodyAt`. */
  at: number
  bytes: number
  headBytes: number
  bodyAt: number
}

export function makeTranslation(ring: Ring, firstId: number): Translation {
  return {
    packet: makePacket6(),
    addresses: makeRoom(ring, ADDRESSES6_BYTES),
    output: makeAddressedRoom(ring, VNET_HEADER_OCTETS + ETHER_HEADER_OCTETS + IPV6_MTU_MIN_OCTETS),
    id: firstId & 0xffff,
    at: -1,
    bytes: 0,
    headBytes: 0,
    bodyAt: 0,
  }
}

export function noteTranslated(translation: Translation, at: number, bytes: number, headBytes: number, bodyAt: number): void {
  translation.at = at
  translation.bytes = bytes
  translation.headBytes = headBytes
  translation.bodyAt = bodyAt
}
