// hot: orders the IPv4 fragments of one TAP read so that they share UDP GSO batches
//
// A batch ends with its first shorter packet, so long and short fragments in turn would leave in pairs. A datagram is
// complete when its last fragment arrives, and last fragments keep their order, so datagrams do too. A read has at
// most 64 frames, which is how many fragments Linux allows between two of one datagram (net.ipv4.ipfrag_max_dist).
import type { Ring } from '../kernel/io/ring.ts'
import { ETHER_HEADER_OCTETS, ETHER_TYPE, ETHERTYPE_IPV4 } from '../wire/ether.ts'
import { IPV4_HEADER_OCTETS, ipv4Identification, ipv4IsFragment, ipv4MoreFragments } from '../wire/ipv4.ts'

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
    const ip = at[i]! + ETHER_HEADER_OCTETS
    const isFragment = length[i]! >= ETHER_HEADER_OCTETS + IPV4_HEADER_OCTETS
      && view.getUint16(at[i]! + ETHER_TYPE) === ETHERTYPE_IPV4 && ipv4IsFragment(view, ip)
    if (held > 0 && (!isFragment || held === HELD_MAX || isHeld(view, held, ipv4Identification(view, ip)))) {
      release(ring, held, i)
      held = 0
    }
    if (isFragment && !ipv4MoreFragments(view, ip)) {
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

/** Two datagrams with the same identification must not overlap: the receiver would mix their fragments. */
function isHeld(view: DataView, held: number, identification: number): boolean {
  for (let n = 0; n < held; n++) {
    if (ipv4Identification(view, heldAt[n]! + ETHER_HEADER_OCTETS) === identification) return true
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
