// The memory of the packet path lies right, wherever the kernel puts it.
import test from 'ava'
import { HUGE_PAGE_BYTES, makeArena, makeHugePage } from './arena.ts'
import { makeRoom } from './ring.ts'

const PAGE_OCTETS = 65_536
const LINE_OCTETS = 2 ** 32
/** Of 2 GiB, of which none is touched: half of all places are wrong for it. */
const PAGES = LINE_OCTETS / 2 / PAGE_OCTETS

test('an arena crosses no line of 4 GiB', t => {
  for (let n = 0; n < 3; n++) {
    const { base, octets } = makeArena(PAGES)
    t.is(octets.byteLength, PAGES * PAGE_OCTETS)
    t.true(base % LINE_OCTETS + PAGES * PAGE_OCTETS < LINE_OCTETS, `number ${n} is at ${base}`)
  }
})

test('freeing the huge page clears it, and no room beside it', t => {
  const ring = makeArena()
  const before = makeRoom(ring, 64)
  const free = makeHugePage(ring)
  const page = makeRoom(ring, HUGE_PAGE_BYTES)
  const after = makeRoom(ring, 64)
  t.is((ring.base + page) % HUGE_PAGE_BYTES, 0)
  ring.octets.fill(1, before, after + 64)
  free()
  t.deepEqual([page - 1, page, after - 1, after].map(at => ring.octets[at]), [1, 0, 0, 1])
})
