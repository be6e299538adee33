// Which rows of other nodes are stored, and what the replica then reports to readers and to the disk.
import test from 'ava'
import { epochRow, rowOf } from './pair.test-kit.ts'
import { partsOf, pretend } from './parts.test-kit.ts'
import { LARGE_TOTAL_OCTETS_MAX, OWNER_ROWS_MAX, ROWS_MAX } from './replica.ts'
import { encodeMark } from './rows.ts'
import { ENDPOINTS, SPECS, WALL_START_MS } from './simulation.test-kit.ts'
import { TOMBSTONE_MS } from './tombstones.ts'

const spec = (key, ms = 0, text = 'x') => rowOf('b', SPECS, key, text, ms)
const endpoint = (key, ms = 0, text = 'x') => rowOf('b', ENDPOINTS, `b-id/${key}`, text, ms)
const agreed = row => ({ ...row, proof: encodeMark({ position: 1, isAgreed: true }) })
const LARGE = { tables: [{ name: SPECS, allowsLarge: true }] }

test('a value is limited in size, and large ones also in total', t => {
  t.deepEqual([4096, 4097].map(length => partsOf().take(spec('k', 0, 'x'.repeat(length)))), ['accepted', 'malformed'])
  const { replica, take } = partsOf(LARGE)
  take(spec('k', 0, 'x'.repeat(5000)))
  pretend(replica, 'largeOctets', 2 * LARGE_TOTAL_OCTETS_MAX - 1)
  t.deepEqual([5002, 5001].map(length => take(spec('k', 1, 'x'.repeat(length)))), ['rowsFull', 'accepted'])
})

test('full tables take only new versions of their rows', t => {
  const { replica, take } = partsOf()
  take(spec('k'))
  pretend(replica, 'rows', ROWS_MAX)
  t.deepEqual([take(spec('new')), take(spec('k', 1))], ['rowsFull', 'accepted'])
})

test('at the limit of an owner, a new row displaces the oldest tombstone', t => {
  const { entryOf, replica, take } = partsOf()
  for (const row of [endpoint('live'), endpoint('young', 5, null), endpoint('old', 3, null)]) take(row)
  pretend(replica.owners.of('b-id').entries, 'size', OWNER_ROWS_MAX)
  take(epochRow('b', 100))
  t.deepEqual([take(endpoint('t', 2, null)), take(endpoint('t', 4, null)), entryOf(endpoint('old'))], [
    'expiredTombstone',
    'accepted',
    undefined,
  ])
  t.deepEqual(
    [endpoint('1'), endpoint('2'), endpoint('3'), endpoint('4', 9, null), spec('b-id/k')].map(row => take(row)),
    ['accepted', 'accepted', 'ownerFull', 'expiredTombstone', 'accepted'],
  )
})

test('a row from the future is checked once, and withdrawn by a new boot', t => {
  let checks = 0
  const { held, take } = partsOf({ check: () => (checks += 1, null) })
  t.deepEqual([take(spec('k', 60_001)), take(spec('k', 60_001)), checks], ['quarantined', 'quarantined', 1])
  take(epochRow('b', 101))
  t.is(held.quarantined, 0)
})

test('the clock follows each accepted row that is not from the future', t => {
  const { clock, take } = partsOf()
  for (const [row, ms] of [[spec('a', 5), 5], [agreed(spec('b', 60_001)), 5], [agreed(spec('c', 60_000)), 60_000]])
    t.deepEqual([take(row), clock.last.ms], ['accepted', WALL_START_MS + ms])
})

test('a tombstone takes the age of a copy that is over a second younger', t => {
  const { ageMs, pass, replica, take } = partsOf()
  const row = spec('k', 0, null)
  pass(100)
  t.is(take(row, TOMBSTONE_MS), 'expiredTombstone')
  for (const [sentMs, keptMs, saved] of [[9000, 9000, 1], [8000, 9000, 0], [7900, 7900, 1]]) {
    take(row, sentMs)
    t.deepEqual([ageMs(row), replica.takeDirty().rows.length], [keptMs, saved])
  }
  take(spec('k', 1))
  pass(100)
  t.deepEqual([ageMs(row), ageMs(spec('none')), replica.dead.size], [0, 0, 0])
})

test('a stale row stays if a peer sends it or a newer one, or if it is confirmed', t => {
  const { counters, entryOf, replica, stale, take } = partsOf()
  const rows = [spec('same'), spec('newer'), spec('older', 1), spec('dropped'), endpoint('kept'), endpoint('void')]
  for (const row of rows) {
    take(row)
    stale.add(entryOf(row))
  }
  for (const row of [spec('same'), spec('newer', 1), spec('older')]) take(row)
  replica.drop(entryOf(spec('dropped')))
  stale.confirmWhere(({ key }) => key === 'b-id/kept', 0)
  t.true(stale.has(entryOf(spec('older'))))
  stale.drop(() => true)
  t.deepEqual(rows.map(row => entryOf(row)?.isFaded), [false, false, undefined, undefined, false, undefined])
  t.deepEqual([stale.isEmpty, counters.staleDropped], [true, 2])
})

test('the totals follow rows that are added, replaced and dropped', t => {
  const { entryOf, replica, take } = partsOf(LARGE)
  for (const row of [spec('other', 9), spec('k'), ...[1, 2].map(ms => agreed(spec('k', ms, 'x'.repeat(5000))))])
    take(row)
  t.like(replica, { rows: 2, marked: 1, largeOctets: 5000, newestUnownedMs: WALL_START_MS + 9 })
  replica.drop(entryOf(spec('k')))
  t.like(replica, { rows: 1, marked: 0, largeOctets: 0 })
})

test('readers and the disk get only the net change of each key', t => {
  const rows = [spec('k'), spec('gone'), spec('k', -1), { ...spec('k'), table: 'unknown' }].map(row => ({ row,
    bornRunMs: 0 })
  )
  const { entryOf, replica, take } = partsOf({ restored: { rows } })
  t.deepEqual([replica.takeChanges(), replica.dirty], [[], 0])
  const brief = [epochRow('b', 100), endpoint('e')]
  for (const row of brief) take(row)
  for (const row of [spec('k'), spec('gone'), ...brief]) replica.drop(entryOf(row))
  take(spec('k', 1))
  t.like(replica.takeChanges(), [{ old: spec('k'), new: spec('k', 1), isShown: true }, { key: 'gone', new: null,
    wasShown: true, isShown: false }])
  t.like(replica.takeDirty(), { rows: [{ row: spec('k', 1) }],
    removed: [{ key: 'b-id/' }, { key: 'b-id/e' }, { key: 'gone' }] })
  t.deepEqual([replica.dirty, replica.owners.get('b-id')], [0, undefined])
})

test('a start continues the stored clocks, and adds the time for which the node was down', t => {
  const meta = { hlcMs: 7, hlcCounter: 3, runMs: 500, wallMs: WALL_START_MS - 1000, awayMs: 200, contactMs: 9000 }
  const { clock, parts, watermarks } = partsOf({ restored: { meta } })
  t.like([clock.last, parts.runMs, watermarks.meta], [{ ms: 7, counter: 3 }, 500, { awayMs: 1200, contactMs: 9000 }])
  t.is(partsOf({ restored: { meta, rows: [{ row: spec('k', 1e6) }] } }).clock.last.ms, WALL_START_MS + 1e6)
})

test('a step of the wall clock by over a second is counted', t => {
  const { counters, pass } = partsOf({ wallMs: () => WALL_START_MS })
  for (const ms of [0, 1000, 1001]) pass(ms)
  t.is(counters.clockSteps, 1)
})
