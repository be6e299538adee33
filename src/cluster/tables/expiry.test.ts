// Which tombstones are dropped when there are too many. watermarks.test.ts has the rules below the limits.
import test from 'ava'
import { expireTombstones, TOMBSTONES_MAX } from './expiry.ts'
import { rowOf } from './pair.test-kit.ts'
import { partsOf } from './parts.test-kit.ts'
import { ENDPOINTS, SPECS } from './simulation.test-kit.ts'
import { TOMBSTONE_MS } from './tombstones.ts'

const ROWS = [[SPECS, 'service'], [SPECS, 'lease'], [ENDPOINTS, 'b-id/1']].map(place => rowOf('b', ...place, null))

for (const [others, expected] of [
  [0, ['listed', 'listed', 'kept']],
  [TOMBSTONES_MAX / 4, ['listed', 'kept', 'kept']],
  [TOMBSTONES_MAX / 2, ['listed', 'kept', 'kept']],
  [TOMBSTONES_MAX - 2, ['listed', 'kept', 'cut']],
  [TOMBSTONES_MAX - 1, ['listed', 'cut', 'cut']],
  [TOMBSTONES_MAX, ['cut', 'cut', 'cut']],
]) {
  test(`beside ${others} others, the tombstones of a service, a lease and an endpoint are ${expected.join(', ')}`, t => {
    const { counters, entryOf, parts, pass, replica, take } = partsOf({
      order: { needsMajority: row => row.key !== 'lease' },
    })
    for (const row of ROWS) take(row)
    Object.defineProperty(replica.dead, 'size', { get: () => others + replica.rows })
    pass(TOMBSTONE_MS)
    expireTombstones(parts, true)
    t.deepEqual(ROWS.map(entryOf).map(entry => entry === undefined ? 'cut' : entry.isFaded ? 'kept' : 'listed'),
      expected)
    t.is(counters.tombstonesCut, ROWS.length - replica.rows)
  })
}

test('tombstones of objects leave the digests at half of the limit, and those are cut first', t => {
  const { parts, pass, replica } = partsOf()
  const add = (from: number, count: number) =>
    Array.from({ length: count },
      (_, index) => replica.put(rowOf('b', SPECS, `service-${from + index}`, null, from), parts.runMs, parts))
  const old = add(0, TOMBSTONES_MAX / 2 + 2)
  pass(TOMBSTONE_MS)
  expireTombstones(parts, true)
  const faded = old.filter(entry => entry.isFaded)
  t.is(faded.length, 2)

  const recent = add(old.length, TOMBSTONES_MAX / 2 + 1)
  expireTombstones(parts, true)
  t.is(replica.dead.size, TOMBSTONES_MAX)
  t.false(faded.some(entry => replica.dead.has(entry)))
  t.true(recent.every(entry => replica.dead.has(entry)))
})
