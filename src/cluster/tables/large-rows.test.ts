// Rows over 4 KiB: how they travel, their limits, and peers of releases that cannot read them.
import test from 'ava'
import { Bodies, encodeRow } from './bodies.ts'
import { encodeRoots } from './item-codec.ts'
import { acquainted, Bench, epochRow, peer, rowOf } from './pair.test-kit.ts'
import { LARGE_TOTAL_OCTETS_MAX } from './replica.ts'
import { LARGE_VALUE_OCTETS_MAX, VALUE_OCTETS_MAX } from './rows.ts'
import { ENDPOINTS, QUIET_NETWORK, SPECS, World } from './simulation.test-kit.ts'

const tables = [{ name: SPECS, owned: false, allowsLarge: true }, { name: ENDPOINTS, owned: true }]
const LARGEST = 'x'.repeat(LARGE_VALUE_OCTETS_MAX)
const LARGE = 'x'.repeat(VALUE_OCTETS_MAX + 1)
const legacy = { ...peer('c'), isLegacy: true }

test('large rows reach all nodes, also one that comes later, survive a restart, and are not sent again', t => {
  const world = new World(1, 4, { ...QUIET_NETWORK, lossPerMille: 20 }, tables)
  const [writer, restarted, other, late] = world.nodes
  world.start(writer, restarted, other)
  world.runFor(2000)
  const writes = [1, 2, 3, 4, 5].map(n =>
    ({ table: SPECS, key: `k${n}`, value: new Uint8Array(LARGE_VALUE_OCTETS_MAX).fill(n) }))
  world.step(writer, { type: 'write', writes })
  world.runFor(2000)
  world.kill(restarted)
  world.start(restarted, late)
  t.is([...restarted.tables.rows(SPECS)].length, writes.length)
  world.runFor(10_000)
  for (const node of world.nodes) {
    t.true(writes.every(({ key, value }) => Buffer.compare(node.tables.get(SPECS, key).value, value) === 0))
  }
  let largest = 0
  world.onMessage = octets => void (largest = Math.max(largest, octets))
  world.runFor(10_000)
  t.true(largest < 200, `a message of ${largest} bytes`)
})

test('only tables that allow large rows take them, up to a size and a total', t => {
  const a = acquainted({ tables })
  t.throws(() => a.write(ENDPOINTS, 'a-id/1', LARGE), { code: 'TM_LIMIT' })
  a.get(peer('b'), [rowOf('b', ENDPOINTS, 'b-id/1', LARGE)])
  t.is(a.text(ENDPOINTS, 'b-id/1'), null)

  const alone = new Bench('a', { tables })
  t.throws(() => alone.write(SPECS, 'k', `${LARGEST}x`), { message: /262145 bytes \(maximum 262144\)/ })
  for (let n = 0; n < LARGE_TOTAL_OCTETS_MAX / LARGE_VALUE_OCTETS_MAX; n += 1) alone.write(SPECS, `k${n}`, LARGEST)
  t.throws(() => alone.write(SPECS, 'more', LARGE), { message: /tables are full.*remove or shorten/ })
  alone.write(SPECS, 'small', 'fits')
  alone.write(SPECS, 'k0', LARGE)
  alone.write(SPECS, 'more', LARGE)
  t.is(alone.text(SPECS, 'more'), LARGE)
})

test('a large message that later datagrams overtook is accepted, once', t => {
  const a = acquainted({ tables })
  const bodies = new Bodies(false, true)
  bodies.add(SPECS, encodeRow(rowOf('b', SPECS, 'k', LARGEST), 0))
  const slow = { type: 'message', from: 'b', octets: a.wrap(peer('b'), bodies.done()[0].octets) } as const
  for (let n = 0; n < 2000; n += 1) a.hear(peer('b'), encodeRoots([]))
  a.step(slow)
  t.is(a.text(SPECS, 'k'), LARGEST)
  a.step(slow)
  t.is(a.tables.counters.replayed, 1)
})

test('a large row is not written while a legacy peer is alive', t => {
  const a = acquainted({ tables })
  a.peers(peer('b'), legacy)
  t.throws(() => a.write(SPECS, 'k', LARGE), { message: /^node c runs an older release/ })
  a.peers(peer('b'), peer('c', 'alive', 101))
  t.notThrows(() => a.write(SPECS, 'k', LARGE))
})

test('a legacy peer counts as failed and gets no messages, for as long as a large row exists', t => {
  const a = new Bench('a', { tables })
  a.peers(peer('b'), legacy)
  a.get(legacy, [epochRow('c', 100), rowOf('c', ENDPOINTS, 'c-id/1', 'here')])
  const isAnswered = (): boolean => {
    a.sent = []
    a.hear(legacy, encodeRoots([{ table: SPECS, high: 1, low: 1, count: 1 }]))
    a.pass(5000)
    return a.sent.some(({ to }) => to === 'c')
  }
  t.deepEqual([isAnswered(), a.text(ENDPOINTS, 'c-id/1')], [true, 'here'])
  a.get(peer('b'), [rowOf('b', SPECS, 'k', LARGE)])
  t.deepEqual([isAnswered(), a.text(ENDPOINTS, 'c-id/1')], [false, null])
  t.deepEqual(a.notices, [{ what: 'excluded', peers: ['c'] }])
  a.write(SPECS, 'k', null)
  t.deepEqual([isAnswered(), a.text(ENDPOINTS, 'c-id/1')], [true, 'here'])
})
