// Each rule by which a node forgets a deletion, or concludes one from a row that another node lacks.
import test from 'ava'
import { Bodies, encodeRow } from './bodies.ts'
import { decodeMessage, HAS_WATERMARKS, INCOMPLETE, STEADY } from './codec.ts'
import { encodeRoots } from './item-codec.ts'
import { Bench, epochRow, peer, rowOf } from './pair.test-kit.ts'
import { SPECS, WALL_START_MS } from './simulation.test-kit.ts'
import { WATERMARK_LAG_MS, watermarkRoot } from './watermarks.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const day = n => WALL_START_MS + n * DAY_MS
const CURRENT = { commonMs: day(0), forgottenMs: day(-1) }
const OLD = { commonMs: day(-9), forgottenMs: day(-10) }
const oldRow = (key, writer = 'd') => rowOf(writer, SPECS, key, 'x', -20 * DAY_MS, 99)

/** Node a with the members b and c. It has been off since `commonMs`. */
function started({ commonMs, forgottenMs }, options = {}, rows = [oldRow('k')]) {
  const meta = { runMs: 9 * DAY_MS, wallMs: commonMs, awayMs: 0, contactMs: commonMs, forgottenMs }
  const stored = [...rows, epochRow('b', 100), epochRow('c', 100)].map(row => ({ row, bornRunMs: meta.runMs }))
  const a = new Bench('a', { restored: { meta, rows: stored }, ...options })
  a.peers(peer('b'), peer('c'))
  return a
}

const receive = (a, name, body, flags) =>
  a.step({ type: 'message', from: name, octets: a.wrap(peer(name), body, flags) })

/** A peer sends the digests that this node has. @param times null for release 0.3.0 */
function report(a, name, times, { differs = null, flags = 0 } = {}) {
  const roots = a.tables.tableNames().map(table => {
    const [high, low] = a.tables.digest(table).match(/.{8}/g).map(half => Number.parseInt(half, 16))
    return { table, high, low: table === differs ? 1 : low, count: 0 }
  })
  receive(a, name, encodeRoots(times ? [...roots, watermarkRoot(times)] : roots), flags | (times ? HAS_WATERMARKS : 0))
}

function offer(a, name, row, flags = HAS_WATERMARKS) {
  const bodies = new Bodies(false, true)
  bodies.add(row.table, encodeRow(row, 0))
  receive(a, name, bodies.done()[0].octets, flags)
  return a.tables.latest(row.table, row.key) !== null
}

function timesOf(a) {
  a.step({ type: 'flush' })
  const { contactMs, forgottenMs } = a.persisted.at(-1).meta
  return { commonMs: contactMs, forgottenMs }
}

function outdated(options, rows) {
  const a = started(OLD, options, rows)
  report(a, 'b', CURRENT, { differs: SPECS })
  return a
}

test('a node that was only off waits for one digest, and doubts nothing', t => {
  for (const times of [OLD, { commonMs: day(0), forgottenMs: OLD.commonMs }, null]) {
    const a = started(OLD)
    t.true(a.tables.wasAway)
    report(a, 'b', times, { differs: SPECS, flags: STEADY })
    t.deepEqual([a.tables.wasAway, a.tables.hasStaleRows, a.reportsComplete()], [false, false, true])
  }
})

test('an outdated copy shows its rows and reports that it is incomplete, also after days and after a restart', t => {
  const a = outdated()
  t.like(a.notices, [{ what: 'stale', rows: 1 }])
  t.is(a.persisted.at(-1).meta.forgottenMs, CURRENT.forgottenMs)
  a.leap(3 * DAY_MS)
  for (const node of [a, started(timesOf(a))])
    t.deepEqual([node.text(SPECS, 'k'), node.tables.hasStaleRows, node.reportsComplete()], ['x', true, false])
})

for (const [title, times, options, isDropped] of [
  ['a current copy', CURRENT, {}, true],
  ['a table that differs', CURRENT, { differs: SPECS }, false],
  ['an incomplete copy', CURRENT, { flags: INCOMPLETE }, false],
  ['another old copy', OLD, {}, false],
  ['release 0.3.0 after an absence', null, {}, false],
]) {
  test(`${title} proves ${isDropped ? 'a' : 'no'} deletion`, t => {
    const a = outdated()
    report(a, 'c', times, options)
    t.deepEqual([a.text(SPECS, 'k') === null, a.tables.isOutdated], [isDropped, !isDropped])
    if (isDropped) t.deepEqual(timesOf(a), CURRENT)
  })
}

test('an outdated copy keeps newer rows, and those that it has just written with a slow clock', t => {
  const a = new Bench('a', { wallMs: () => day(-9) })
  a.write(SPECS, 'k', 'x')
  a.peers(peer('b'))
  for (const node of [a, outdated({}, [rowOf('d', SPECS, 'k', 'x', 1 - DAY_MS)])]) {
    for (const _ of [1, 2]) report(node, 'b', CURRENT)
    t.is(node.text(SPECS, 'k'), 'x')
  }
})

test('an outdated copy keeps its rows once every member has reported that it has no proof', t => {
  const a = outdated()
  report(a, 'b', OLD)
  t.true(a.tables.hasStaleRows)
  report(a, 'c', OLD, { flags: INCOMPLETE })
  t.deepEqual([a.text(SPECS, 'k'), a.tables.hasStaleRows, a.reportsComplete()], ['x', false, true])
})

test('an outdated node makes no other node outdated', t => {
  const a = started(OLD)
  for (const _ of [1, 2]) report(a, 'b', { ...OLD, forgottenMs: day(-1) })
  t.deepEqual(timesOf(a), OLD)
})

test('no copy proves a row of a forced new cluster deleted', t => {
  const a = outdated()
  a.step({ type: 'trust' })
  for (const _ of [1, 2]) report(a, 'b', CURRENT)
  t.is(a.text(SPECS, 'k'), 'x')
})

test('a copy that drops void rows without a source proves nothing afterwards', t => {
  for (const [fromMs, times] of [[null, CURRENT], [0, { commonMs: 0, forgottenMs: 0 }]]) {
    const a = started(CURRENT, { voidFromMs: node => node === 'd-id' ? fromMs : null })
    a.tables.noteRemoval()
    a.step({ type: 'tick' })
    a.step({ type: 'settle' })
    t.deepEqual(timesOf(a), times)
  }
})

test('an old row is accepted only from a node that has had the forgotten deletions', t => {
  const a = started(CURRENT)
  t.false(offer(a, 'b', oldRow('1')), 'before its digest')
  report(a, 'b', OLD)
  t.false(offer(a, 'b', oldRow('1', 'b')))
  t.is(a.tables.counters.staleRefused, 2)
  t.true(offer(a, 'b', rowOf('d', SPECS, 'recent', 'x')))
  t.true(offer(a, 'b', rowOf('b', SPECS, 'of this boot', 'x', -20 * DAY_MS)))
  t.true(offer(a, 'c', oldRow('of release 0.3.0'), 0))
  report(a, 'b', CURRENT)
  t.true(offer(a, 'b', oldRow('1')))
})

test('a digest does not vouch for the next boot of its sender', t => {
  const a = started(CURRENT)
  report(a, 'b', CURRENT)
  const next = peer('b', 'alive', 101)
  const wrap = a.wrap.bind(a)
  a.wrap = (_, ...rest) => wrap(next, ...rest)
  t.false(offer(a, 'b', oldRow('1')))
  a.peers(next)
  t.false(offer(a, 'b', oldRow('1')))
})

test('only a current copy confirms a stale row', t => {
  const a = outdated()
  report(a, 'c', OLD)
  for (const [name, isStale] of [['c', true], ['b', false]]) {
    offer(a, name, oldRow('k'))
    t.is(a.tables.hasStaleRows, isStale)
  }
})

const LATER = { ...CURRENT, commonMs: day(2) }
for (const [title, act, expected] of [
  ['has the same rows', a => report(a, 'c', LATER), day(2) - WATERMARK_LAG_MS],
  ['runs release 0.3.0', a => report(a, 'c', null), day(2) - WATERMARK_LAG_MS],
  ['does not know that all have them', a => report(a, 'c', CURRENT), day(0) - WATERMARK_LAG_MS],
  ['is silent', () => {}, day(-1)],
  ['has other rows', a => report(a, 'c', LATER, { differs: SPECS }), day(-1)],
  ['knows other members', a => report(a, 'c', LATER, { differs: 'epochs' }), day(-1)],
  ['is incomplete', a => report(a, 'c', LATER, { flags: INCOMPLETE }), day(-1)],
  ['is down', a => [report(a, 'c', LATER), a.peers(peer('b'), peer('c', 'failed'))], day(-1)],
]) {
  const isKept = expected < day(0)
  test(`a deletion is ${isKept ? 'remembered' : 'forgotten'} if the last member ${title}`, t => {
    const a = started(CURRENT)
    a.write(SPECS, 'k', null)
    const digest = a.tables.digest(SPECS)
    a.leap(2 * DAY_MS)
    report(a, 'b', LATER)
    act(a)
    a.leap(DAY_MS)
    t.deepEqual([timesOf(a).forgottenMs, a.tables.sizes().tombstones, a.tables.digest(SPECS) === digest],
      [expected, Number(isKept), isKept])
  })
}

test('neither a fast clock nor an incomplete copy moves the watermarks', t => {
  for (const [isComplete, commonMs] of [[true, day(1)], [false, day(0)]]) {
    const a = started(CURRENT, { isComplete: () => isComplete })
    a.aheadMs = 20_000
    a.leap(DAY_MS)
    for (const name of 'bc') report(a, name, CURRENT)
    a.leap(HOUR_MS)
    t.is(timesOf(a).commonMs, commonMs)
  }
})

/** The members have the same rows and times as this node, every hour. */
function agreeFor(a, hours) {
  for (let hour = 0; hour < hours; hour += 1) {
    for (const name of 'bc') report(a, name, timesOf(a))
    a.leap(HOUR_MS)
  }
}

test('after clocks that were ahead, a later backup is outdated before a deletion is forgotten', t => {
  const a = started({ commonMs: day(365), forgottenMs: day(365) - WATERMARK_LAG_MS })
  agreeFor(a, 2)
  const backup = timesOf(a)
  a.write(SPECS, 'k', null)
  agreeFor(a, 23)
  t.is(a.tables.sizes().tombstones, 1)
  const restored = started(backup)
  report(restored, 'b', timesOf(a), { differs: SPECS })
  t.true(restored.tables.isOutdated)
})

test('times that are ahead wait for a silent member, never go back, and are overtaken by the clocks', t => {
  const ahead = { commonMs: day(1), forgottenMs: day(1) - WATERMARK_LAG_MS }
  const a = started(ahead)
  for (const _ of [1, 2, 3]) {
    report(a, 'b', ahead)
    a.leap(HOUR_MS)
  }
  t.deepEqual(timesOf(a), ahead)
  agreeFor(a, 5 * 24 - 2)
  t.is(timesOf(a).commonMs, day(5))
})

test('the only node forgets deletions, but gains no proof against other copies', t => {
  const a = new Bench('a')
  for (const text of ['x', null]) a.write(SPECS, 'k', text)
  a.leap(2 * DAY_MS)
  t.deepEqual([a.tables.sizes().tombstones, timesOf(a)], [0, { commonMs: 0, forgottenMs: 0 }])
})

test('release 0.3.0 is made to drop rows only by a complete node that has recently had the same', t => {
  let isComplete = true
  const a = started(CURRENT, { isComplete: () => isComplete })
  const isSteady = () => {
    a.step({ type: 'ask', peers: ['b'] })
    return (decodeMessage(a.sent.at(-1).octets).header.flags & STEADY) !== 0
  }
  report(a, 'b', null, { differs: SPECS })
  t.false(isSteady())
  report(a, 'b', null)
  t.true(isSteady())
  isComplete = false
  t.false(isSteady())
  isComplete = true
  a.leap(WATERMARK_LAG_MS)
  report(a, 'b', null)
  t.false(isSteady(), 'c is silent, so b may count itself as away')
})

test('a known backup takes the proof from a steady and complete node of release 0.3.0', t => {
  for (const [flags, text] of [[STEADY, null], [STEADY | INCOMPLETE, 'x'], [0, 'x']]) {
    const a = started(OLD, { isComplete: () => false })
    for (const _ of [1, 2]) report(a, 'b', null, { flags })
    t.deepEqual([a.text(SPECS, 'k'), a.tables.isOutdated], [text, false])
    t.true(timesOf(a).forgottenMs <= OLD.forgottenMs)
  }
})
