// A crash-looping service creates and deletes rows indefinitely. Their tombstones must not lock its node out.
import test from 'ava'
import { acquainted, octets, peer, rowOf } from './pair.test-kit.ts'
import { OWNER_ROWS_MAX } from './replica.ts'
import { ENDPOINTS } from './simulation.test-kit.ts'

const b = peer('b')
const numbers = count => Array.from({ length: count }, (_, n) => n)
const write = (bench, ns, value) =>
  bench.step({ type: 'write', writes: ns.map(n => ({ table: ENDPOINTS, key: `a-id/${n}`, value })) })
const rowOfB = (n, text) => rowOf('b', ENDPOINTS, `b-id/${n}`, text, n)
const removed = bench => bench.persisted.flatMap(change => change.removed.map(({ key }) => key))

test('a node at its row limit forgets its oldest tombstones, and refuses only too many live rows', t => {
  const a = acquainted()
  write(a, numbers(OWNER_ROWS_MAX), octets('x'))
  write(a, [7, 3, 5], null)
  write(a, ['new 1', 'new 2'], octets('x'))
  t.is(a.text(ENDPOINTS, 'a-id/new 2'), 'x')
  t.deepEqual(removed(a), ['a-id/7', 'a-id/3'])

  t.throws(() => write(a, ['new 3', 5], octets('x')), { message: /this node owns too many rows: 16383 / })
  t.is(a.text(ENDPOINTS, 'a-id/new 3'), null)
  write(a, ['new 3'], octets('x'))
  t.throws(() => write(a, ['new 4'], octets('x')), { message: /this node owns too many rows: 16384 / })
})

test('other nodes forget the same tombstones, in whatever order the rows arrive', t => {
  const rows = numbers(OWNER_ROWS_MAX + 3).map(n => rowOfB(n, n === 0 || n > 10 ? 'x' : null))
  for (const ordered of [rows, rows.toReversed()]) {
    const a = acquainted()
    a.get(b, ordered)
    a.pass(1000)
    t.is(a.text(ENDPOINTS, 'b-id/0'), 'x')
    t.is(a.text(ENDPOINTS, `b-id/${OWNER_ROWS_MAX + 2}`), 'x')
    const { accepted, expiredTombstone } = a.tables.counters
    a.get(b, rows.slice(0, 20))
    t.like(a.tables.counters, { accepted, expiredTombstone: expiredTombstone + 3, ownerFull: 0 })
  }
})

test('other nodes refuse too many live rows', t => {
  const a = acquainted()
  a.get(b, numbers(OWNER_ROWS_MAX + 1).map(n => rowOfB(n, 'x')))
  t.is(a.text(ENDPOINTS, `b-id/${OWNER_ROWS_MAX}`), null)
  t.is(a.tables.counters.ownerFull, 1)
})
