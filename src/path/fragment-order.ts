// hot: orders the IP fragments of one TAP read so that they share UDP GSO batches
//
// A batch ends with its first shorter packet, so long and short fragments in turn would leave in pairs. A datagram is
// complete when its last fragment arrives, and last fragments keep their order, so datagrams do too. A read has at
// most 64 frames, which is how many fragments Linux allows between two of one datagram (net.ipv4.ipfrag_max_dist).
import type { Ring } from '../kernel/io/ring.ts'
import { ETHER_HEADER_OCTETS, ETHER_TYPE, ETHERTYPE_IPV4, ETHERTYPE_IPV6 } from '../wire/ether.ts'
import { IPV4_HEADER_OCTETS, ipv4Identification, ipv4IsFragment, ipv4MoreFragments } from '../wire/ipv4.ts'
import { IPV6_FRAGMENT, IPV6_HEADER_OCTETS, ipv6NextHeader } from '../wire/ipv6.ts'

const WHOLE = 0
const MORE = 1
const LAST = 2
/** Where an IPv6 fragment header is, unless other extension headers precede it. */
const FRAGMENT6 = ETHER_HEADER_OCTETS + IPV6_HEADER_OCTETS

const HELD_MAX = 64
const heldAt = makeHeld()
const heldLength = makeHeld()

function makeHeld(): Int32Array {
  return new Int32Array(HELD_MAX)
}

/** In each run of fragments among the first `count` frames, moves the last fragments behind the others. */
export function orderFragments(ring: Pick<Ring, 'at' | 'length' | 'view'>, count: number): void {
  const { at, length, view } = ring
  let held = 0
  for (let i = 0; i < count; i++) {
    const kind = kindOf(view, at[i]!, length[i]!)
    if (held > 0 && (kind === WHOLE || held === HELD_MAX || isHeld(view, held, identificationOf(view, at[i]!)))) {
      release(ring, held, i)
      held = 0
    }
    if (kind === LAST) {
      heldAt[held] = at[i]!
      heldLength[held] = length[i]!
      held += 1
    } else if (held > 0) {
      at[i - held] = at[i]!
      length[i - held] = length[i]!
    }
  }
  release(ring, held, count)
}

function kindOf(view: DataView, frame: number, length: number): number {
  if (length < ETHER_HEADER_OCTETS + IPV4_HEADER_OCTETS) return WHOLE
  const type = view.getUint16(frame + ETHER_TYPE)
  const ip = frame + ETHER_HEADER_OCTETS
  if (type === ETHERTYPE_IPV4) return !ipv4IsFragment(view, ip) ? WHOLE : ipv4MoreFragments(view, ip) ? MORE : LAST
  if (type !== ETHERTYPE_IPV6 || length < FRAGMENT6 + 8 || ipv6NextHeader(view, ip) !== IPV6_FRAGMENT) return WHOLE
  const offsetAndMore = view.getUint16(frame + FRAGMENT6 + 2)
  return (offsetAndMore & 1) !== 0 ? MORE : offsetAndMore >> 3 !== 0 ? LAST : WHOLE
}

/** For IPv6, its lower 16 bits: a false match only keeps two frames in their order. */
function identificationOf(view: DataView, frame: number): number {
  return view.getUint16(frame + ETHER_TYPE) === ETHERTYPE_IPV4 ? ipv4Identification(view, frame + ETHER_HEADER_OCTETS)
    : view.getUint16(frame + FRAGMENT6 + 6)
}

/** Two datagrams with the same identification must not overlap: the receiver would mix their fragments. */
function isHeld(view: DataView, held: number, identification: number): boolean {
  for (let n = 0; n < held; n++) {
    if (identificationOf(view, heldAt[n]!) === identification) return true
  }
  return false
}

/** Puts the held frames into the gap before index `end`. */
function release(ring: Pick<Ring, 'at' | 'length'>, held: number, end: number): void {
  for (let n = 0; n < held; n++) {
    ring.at[end - held + n] = heldAt[n]!
    ring.length[end - held + n] = heldLength[n]!
  }
}
