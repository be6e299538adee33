// The order of the managers' rows: positions decide before stamps, and some rows are void.
import test from 'ava'
import { EPOCH_POSITIONS, LogOrder } from './log-order.ts'
import { acquainted, peer, rowOf } from './pair.test-kit.ts'
import { signedOctets } from './row-codec.ts'
import { compareRows, COUNTER_MAX, encodeMark, markOf, type Row } from './rows.ts'
import { ENDPOINTS, SPECS, WALL_START_MS } from './simulation.test-kit.ts'

const ORDER = { table: SPECS, key: 'voters', isManagers: ({ table }) => table === SPECS,
  needsMajority: ({ key, table }) => table === SPECS && key !== 'lease' }
const EPOCH = 2 * EPOCH_POSITIONS + 100
const spec = (key: string, ms = 0) => rowOf('b', SPECS, key, `at ${ms}`, ms)
const marked = (row: Row, position: number, isAgreed = true) => ({ ...row, proof: encodeMark({ position, isAgreed }) })
const votersRow = order => rowOf('b', SPECS, 'voters', JSON.stringify(order))
const startAt = (position: number, after: number) =>
  marked(votersRow({ position, starts: [{ position, after, ms: WALL_START_MS }] }), position)

function orderWith(...rows: Row[]) {
  const order = new LogOrder(ORDER)
  for (const row of rows) order.note(row)
  return order
}

test('the higher position wins over a later stamp, in either order of arrival', t => {
  const rows = [marked(spec('k', 9), 255), marked(spec('k', 1), 256)]
  for (const arrival of [rows, rows.toReversed()]) {
    const a = acquainted({ order: ORDER })
    a.get(peer('b'), arrival)
    t.is(a.text(SPECS, 'k'), 'at 1')
  }
})

test('stamps decide if the positions are equal, or one is missing', t => {
  for (const later of [marked(spec('k', 9), 5), spec('k', 9)]) {
    t.true(compareRows(later, marked(spec('k', 1), 5)) > 0)
    t.true(compareRows(marked(spec('k', 1), 5), later) < 0)
  }
})

test('a signature covers every field and the position, in a fixed format', t => {
  const row = { table: 't', key: 'k', value: Uint8Array.of(9), proof: Uint8Array.of(7),
    stamp: { ms: 1, counter: 2, node: 'n', epoch: 3 } }
  const head = '\x0dtapmesh row 1\x01t\x01k\x01n\0\0\0\0\0\x01\0\x02\0\0\0\x03'
  t.is(Buffer.from(signedOctets(row)).toString(), `${head}\x01\x01\x09`)
  t.is(Buffer.from(signedOctets(marked({ ...row, value: null }, 4))).toString(),
    `${head}\0\0\x02\x01\0\0\0\0\0\0\0\x04`)
})

for (const [name, row, isVoid] of [
  ['the last position of the old epoch', marked(spec('k', 9), 40), false],
  ['a skipped position', marked(spec('k', -9), 41), true],
  ['the position of the new epoch', marked(spec('k', 9), EPOCH, false), false],
  ['no majority, written before the epoch', spec('k'), false],
  ['no majority, written after its start', marked(spec('k', 1), 40, false), true],
  ['no need for a majority', spec('lease', 1), false],
  ['earlier voters', votersRow({ position: 40 }), true],
  ['the current voters', startAt(EPOCH, 40), false],
  ['later voters that end the order', votersRow({ position: EPOCH + 1 }), false],
]) {
  test(`a row with ${name} is ${isVoid ? 'void' : 'valid'}`, t => {
    t.is(orderWith(startAt(EPOCH, 40)).isVoid(row), isVoid)
    t.is(orderWith().isVoid(row, startAt(EPOCH, 40)), isVoid)
    t.false(orderWith().isVoid(row))
  })
}

test('an order that has ended does not return with an earlier voters row', t => {
  const order = orderWith(votersRow({ position: 9 }))
  t.deepEqual([order.isVoid(startAt(1, 0)), order.isVoid(votersRow({ position: 1 }))], [true, false])
  t.deepEqual([orderWith().takeChange(), order.takeChange(), order.takeChange()], [false, true, false])
})

test('a manager marks its rows with the latest position of its own epoch', t => {
  const order = orderWith(startAt(1, 0), ...[7, 5, 1 + EPOCH_POSITIONS].map(at => marked(spec('k'), at)))
  t.deepEqual(order.marksOf([])(spec('k')), { position: 7, isAgreed: false })
  t.deepEqual(order.marksOf([], 8)(spec('k')), { position: 8, isAgreed: true })
  t.like(order.marksOf([startAt(EPOCH, 7)])(spec('k')), { position: EPOCH })
  t.deepEqual([order.marksOf([])({ table: ENDPOINTS }), orderWith().marksOf([])(spec('k'))], [null, null])
})

test('stored void rows stay in use until a valid one replaces them, and new ones are refused', t => {
  const a = acquainted({ order: ORDER })
  a.get(peer('b'), [marked(spec('k', 9), 41), marked(spec('gone'), 42), marked(spec('next'), EPOCH + 5)])
  a.get(peer('b'), [startAt(EPOCH, 40), marked(spec('new'), 43)])
  t.deepEqual([a.text(SPECS, 'k'), a.text(SPECS, 'new'), a.tables.order.newest], ['at 9', null, EPOCH + 5])
  a.tables.noteRemoval()
  a.get(peer('b'), [marked(spec('k', 1), 40)])
  t.deepEqual(a.notices, [{ what: 'void', rows: 2, keys: ['specs/k', 'specs/gone'] }])
  t.false(a.reportsComplete())
  a.step({ type: 'trust' })
  t.deepEqual([a.text(SPECS, 'k'), a.text(SPECS, 'gone'), a.reportsComplete()], ['at 1', null, true])
  t.true(a.persisted.at(-1).meta.hasMarks)
})

test('what a node has written since its removal is void, unless it was agreed', t => {
  let fromMs = null
  const a = acquainted({ order: ORDER, voidFromMs: () => fromMs })
  a.get(peer('b'), [spec('before', 4), spec('after', 5), marked(spec('agreed', 5), 1),
    rowOf('b', ENDPOINTS, 'b-id/e', 'x', 5)])
  a.write(SPECS, 'own', 'x')
  fromMs = WALL_START_MS + 5
  a.tables.noteRemoval()
  t.true(a.reportsComplete())
  t.deepEqual([a.text(ENDPOINTS, 'b-id/e'), a.text(SPECS, 'after')], [null, 'at 5'])
  a.step({ type: 'trust' })
  t.deepEqual(Array.from(a.tables.rows(SPECS), ({ key }) => key), ['before', 'agreed', 'own'])
})

test('an agreed row from the future moves only the stamps of its own key', t => {
  for (const [counter, next] of [[0, { ms: WALL_START_MS + 1e6, counter: 1 }], [COUNTER_MAX, {
    ms: WALL_START_MS + 1e6 + 1,
    counter: 0,
  }]]) {
    const a = acquainted({ order: ORDER })
    const future = marked(spec('k', 1e6), 2)
    future.stamp.counter = counter
    a.step({ type: 'agreed', rows: [startAt(1, 0), future].map(row => ({ row, ageMs: 0 })), isNews: false })
    const rows = a.tables.stamp(7, [spec('k'), spec('other')], 3)
    t.like(rows, [{ stamp: next }, { stamp: { ms: WALL_START_MS } }])
    t.deepEqual(markOf(rows[0]), { position: 3, isAgreed: true })
    t.deepEqual([future, spec('k', 60_000), spec('k', 60_001)].map(row => a.tables.isEarly(7, row)), [false, false,
      true])
  }
})

test('a proof without a whole mark has no position', t => {
  for (const proof of [new Uint8Array(64).fill(1), marked(spec('k'), 1).proof.subarray(0, 9)])
    t.is(markOf({ proof }), null)
})
