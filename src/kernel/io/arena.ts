// The one memory of the packet worker. A fixed WebAssembly memory, so that its octets never move
// and a WebAssembly checksum can run over them.
import { MADV_DONTNEED, MADV_HUGEPAGE } from '../constants.ts'
import { addressOf, madvise } from '../syscalls.ts'
import { makeRing, makeRoom, type Ring } from './ring.ts'

const PAGE_OCTETS = 65_536
const TRIES_MAX = 8
/** More than what the allocator of the C library ever takes from a heap: it asks the kernel. */
const SPACER_OCTETS_MIN = 64 << 20
/** 16 MiB, and room to align the huge page. */
const ARENA_PAGES = 288
export const HUGE_PAGE_BYTES = 2 << 20

/**
 * A ring whose memory does not cross a 4 GiB line: every pointer into it has the same upper half.
 * @throws RangeError when the kernel gives no such memory
 */
export function makeArena(pages = ARENA_PAGES): Ring {
  // A memory reserves 8 GiB below the one before, and so lies alike against these lines, unless
  // something as long as itself lies between the two. Of the spacer nothing is ever touched.
  const spacers: ArrayBuffer[] = []
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const memory = new WebAssembly.Memory({ initial: pages, maximum: pages })
    const base = addressOf(memory.buffer)
    if ((base % 2 ** 32) + pages * PAGE_OCTETS >= 2 ** 32) {
      spacers.push(new ArrayBuffer(Math.max(SPACER_OCTETS_MIN, pages * PAGE_OCTETS)))
      continue
    }
    return makeRing(memory, base)
  }
  throw new RangeError(
    'cannot allocate packet memory that does not cross a 4 GiB boundary; restart the daemon to get a different address')
}

/**
 * Puts the next HUGE_PAGE_BYTES of rooms into one huge page, if the kernel has any. It is meant for frames, which fill
 * their rooms. Little is touched of the other rooms, so huge pages would only make them resident.
 * @returns a function that frees the page. It holds zeros afterwards.
 */
export function makeHugePage(ring: Ring): () => void {
  const next = ring.base + ring.reserved[0]!
  const address = Math.ceil(next / HUGE_PAGE_BYTES) * HUGE_PAGE_BYTES
  makeRoom(ring, address - next)
  madvise(address, HUGE_PAGE_BYTES, MADV_HUGEPAGE)
  return () => void madvise(address, HUGE_PAGE_BYTES, MADV_DONTNEED)
}
