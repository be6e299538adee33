// What the header and the digests of a message cause.
import test from 'ava'
import { Bodies, encodeRow } from './bodies.ts'
import { decodeMessage, encodeMessage, FOR_ALL, HAS_WATERMARKS, INCOMPLETE, STEADY, WANTS_BULK } from './codec.ts'
import { makeCounters } from './counters.ts'
import { FETCH_GAP_MS } from './digests.ts'
import { hashText } from './hash.ts'
import { encodeList, encodeRoots, encodeWant } from './item-codec.ts'
import { OUTDATED_MS, RELAY_MS } from './mailbox.ts'
import { acquainted, Bench, epochRow, peer, rowOf } from './pair.test-kit.ts'
import { Post } from './post.ts'
import { NO_OCTETS } from './rows.ts'
import { ENDPOINTS, SPECS, TABLE_SPECS, WALL_START_MS } from './simulation.test-kit.ts'

const spec = (key, ms = 0, text = 'x') => rowOf('b', SPECS, key, text, ms)
const lastSent = a => decodeMessage(a.sent.at(-1).octets)
const receive = (a, name, body, flags) =>
  a.step({ type: 'message', from: name, octets: a.wrap(peer(name), body, flags) })

/** A peer sends the digests of this node, except for one table. */
function compare(a, name, flags = 0, differing = null) {
  receive(a, name, NO_OCTETS)
  receive(a, name,
    encodeRoots(lastSent(a).items[0].roots.map(root => root.table === differing ? { ...root, low: 1 } : root)), flags)
}

function metaOf(a) {
  a.step({ type: 'flush' })
  return a.persisted.at(-1).meta
}

test('a header reports the state of its sender, and a sequence number for each receiver', t => {
  const counters = makeCounters()
  let isSet = false
  const post = new Post({ name: 'a', epoch: () => 7, wallMs: () => 9.5, isSteady: () => isSet,
    isComplete: () => !isSet }, counters)
  const body = { octets: encodeWant('t', []) }
  for (const to of 'bbc') post.send(1000, to, body)
  isSet = true
  post.send(1050, 'b', body, true)
  t.like(post.take().map(({ octets }) => decodeMessage(octets).header), [
    { flags: HAS_WATERMARKS, from: hashText('a'), to: hashText('b'), epoch: 7, wallMs: 9, sequence: 0 },
    { sequence: 1 },
    { sequence: 0 },
    { flags: STEADY | WANTS_BULK | INCOMPLETE | HAS_WATERMARKS, sequence: 50 },
  ])
  t.like(counters, { messagesOut: 4, octetsOut: 4 * 31 })
})

test('a large message may be overtaken by a minute of datagrams, and none is accepted twice', t => {
  const a = new Bench('a')
  a.peers(peer('b'))
  let bytes = 0
  for (const [sequence, length, replayed] of [[70_000, 1200, 0], [10_000, 1200, 1], [9999, 1201, 2], [10_000, 1201, 2],
    [10_000, 1201, 3]]) {
    const body = encodeWant('t', [...Array(5).fill('k'.repeat(199)), 'k'.repeat(length - 1032)])
    a.step({ type: 'message', from: null,
      octets: encodeMessage({ flags: 0, from: hashText('b'), to: hashText('a'), epoch: 100, sequence, wallMs: 0 },
        body) })
    t.like(a.tables.counters, { replayed, octetsIn: bytes += length })
  }
  t.is(a.tables.counters.messagesIn, 5)
})

test('only new rows from a datagram are passed on, and gossip gets no reply', t => {
  const a = acquainted()
  for (const [row, receivers] of [[spec('k', 1), ['c']], [spec('k', 1), []], [spec('k'), []], [
    spec('large', 0, 'x'.repeat(2000)),
    [],
  ]]) {
    a.sent = []
    a.get(peer('b'), [row], 0, true)
    t.deepEqual(a.sent.map(({ to }) => to), receivers)
  }
})

test('of a message that has waited long, the rows are taken and the digest is ignored', t => {
  const a = acquainted()
  const bodies = new Bodies(true)
  bodies.add(SPECS, encodeRow(spec('k'), 0))
  bodies.addItem(encodeRoots([{ table: SPECS, high: 1, low: 1, count: 1 }]))
  for (const [waitedMs, responses] of [[OUTDATED_MS + 1, 0], [OUTDATED_MS, 1]]) {
    a.said()
    a.step({ type: 'message', from: 'b', octets: a.wrap(peer('b'), bodies.done()[0].octets), waitedMs })
    t.not(a.tables.latest(SPECS, 'k'), null)
    t.is(a.said().filter(({ kind }) => kind === 'list').length, responses)
  }
})

test('a peer knows that a node lags, until its messages have not shown that for 30 s', t => {
  let isLagging = true
  const [a, b] = [acquainted(), new Bench('b', { isLagging: () => isLagging })]
  b.peers(peer('a'))
  const laggingAfter = (ms: number): string[] => {
    for (const one of [a, b]) one.pass(ms)
    for (const { octets } of b.sent.splice(0).slice(-1)) a.step({ type: 'message', from: 'b', octets })
    return a.tables.laggingPeers()
  }
  t.deepEqual(laggingAfter(3000), ['b'])
  isLagging = false
  t.deepEqual([laggingAfter(29_000), laggingAfter(2000)], [['b'], []])
  isLagging = true
  t.deepEqual(laggingAfter(3000), ['b'])
  a.pass(31_000)
  t.deepEqual(a.tables.laggingPeers(), [], 'also if no further message arrives')
})

test('a node that lags sends its rows to all of 20 peers, and passes on only rows whose writer has not done that', t => {
  const a = new Bench('a', { isLagging: () => true })
  a.peers(peer('b'), ...Array.from({ length: 19 }, (_, n) => peer(`p${n}`)))
  a.sent = []
  a.write(SPECS, 'own', 'x')
  t.deepEqual(a.sent.map(({ octets }) => decodeMessage(octets).header.flags & FOR_ALL), Array(20).fill(FOR_ALL))
  for (const [flags, relays] of [[FOR_ALL, 0], [0, 4]]) {
    const bodies = new Bodies(true)
    bodies.add(SPECS, encodeRow(spec(`k${flags}`), 0))
    a.sent = []
    receive(a, 'b', bodies.done()[0].octets, flags)
    t.deepEqual(a.sent.map(({ octets }) => decodeMessage(octets).header.flags & FOR_ALL), Array(relays).fill(0))
  }
})

test('a row is passed on if its writer or its receiver has seen loss', t => {
  for (const [isWriterLossless, isLossless, relays] of [[true, true, 0], [false, true, 1], [true, false, 1]] as const) {
    const [a, b] = [acquainted({ isLossless: () => isLossless }),
      new Bench('b', { isLossless: () => isWriterLossless })]
    b.peers(peer('a'), peer('c'))
    for (const one of [a, b]) one.pass(2000)
    a.sent = []
    b.write(SPECS, 'k', 'x')
    a.step({ type: 'message', from: 'b', octets: b.sent.findLast(({ to }) => to === 'a').octets })
    t.deepEqual([a.text(SPECS, 'k'), a.sent.length], ['x', relays])
  }
})

test('the unsigned rows of another node are saved after a second, and other rows after 50 ms', t => {
  for (const [row, ms] of [[rowOf('b', ENDPOINTS, 'b-id/e', 'x'), 1000], [spec('k'), 50]] as const) {
    const a = acquainted()
    a.pass(2000)
    a.persisted = []
    a.get(peer('b'), [row])
    a.pass(ms - 1)
    t.is(a.persisted.length, 0)
    a.pass(1)
    t.like(a.persisted, [{ rows: [{ row: { key: row.key } }] }])
  }
})

test('in a large cluster under pressure, rows that arrive one by one are passed on together', t => {
  const a = acquainted({ isLagging: () => true })
  a.peers(peer('b'), ...Array.from({ length: 99 }, (_, n) => peer(`p${n}`)))
  a.pass(1000)
  a.sent = []
  for (const key of ['k1', 'k2', 'k3']) a.get(peer('b'), [spec(key)], 0, true)
  t.deepEqual(a.sent, [])
  a.pass(RELAY_MS)
  t.deepEqual(a.sent.map(({ octets }) => decodeMessage(octets).items[0].rows?.length), Array(7).fill(3))
})

test('a row from a repair is not passed on', t => {
  const a = acquainted()
  a.pass(1000)
  a.get(peer('b'), [spec('k')])
  t.deepEqual([a.tables.latest(SPECS, 'k') === null, a.tables.sizes().relayedNews], [false, 0])
})

test('the next digest follows a repair after 200 ms, and gossip after 300', t => {
  for (const [row, isNews, ms] of [[spec('k'), false, 200], [spec('k'), true, 300], [epochRow('b', 100), false,
    1000]]) {
    const a = acquainted({ random: () => 100 })
    a.pass(2100)
    a.get(peer('b'), [row], 0, isNews)
    a.sent = []
    a.pass(ms - 1)
    t.deepEqual(a.said(), [])
    a.pass(1)
    t.is(a.said()[0].kind, 'roots')
  }
})

test('a node responds to no difference while a full sync arrives', t => {
  const a = acquainted()
  a.get(peer('b'), Array.from({ length: 130 }, (_, n) => spec(`k${n}`)))
  a.pass(FETCH_GAP_MS - 1)
  a.sent = []
  receive(a, 'c', encodeList(SPECS, 0, 2 ** 32 - 1, []))
  t.deepEqual(a.sent, [])
})

test('only a peer that asks for a transfer gets all rows at once', t => {
  const a = acquainted()
  a.get(peer('b'), Array.from({ length: 130 }, (_, n) => spec(`k${n}`)))
  a.pass(FETCH_GAP_MS)
  for (const [flags, count] of [[0, 128], [WANTS_BULK, 130]]) {
    a.sent = []
    receive(a, 'c', encodeList(SPECS, 0, 2 ** 32 - 1, []), flags)
    t.is(a.said().flatMap(({ rows }) => rows).length, count)
  }
})

test('rows count as replicated when their time has passed and a majority has equal shared tables', t => {
  const a = acquainted()
  a.write(SPECS, 'k', 'x')
  compare(a, 'b')
  a.pass(1)
  compare(a, 'b', 0, SPECS)
  t.is(metaOf(a).replicatedMs, 0)
  compare(a, 'b', 0, ENDPOINTS)
  for (const [ms, replicatedMs] of [[4999, 0], [1, WALL_START_MS]]) {
    a.pass(ms)
    t.like(a.persisted.at(-1).meta, { replicatedMs })
  }
  t.like(a.tables.peers(), [{ name: 'b', isEqual: false, sharedEqualMs: 1, clockAheadMs: 0 }, { isEqual: null }])
  a.peers(peer('b', 'failed'))
  t.like(a.tables.peers(), [{ isEqual: null }])
})

test('peers are asked every 100 ms until their digests show the announcement of a restart', t => {
  const a = acquainted({ tables: [...TABLE_SPECS, { name: 'restarts', owned: true }] })
  const askedIn = ms => {
    a.sent = []
    a.pass(ms)
    return a.sent.filter(({ octets }) => decodeMessage(octets).items.length === 0).map(({ to }) => to).join('')
  }
  t.deepEqual(a.step({ type: 'restart', waitMs: 5000 }).find(({ type }) => type === 'restarting').nodes,
    new Set(['a-id']))
  t.is(askedIn(101), 'bcbc')
  compare(a, 'b', 0, SPECS)
  compare(a, 'c', 0, 'restarts')
  t.deepEqual([askedIn(100), a.tables.isRestartKnown], ['c', false])
  compare(a, 'c')
  t.deepEqual([askedIn(100), a.tables.isRestartKnown], ['', true])
})

test('the rows of a replayed message are ignored', t => {
  const a = acquainted()
  a.get(peer('b', 'alive', 99), [spec('k')])
  t.is(a.text(SPECS, 'k'), null)
})

test('a row that peers keep sending is not gossiped further', t => {
  const a = acquainted()
  for (let n = 0; n < 3; n += 1) a.get(peer('b'), [spec('k'), epochRow('b', 100), epochRow('c', 100)], 0, true)
  a.pass(100)
  t.is(a.tables.sizes().relayedNews, 0)
})

test('the rows of a previous boot stay while the tables of their owner differ', t => {
  const a = new Bench('a')
  a.peers({ ...peer('b', 'alive', 99), keepsRows: true })
  a.get(peer('b'), [rowOf('b', ENDPOINTS, 'b-id/e', 'x', 0, 99)])
  a.peers({ ...peer('b'), keepsRows: true })
  for (const [differing, text] of [[ENDPOINTS, 'x'], [null, null]]) {
    compare(a, 'b', 0, differing)
    a.pass(200)
    t.is(a.text(ENDPOINTS, 'b-id/e'), text)
  }
})
