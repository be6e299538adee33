// When the tables persist and send what they have.
import test from 'ava'
import { acquainted, Bench, epochRow, peer, rowOf } from './pair.test-kit.ts'
import { ENDPOINTS, SPECS, WALL_START_MS } from './simulation.test-kit.ts'

const spec = (key, ms = 0) => rowOf('b', SPECS, key, 'x', ms)

test('own rows need a sync at once, and those of others are saved after 50 ms', t => {
  const a = new Bench('a')
  t.like(a.write(SPECS, 'own', 'x')[0], { type: 'persist', hasOwnRows: true })
  a.get(peer('b'), [spec('k')])
  a.nowMs = 49
  t.deepEqual(a.step({ type: 'tick' }), [])
  a.nowMs = 50
  t.like(a.step({ type: 'tick' }), [{ hasOwnRows: false,
    change: { rows: [{ row: spec('k') }], meta: { hasMarks: undefined, present: undefined } } }])
})

test('without changes, the running time is saved ten minutes after the last save', t => {
  const a = new Bench('a')
  a.pass(1000)
  a.get(peer('b'), [spec('k')])
  a.step({ type: 'flush' })
  for (const ms of [599_999, 1]) a.leap(ms)
  t.deepEqual(a.persisted.map(({ meta }) => meta.runMs), [0, 1000, 601_000])
})

test('a node that keeps its rows saves which peers are present', t => {
  for (const keepsRows of [true, false]) {
    const a = new Bench('a', { keepsRows })
    a.peers(peer('b'), peer('c'))
    a.persisted = []
    for (const peers of [[peer('b')], [peer('b')], []]) {
      a.peers(...peers)
      a.pass(50)
    }
    t.deepEqual(a.persisted.map(({ meta }) => meta.present), keepsRows ? [['b-id'], []] : [])
  }
})

test('the first peer gets the own rows and a digest, and later ones only a digest', t => {
  const a = new Bench('a')
  a.write(ENDPOINTS, 'a-id/e', 'x')
  for (const [peers, ownNews] of [[[peer('b')], 2], [[peer('b'), peer('c')], 0]]) {
    a.sent = []
    a.peers(...peers)
    t.like([a.tables.sizes(), a.said()], [{ ownNews }, [{ kind: 'roots' }]])
    a.pass(1000)
  }
})

test('agreed rows count as replicated, and only their proposer sends them, once', t => {
  const a = acquainted()
  for (const [row, isNews, messages] of [[spec('j', 1), false, 0], [spec('k', 60_001), true, 2], [spec('k', 60_001),
    true, 0], [spec('future', 1e6), true, 0]]) {
    a.sent = []
    a.step({ type: 'agreed', rows: [{ row, ageMs: 0 }], isNews })
    t.is(a.sent.length, messages)
  }
  t.like(a.step({ type: 'flush' }), [{ change: { meta: { replicatedMs: WALL_START_MS + 60_001 } } }])
  t.is(a.tables.latestStampMs(0), WALL_START_MS + 60_001)
})

test('queries use the current time, which needs another node to be confirmed', t => {
  const a = new Bench('a')
  t.is(a.tables.latestStampMs(a.nowMs = 5), WALL_START_MS + 5)
  t.is(a.tables.stamp(a.nowMs = 6, [spec('k')])[0].stamp.ms, WALL_START_MS + 6)
  t.false(a.tables.isEarly(a.nowMs = 7, spec('k', 60_007)))
  t.deepEqual([a.tables.confirmedMs, acquainted().tables.confirmedMs], [null, WALL_START_MS])
})

test('hidden rows are listed only on request, and an unknown table is empty', t => {
  const a = new Bench('a')
  const row = rowOf('b', ENDPOINTS, 'b-id/e', 'x')
  a.get(peer('b'), [row])
  t.deepEqual([[...a.tables.rows(ENDPOINTS)], [...a.tables.allRows(ENDPOINTS)], a.tables.latest(ENDPOINTS, row.key)], [
    [],
    [{ row, isShown: false }],
    row,
  ])
  t.deepEqual([a.tables.digest('none'), a.tables.digest(SPECS), a.tables.isOverdue('b-id')], ['', '0'.repeat(16),
    false])
})

test('a start drops the own rows of the previous boot, and the void rows of absent nodes', t => {
  const rows = [...Array.from('ab', name => rowOf(name, ENDPOINTS, `${name}-id/e`, 'x', 0, 99)), epochRow('b', 100)]
  const a = new Bench('a', { restored: { rows: rows.map(row => ({ row, bornRunMs: 0 })) } })
  t.deepEqual([...a.tables.allRows(ENDPOINTS)], [])
})

test('asking for digests does not trust stale rows, and void rows hasten the next digest', t => {
  const a = acquainted({ random: () => 100, voidFromMs: () => WALL_START_MS + 1 })
  a.get(peer('b'), [spec('k', 1)])
  a.pass(2100)
  a.tables.noteRemoval()
  for (let n = 0; n < 2; n += 1) a.step({ type: 'ask', peers: ['b'] })
  t.deepEqual([a.tables.hasStaleRows, a.tables.nextMs()], [true, 2300])
})
