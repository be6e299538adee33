// The range that is given to madvise(2), which refuses an address that is not a multiple of the page size.
import test from 'ava'
import { alignedRange } from './huge-pages.ts'

const MIB = 1 << 20
/** Above 32 bits, and aligned for huge pages. */
const BASE = 0x7f12_0000_0000

for (const pageBytes of [4096, 16_384, 65_536]) {
  test(`the range is aligned for pages of ${pageBytes} bytes, and keeps every whole huge page`, t => {
    for (const offset of [16, 4096, 20_480, 2 * MIB - 16, 2 * MIB]) {
      const { start, end } = alignedRange(BASE + offset, 6 * MIB)
      t.deepEqual([start % pageBytes, end % pageBytes], [0, 0])
      t.true(start >= BASE + offset && start <= BASE + 2 * MIB)
      t.true(end <= BASE + offset + 6 * MIB && end >= BASE + 6 * MIB)
    }
  })
}
