// The small data structures of the tables, at their boundaries.
import test from 'ava'
import { decodeOwnerEpoch, listedOf } from './epochs.ts'
import { hashText } from './hash.ts'
import { Held } from './held.ts'
import { epochRow, rowOf } from './pair.test-kit.ts'
import { PeerClocks } from './peer-clocks.ts'
import { ReplicatedMark } from './replicated-mark.ts'
import { WALL_START_MS } from './simulation.test-kit.ts'
import { TOMBSTONE_MS, Tombstones } from './tombstones.ts'

const row = (key, ms = 0, name = 'b', epoch = 100) => rowOf(name, 't', key, 'x', ms, epoch)

test('the replicated mark is the latest stamp that a majority has confirmed', t => {
  const mark = new ReplicatedMark(10)
  for (const [node, ms, hasMoved, markMs] of [['b', 30, false, 10], ['b', 40, false, 10], ['b', 10, false, 10], ['c',
    20, true, 20], ['d', 50, true, 40]])
    t.deepEqual([mark.confirm(node, ms, 5), mark.ms], [hasMoved, markMs])
  for (const ms of [50, 45]) mark.raise(ms)
  t.deepEqual([mark.confirm('b', 60, 5), mark.ms], [false, 50])
  t.deepEqual([mark.confirm('c', 70, 3), mark.ms], [true, 70])
})

test('the latest version of a row from the future is held until it is due, for at most a minute', t => {
  const held = new Held()
  for (const one of [row('k', 1), row('k', 3), row('k', 2), row('far', 4)]) t.true(held.quarantine({ row: one }, 1000))
  t.deepEqual([row('k', 3), row('k', 2), row('none')].map(one => held.isQuarantined(one)), [true, false, false])
  const place = hashText('k') >>> 0
  t.deepEqual([[...held.inside('t', place, place)], [...held.inside('u', place, place)]], [[listedOf(row('k', 3))], []])
  t.like(held.release(WALL_START_MS + 3, 60_999), [{ row: row('k', 3) }])
  t.is(held.quarantined, 1)
  held.quarantine({ row: row('far', 4) }, 2000)
  t.deepEqual([held.release(0, 61_000), held.quarantined], [[], 0])
})

test('a new boot withdraws the held rows of earlier boots of that node', t => {
  const held = new Held()
  const rows = [row('old'), row('new', 0, 'b', 101), row('other', 0, 'c')]
  for (const one of rows) held.quarantine({ row: one }, 0)
  held.forget(rows[1].stamp)
  t.deepEqual(rows.map(one => held.isQuarantined(one)), [false, true, true])
})

test('a refusal is remembered for five seconds, for one version of a small row', t => {
  const held = new Held()
  const large = { ...row('large'), value: new Uint8Array(4097) }
  for (const one of [row('k'), large]) held.refuse(one, 1000)
  t.deepEqual(
    [[row('k'), 5999], [row('k'), 6000], [row('k', 1), 1000], [large, 1000]].map(query => held.isRefused(...query)),
    [true, false, false, false],
  )
})

test('at most 4096 rows are held, and as many refusals', t => {
  const [held, sample] = [new Held(), row('')]
  const rows = Array.from({ length: 4097 }, (_, n) => ({ ...sample, key: `k${n}` }))
  t.is(rows.findIndex(one => !held.quarantine({ row: one }, 0)), 4096)
  t.true(held.quarantine({ row: row('k0', 1) }, 0))
  for (const one of [...rows, rows[9]]) held.refuse(one, 0)
  t.is(rows.findIndex(one => held.isRefused(one, 0)), 1)
})

test('a tombstone is due once, in the second after it expires', t => {
  const dead = new Tombstones(5000, () => 'owned')
  const [late, first, old, deleted] = [7500, 6500, 0, 5500].map(ms => ({ row: rowOf('b', 't', 'k', null),
    bornRunMs: ms - TOMBSTONE_MS })
  )
  const renewed = { ...first }
  for (const entry of [late, first, old, deleted, renewed]) dead.add(entry)
  dead.delete(deleted)
  dead.add(Object.assign(renewed, { bornRunMs: 0 }))
  t.deepEqual([dead.all().length, dead.size], [4, 4])
  t.deepEqual([[...dead.takeDue(5000)], dead.nextRunMs(9000), dead.nextRunMs(6500)], [[old], 7000, 6500])
  t.deepEqual([[...dead.takeDue(6999)], [...dead.takeDue(7000)]], [[], [first]])
  dead.delete(old)
  t.deepEqual([...dead.expired], [first])
})

test('a clock follows the median of at least three if it is over 30 seconds off', t => {
  for (const [offsets, agreedMs, isConfirmed] of [
    [[], 0, false], [[30_000], 0, true], [[30_001], 0, false], [[30_000, 40_000], 0, true],
    [[40_000, 30_001], 30_001, true],
    [[0, 90_000, 90_000], 0, false], [[-90_000, -50_000], -50_000, false],
  ]) {
    const clocks = new PeerClocks()
    for (const [n, ms] of offsets.entries()) clocks.heard(100_000, `p${n}`, WALL_START_MS + ms)
    const now = [160_000, WALL_START_MS + 60_000]
    t.deepEqual([clocks.agreedMs(...now) - now[1], clocks.isConfirmed(...now), clocks.aheadMs(...now, 'p0')], [agreedMs,
      isConfirmed, offsets[0] ?? null])
    now[0] += 1
    t.deepEqual([clocks.agreedMs(...now), clocks.isConfirmed(...now), clocks.aheadMs(...now, 'p0')], [now[1], false,
      null])
  }
})

test('a median near the own clock is kept for a second', t => {
  const clocks = new PeerClocks()
  const agreed = (nowMs, aheadMs) => {
    for (const name of 'bc') clocks.heard(nowMs, name, WALL_START_MS + nowMs + aheadMs)
    return clocks.agreedMs(nowMs, WALL_START_MS + nowMs) - WALL_START_MS - nowMs
  }
  t.deepEqual([agreed(5000, 30_000), agreed(5999, 90_000), agreed(6000, 90_000)], [0, 0, 90_000])
})

test('a row of the table epochs is listed by its boot, and must be well-formed', t => {
  t.like([true, false].map(isActive => listedOf(epochRow('b', 0xfedc_ba98, isActive))), [{ ms: 0xfedc_ba98,
    counter: 0 }, { counter: 1 }])
  t.like(listedOf({ ...epochRow('b', 1), table: 't' }), { ms: WALL_START_MS })
  for (const value of [null, new Uint8Array(4), Uint8Array.of(2, 0, 0, 0, 0)]) t.is(decodeOwnerEpoch({ value }), null)
})
