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
  [TOMBSTONES_MAX / 2, ['kept', 'kept', 'kept']],
  [TOMBSTONES_MAX - 2, ['kept', 'kept', 'cut']],
  [TOMBSTONES_MAX - 1, ['kept', 'cut', 'cut']],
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
