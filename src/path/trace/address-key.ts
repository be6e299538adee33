// hot: filters and awaited replies hold one word per address: an IPv4 address itself, or a hash of an IPv6 address
//
// A collision selects a packet too many. Readers compare the whole address, and discard it.
import { ETHERTYPE_IPV4 } from '../../wire/ether.ts'
import { IPV4_DESTINATION, IPV4_SOURCE } from '../../wire/ipv4.ts'
import { IPV6_DESTINATION, IPV6_SOURCE } from '../../wire/ipv6.ts'
import type { Frame } from '../frame.ts'
import { hash3 } from '../hash.ts'

/** 0 if the frame holds no IP packet. */
export function sourceKey(view: DataView, frame: Frame): number {
  if (frame.ipHeaderOctets === 0) return 0
  return frame.etherType === ETHERTYPE_IPV4 ? view.getInt32(frame.l3At + IPV4_SOURCE)
    : ipv6Key(view, frame.l3At + IPV6_SOURCE)
}

export function destinationKey(view: DataView, frame: Frame): number {
  if (frame.ipHeaderOctets === 0) return 0
  return frame.etherType === ETHERTYPE_IPV4 ? view.getInt32(frame.l3At + IPV4_DESTINATION)
    : ipv6Key(view, frame.l3At + IPV6_DESTINATION)
}

export function ipv6Key(view: DataView, at: number): number {
  return hash3(view.getInt32(at), view.getInt32(at + 4), view.getInt32(at + 8), view.getInt32(at + 12))
}
