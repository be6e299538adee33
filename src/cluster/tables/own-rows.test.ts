// The limits of a node's own rows, and when it writes them again.
import test from 'ava'
import { repairClock } from './clock-repair.ts'
import { epochRow, peer, rowOf } from './pair.test-kit.ts'
import { partsOf, pretend, START_MS } from './parts.test-kit.ts'
import { LARGE_TOTAL_OCTETS_MAX, OLD_ROWS_MAX, OWNER_ROWS_MAX, ROWS_MAX } from './replica.ts'
import { encodeMark, EPOCH_MAX } from './rows.ts'
import { ENDPOINTS, SPECS, WALL_START_MS } from './simulation.test-kit.ts'

const spec = (key, text = 'x', ms = 0) => rowOf('a', SPECS, key, text, ms)
const endpoint = (key, text = 'x', ms = 0) => rowOf('a', ENDPOINTS, `a-id/${key}`, text, ms)

function started(writes = [], options = {}) {
  const node = partsOf({ random: () => 0, ...options })
  node.own.start()
  for (const write of writes) node.own.write([write])
  node.own.take()
  return { ...node, written: () => node.own.take().map(({ key }) => key) }
}

test('only new rows count toward the limit of the tables', t => {
  const { own, replica } = started([spec('old', 'x'.repeat(4096))])
  pretend(replica, 'rows', ROWS_MAX - 1)
  t.throws(() => own.write([spec('1'), spec('2')]), { message: /tables are full/ })
  t.notThrows(() => own.write([spec('old'), spec('none', null), spec('1')]))
})

test('a node writes no more rows than an older one accepts', t => {
  let hasOldLimits = true
  const { own, replica } = started([spec('old')], { hasOldLimits: () => hasOldLimits })
  pretend(replica, 'rows', OLD_ROWS_MAX)
  t.throws(() => own.write([spec('new')]), { message: /tables are full: .* upgrade all nodes/ })
  t.notThrows(() => own.write([spec('old')]))
  hasOldLimits = false
  t.notThrows(() => own.write([spec('new')]))
})

test('only live rows in tables with owners count toward the limit of a node', t => {
  const { entryOf, own, replica } = started([endpoint('old'), endpoint('deleted'), endpoint('deleted', null)])
  const [{ entries }, { row }] = [replica.owners.of('a-id'), entryOf(endpoint('old'))]
  while (entries.size < OWNER_ROWS_MAX) entries.add({ row })
  t.throws(() => own.stamp([endpoint('new'), endpoint('deleted')]), { message: /owns too many/ })
  t.notThrows(() => own.stamp([endpoint('new'), endpoint('old'), endpoint('none', null), spec('k')]))
})

test('large rows and proofs are limited, and an older peer prevents only large rows', t => {
  const { membership, own, replica } = started([], { tables: [{ name: SPECS, allowsLarge: true }],
    prove: ({ key }) => new Uint8Array(key === 'long' ? 1025 : 1024) })
  pretend(replica, 'largeOctets', LARGE_TOTAL_OCTETS_MAX - 5000)
  t.throws(() => own.write([spec('k', 'x'.repeat(5001))]), { message: /tables are full/ })
  t.throws(() => own.write([spec('long')]), { message: /proof is too large/ })
  own.write([spec('k', 'x'.repeat(5000))])
  membership.set([{ ...peer('b'), isLegacy: true }])
  t.notThrows(() => own.write([spec('small')]))
})

test('a rewrite may repeat a tombstone or a removal', t => {
  t.is(started().own.stamp([spec('k', null), epochRow('b', 1, false)].map(row => ({ ...row, isRewrite: true }))).length,
    2)
})

test('the first peers get the live own rows, unless there are over 1024', t => {
  for (const [size, keys] of [[1024, ['a-id/', 'a-id/live']], [1025, []]]) {
    const { own, replica, written } = started([endpoint('live'), endpoint('gone'), endpoint('gone', null), spec('k')])
    pretend(replica.owners.of('a-id').entries, 'size', size)
    own.tellAll()
    t.deepEqual(written(), keys)
  }
})

test('a node writes the rows with its ID again in a new boot, and nothing after it has left', t => {
  const { effects, own, take, written } = started([endpoint('live'), endpoint('gone'), endpoint('gone', null),
    spec('a-id/k'), spec('shared')])
  take(rowOf('b', SPECS, 'a-id/other', 'x'))
  own.rewriteAll()
  t.deepEqual([written(), effects], [['a-id/live', 'a-id/', 'a-id/k'], [{ type: 'epoch', epoch: 101 }]])
  for (const method of ['leave', 'leave', 'rewriteAll', 'announceRestart']) own[method](1)
  t.deepEqual([written(), own.canRestamp(), started([], { epoch: EPOCH_MAX }).own.canRestamp()], [['a-id/'], false,
    false])
})

test('the boot epoch is raised 16 times, and never above its maximum', t => {
  for (const [epochs, last] of [[Array.from({ length: 17 }, (_, n) => 200 + 10 * n), 351], [[EPOCH_MAX - 1, EPOCH_MAX],
    EPOCH_MAX]]) {
    const { effects, parts, take } = started()
    for (const epoch of epochs) t.is(take(epochRow('a', epoch, false)), 'overtaken')
    t.deepEqual([parts.epoch, effects.at(-1).notice.what], [last, 'twin'])
  }
})

test('a row in the name of this node is reported and overwritten, unless it deletes nothing', t => {
  const { effects, entryOf, take } = started()
  t.deepEqual([take(endpoint('none', null)), take(endpoint('forged', 'x', 60_000))], ['accepted', 'twin'])
  t.like(entryOf(endpoint('forged')).row, { value: null, stamp: { ms: WALL_START_MS + 60_001 } })
  t.like(effects, [{ notice: { what: 'twin' } }])
})

test('a repair of the clock rewrites own rows in their order, and lets peers replace the others', t => {
  const other = (key, ms, table = SPECS) => rowOf('b', table, key, 'x', ms)
  const rows = [spec('second', 'x', 900_000), spec('first', 'x', 800_000), other('future', 700_000),
    other('valid', 50_000), other('past', 0), other('b-id/e', 60_000, ENDPOINTS),
    { ...spec('agreed', 'x', 800_000), proof: encodeMark({ position: 1, isAgreed: true }) }]
  const { effects, entryOf, own, parts, peerClocks, replica, stale, take, written } = started([], {
    restored: { rows: rows.map(row => ({ row })) },
  })
  peerClocks.heard(START_MS, 'b', WALL_START_MS)
  for (let n = 0; n < 2; n += 1) repairClock(parts, own)
  t.deepEqual([written(), effects.at(-1).notice], [['a-id/', 'first', 'second'], { what: 'clock-repaired',
    aheadMs: 900_000 }])
  t.deepEqual([replica.newestUnownedMs, rows.filter(row => stale.has(entryOf(row)))], [WALL_START_MS + 60_000, [
    rows[2],
  ]])
  t.is(take(other('future', 1)), 'accepted')
})

test('after a repair of the clock, only the valid rows without owners can count as replicated', t => {
  const rows = [[SPECS, 9], [SPECS, 5], [SPECS, 1e6], [ENDPOINTS, 20]].map(([table, ms]) => ({
    row: rowOf('b', table, `b-id/${ms}`, 'x', ms),
  }))
  const { own, parts, peerClocks, replica } = started([], { restored: { rows } })
  peerClocks.heard(START_MS, 'b', WALL_START_MS)
  repairClock(parts, own)
  t.is(replica.newestUnownedMs, WALL_START_MS + 9)
})
