// Which deletions the tables remember longest, with the daemon's own kinds of rows.
import test from 'ava'
import { FLOATING_PREFIX } from '../../../cluster/floating/rows.ts'
import { expireTombstones, TOMBSTONES_MAX } from '../../../cluster/tables/expiry.ts'
import { rowOf } from '../../../cluster/tables/pair.test-kit.ts'
import { partsOf } from '../../../cluster/tables/parts.test-kit.ts'
import { TOMBSTONE_MS } from '../../../cluster/tables/tombstones.ts'
import { KINDS, needsMajority, SHARED_TABLES } from './kinds.ts'

const { configs, endpoints, floating, leases, networks, policies, secrets, services, tasks, volumeRows } = KINDS
const OBJECTS = [
  ...[networks, configs, secrets, policies, services].map(({ table }) => rowOf('b', table, 'old', null)),
  rowOf('b', floating.table, `${FLOATING_PREFIX}192.0.2.1`, null),
]
const TURNOVER = [tasks, endpoints, leases, volumeRows].map(({ table }) => rowOf('b', table, '', null))

for (const [age, ageMs] of [['an hour', 3_600_000], ['a day', TOMBSTONE_MS]] as const) {
  test(`task turnover does not displace the deletion of an object from ${age} ago`, t => {
    const { counters, entryOf, parts, pass, replica } = partsOf({ tables: SHARED_TABLES, order: { needsMajority } })
    for (const row of OBJECTS) replica.put(row, parts.runMs, parts)
    pass(ageMs)
    const rows = Array.from({ length: TOMBSTONES_MAX }, (_, index) => ({
      ...TURNOVER[index % TURNOVER.length],
      key: `node${index % 5}/${index}`,
      stamp: { ...TURNOVER[0].stamp, counter: index },
    }))
    for (const row of rows) replica.put(row, parts.runMs, parts)
    expireTombstones(parts, true)

    t.deepEqual(OBJECTS.map(row => entryOf(row)?.isFaded), OBJECTS.map(() => false), 'nodes that join get them too')
    t.deepEqual(rows.filter(row => entryOf(row) === undefined), rows.slice(0, OBJECTS.length))
    t.is(counters.tombstonesCut, OBJECTS.length)
  })
}
