// The one memory of the packet worker. A fixed WebAssembly memory, so that its octets never move
// and a WebAssembly checksum can run over them.
import { addressOf } from '../syscalls.ts'
import { preferHugePages } from './huge-pages.ts'
import { makeRing, type Ring } from './ring.ts'

const PAGE_OCTETS = 65_536
const TRIES_MAX = 8
/** More than what the allocator of the C library ever takes from a heap: it asks the kernel. */
const SPACER_OCTETS_MIN = 64 << 20
const ARENA_PAGES = 256 // 16 MiB
/** Receive slots, TAP area and message headers, which are used all over. Of rooms behind them little is touched. */
const DENSE_OCTETS = 6 << 20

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
    preferHugePages(memory.buffer, Math.min(DENSE_OCTETS, memory.buffer.byteLength))
    return makeRing(memory, base)
  }
  throw new RangeError(
    'cannot allocate packet memory that does not cross a 4 GiB boundary; restart the daemon to get a different address')
}
