// How many peers get a new row, how often, and in which messages.
import test from 'ava'
import { makeRandom } from '../../base/prng.ts'
import { Bodies, DATAGRAM_BODY_OCTETS } from './bodies.ts'
import { Gossiper } from './gossip.ts'
import { rowOf } from './pair.test-kit.ts'
import { rowsIn } from './parts.test-kit.ts'
import { FLOOD_ROWS, Pressure } from './pressure.ts'
import { Timers } from './timers.ts'

const row = (key = 'k', text = '', ms = 0) => rowOf('b', 't', key, text, ms)

function setUp(peers: number, pressure = new Pressure()) {
  const [sent, timers] = [[], new Timers()]
  const gossiper = new Gossiper({ send: (_, to, body) => sent.push({ to, ...body }) }, timers, makeRandom(1), pressure)
  gossiper.setPeers(0, Array.from({ length: peers }, (_, n) => `p${n}`))
  /** How many rows are sent at each time. */
  const drain = (except = null) => {
    gossiper.flush(0, except)
    const counts = { 0: rowsIn(sent.splice(0)).length }
    for (let nowMs; timers.take('news', nowMs = timers.nextMs());) {
      gossiper.tick(nowMs)
      counts[nowMs] = rowsIn(sent.splice(0)).length
    }
    return counts
  }
  return { drain, gossiper, sent, timers }
}

for (const [peers, own, relayed] of [[0, [0], [0]], [2, [2, 2, 2], [1, 2, 2]], [6, [6, 3, 3], [2, 3, 3]], [20, [12, 3,
  3, 3, 3], [4, 3, 3]], [21, [12, 3, 3, 3, 3], [7, 3]]]) {
  test(`with ${peers} peers, an own row goes to ${own[0]} at once and a relayed one to ${relayed[0]}`, t => {
    for (const counts of [own, relayed]) {
      const { drain, gossiper } = setUp(peers)
      gossiper.put(row(), 0, counts !== own)
      gossiper.put(row('k', 'newer', 1), 0, counts === own)
      t.deepEqual(drain(), Object.fromEntries(counts.map((count, n) => [100 * n, count])))
      t.is(gossiper.own.size + gossiper.relayed.size, 0)
    }
  })
}

const UNDER_PRESSURE = [['flooded', 8, 8 + 9, 0], ['lagging', 8, 8, 0], ['flooded', 64, 64, 7], ['lagging', 65, 12, 7]]
for (const [level, peers, own, relayed] of UNDER_PRESSURE) {
  test(`a ${level} node with ${peers} peers sends an own row ${own} times, and a relayed one ${relayed} times`, t => {
    const copies = [true, false].map(isOwn => {
      const pressure = new Pressure(() => level === 'lagging')
      pressure.note(0, FLOOD_ROWS)
      const { drain, gossiper } = setUp(peers, pressure)
      gossiper.put(row(), 0, isOwn)
      return Object.values(drain()).reduce((sum, count) => sum + count)
    })
    t.deepEqual(copies, [own, relayed])
  })
}

test('without loss, an own row goes to all peers twice, and with the keepalives if they come first', t => {
  const { drain, gossiper, timers } = setUp(64, new Pressure(undefined, () => true))
  gossiper.put(row(), 0, true)
  t.deepEqual(drain(), { 0: 64, 400: 64 })
  gossiper.put(row(), 0, true)
  gossiper.flush(0, null)
  gossiper.advance(150)
  t.is(timers.nextMs(), 150)
})

test('a deferred row waits for the next tick, unless a newer version replaces it', t => {
  const { drain, gossiper } = setUp(8, new Pressure(undefined, () => true))
  gossiper.put(row(), 0, true, true)
  t.deepEqual(drain(), { 0: 0, 400: 8, 800: 8 })
  gossiper.put(row(), 0, true, true)
  gossiper.put(row('k', 'newer', 1), 0, true)
  t.deepEqual(drain(), { 0: 8, 400: 8 })
})

test('rows that arrive one by one are a flood too, if they arrive quickly', t => {
  for (const [gapMs, level] of [[5, 'flooded'], [50, 'calm']] as const) {
    const pressure = new Pressure()
    for (let n = 1; n <= 100; n += 1) pressure.note(n * gapMs, 1)
    t.deepEqual([pressure.levelAt(100 * gapMs), pressure.levelAt(100 * gapMs + 1000)], [level, 'calm'])
  }
})

test('a row does not return to its sender, and a large one is sent once', t => {
  const { drain, gossiper } = setUp(1)
  gossiper.put(row(), 0, false)
  t.deepEqual(drain('p0'), { 0: 0 })
  gossiper.put(row('k', 'x'.repeat(600)), 0, true)
  t.deepEqual(drain(), { 0: 1 })
  t.deepEqual(setUp(5).gossiper.choose(9, 'p2').sort(), ['p0', 'p1', 'p3', 'p4'])
})

test('each copy of the same version that arrives saves one transmission', t => {
  for (const [isOwn, rounds] of [[true, 4], [false, 3]]) {
    const { drain, gossiper } = setUp(1)
    gossiper.put(row(), 0, isOwn)
    gossiper.flush(0, null)
    for (const heard of [row(), row('k', '', 1), row('k', '', 2), row('other')]) gossiper.heard(heard)
    t.is(Object.keys(drain()).length, rounds)
  }
})

test('updates wait while no peer is up', t => {
  const { drain, gossiper, timers } = setUp(1)
  gossiper.put(row(), 0, true)
  gossiper.flush(0, null)
  gossiper.setPeers(0, [])
  drain()
  gossiper.setPeers(500, ['p0'])
  t.is(timers.nextMs(), 500)
})

test('a backlog is sent in portions, every 20 ms', t => {
  const { drain, gossiper } = setUp(1)
  for (let n = 0; n < 520; n += 1) gossiper.put(row(`k${n}`), 0, n < 10)
  t.like(drain(), { 0: 512, 20: 256 + 8, 120: 256 })
})

test('a full queue first drops an update that was sent already', t => {
  const { gossiper } = setUp(1)
  const first = row()
  gossiper.put(first, 0, false)
  gossiper.flush(0, null)
  let dropped = 0
  for (let n = 0; n < 4097; n += 1) dropped += gossiper.put({ ...first, key: `k${n}` }, 0, false)
  t.deepEqual([dropped, gossiper.relayed.size, gossiper.relayed.some(true, 1)[0].row.key], [2, 4096, 'k1'])
})

test('a burst of own rows uses streams, if all peers get it in at most 32', t => {
  for (const [peers, rows, isOwn, isReliable] of [[1, 15, true, false], [1, 17, true, true], [1, 17, false, false], [13,
    17, true, false], [8, 100, true, true], [9, 100, true, false]]) {
    const { gossiper, sent } = setUp(peers)
    for (let n = 0; n < rows; n += 1) gossiper.put(row(`k${n}`, 'x'.repeat(1000)), 0, isOwn)
    gossiper.flush(0, null)
    t.deepEqual(new Set(sent.map(body => body.isReliable)), new Set([isReliable]))
  }
})

test('rows and other items fill a datagram exactly to its limit', t => {
  // A run of rows takes three bytes and the name of its table.
  for (const [first, second, overhead] of [['t', 't', 4], ['t', 'u', 8], ['t', null, 4], [null, 't', 4]]) {
    for (const excess of [0, 1]) {
      const bodies = new Bodies(false)
      const add = (table, length) =>
        table === null ? bodies.addItem(new Uint8Array(length)) : bodies.add(table, new Uint8Array(length))
      add(first, 100)
      add(second, DATAGRAM_BODY_OCTETS - 100 - overhead + excess)
      t.deepEqual(bodies.done().map(({ isReliable }) => isReliable), Array(1 + excess).fill(false))
      t.is(bodies.done()[0].octets.length, excess === 0 ? DATAGRAM_BODY_OCTETS : first === null ? 100 : 104)
    }
  }
})
