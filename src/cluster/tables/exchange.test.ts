// The steps of an anti-entropy exchange, their limits, and the choice of peers.
import test from 'ava'
import { listedOf } from './epochs.ts'
import { hashText } from './hash.ts'
import { makeSums } from './merkle-tree.ts'
import { rowOf } from './pair.test-kit.ts'
import { itemsIn, partsOf, rowsIn, START_MS } from './parts.test-kit.ts'
import { ENDPOINTS, SPECS } from './simulation.test-kit.ts'
import { TOMBSTONE_MS } from './tombstones.ts'

const spec = (key, ms = 0, text = 'x') => rowOf('b', SPECS, key, text, ms)
const specs = (count, text) => Array.from({ length: count }, (_, n) => spec(`k${n}`, 0, text))
const listOf = (rows, table = SPECS) => ({ kind: 'list', table, first: 0, last: 2 ** 32 - 1,
  listed: rows.map(listedOf) })
const keysOf = rows => rows.map(({ key }) => key).sort()
const OTHER_ROOT = { kind: 'roots', roots: [{ table: SPECS, high: 1, low: 1, count: 1 }] }

function nodeWith(rows = [], options = {}) {
  const node = partsOf(options)
  for (const row of rows) node.take(row)
  const reply = (items, wantsBulk = false, from = 'b') => {
    node.antiEntropy.answer(0, from, items, wantsBulk, () => true)
    return node.sent.splice(0)
  }
  const digest = () => {
    node.antiEntropy.begin(0, 'b', false, node.watermarks.root)
    return itemsIn([node.sent.pop()])[0]
  }
  return { ...node, digest, reply }
}

test('equal and unknown tables get no reply, and any other root does', t => {
  const { antiEntropy, counters, digest, reply } = nodeWith(specs(3))
  const [root] = digest().roots
  antiEntropy.answer(0, 'b', [{ kind: 'roots', roots: [root, { table: 'new' }] }, listOf(specs(1), 'new')], false,
    () => t.fail())
  t.deepEqual([antiEntropy.isEqual([root, { table: 'new' }]), counters.exchanges], [true, 1])
  for (const field of ['high', 'low', 'count']) {
    const roots = [{ ...root, [field]: 1 }]
    t.like(reply([{ kind: 'roots', roots }]), [{ isReliable: false, wantsBulk: true }])
    t.is(antiEntropy.isEqual(roots), field === 'count')
  }
})

for (const [count, steps] of [[16, ['list']], [17, ['sums', 'list']], [40, ['sums', 'sums', 'list']]]) {
  test(`one changed row among ${count} is found in ${steps.length} steps`, t => {
    // The largest set is in one branch of the tree.
    const keys = Array.from({ length: 4000 }, (_, n) => `k${n}`).filter(key => count < 40 || hashText(key) >>> 26 === 5)
    const rows = keys.slice(0, count).map(key => spec(key))
    const nodes = [nodeWith(rows), nodeWith([...rows, spec(keys[3], 1)])]
    let items = [nodes[1].digest()]
    for (const kind of steps) {
      items = itemsIn(nodes[0].reply(items))
      t.like(items, [{ kind }])
      nodes.reverse()
    }
    t.deepEqual(itemsIn(nodes[0].reply(items)).flatMap(item => item.keys ?? item.rows.map(({ row }) => row.key)), [
      keys[3],
    ])
  })
}

test('adjacent parts that differ share lists of up to 16 rows', t => {
  const sums = makeSums()
  sums.counts.fill(1)
  const lists = itemsIn(nodeWith(specs(56)).reply([{ kind: 'sums', table: SPECS, depth: 0, first: 0, sums }]))
  t.deepEqual([lists.length, Math.max(...lists.map(({ listed }) => listed.length))], [4, 16])
  t.deepEqual([...lists.map(({ first }) => first), 2 ** 32], [0, ...lists.map(({ last }) => last + 1)])
  t.deepEqual(keysOf(lists.flatMap(({ listed }) => listed)), keysOf(specs(56)))
})

test('the reply to a list has the newer rows, and asks for the older, missing and stale ones', t => {
  const counted = (row, counter) => ({ ...row, stamp: { ...row.stamp, counter } })
  const both = [counted(spec('same'), 1), spec('stale'), counted(spec('held', 1e6), 1)]
  const { entryOf, reply, stale } = nodeWith([...both, spec('newer', 1), spec('older'), spec('twin'), spec('ours'),
    spec('hidden'), counted(spec('later', 1e6), 1)])
  for (const key of ['stale', 'hidden']) stale.add(entryOf(spec(key)))
  const bodies = reply([
    listOf([...both, spec('newer'), counted(spec('older'), 1), spec('twin', 0, 'y'), spec('theirs'),
      counted(spec('later', 1e6), 2)]),
    listOf([spec('e')], ENDPOINTS),
  ])
  t.like(itemsIn(bodies), [{ keys: ['stale', 'older', 'twin', 'theirs', 'later'] }, { table: ENDPOINTS, keys: ['e'] }, {
    isNews: false,
  }])
  t.deepEqual(keysOf(rowsIn(bodies)), ['newer', 'ours', 'twin'])
  t.deepEqual(keysOf(rowsIn(reply([{ kind: 'want', table: SPECS, keys: ['same', 'none'] }]))), ['same'])
})

test('a list includes rows from the future, omits expired tombstones, and has at most 128 rows', t => {
  const future = [spec('k', 1e6), spec('new', 1e6)]
  const { counters, reply, take } = nodeWith([spec('k'), spec('gone'), ...future])
  take(spec('gone', 1, null), TOMBSTONE_MS)
  t.deepEqual(itemsIn(reply([OTHER_ROOT])), [listOf(future)])
  for (const [count, crowded] of [[126, 0], [127, 1]]) {
    for (const { key } of specs(count)) take(spec(key, 1e6))
    t.deepEqual([itemsIn(reply([OTHER_ROOT]))[0].listed.length, counters.crowded], [128, crowded])
  }
})

test('a reply asks for at most 512 keys, over a stream if they are long', t => {
  for (const [length, items, isReliable] of [[9, 6, false], [19, 11, true]]) {
    const { counters, reply } = nodeWith()
    const bodies = reply([listOf(specs(513).map(row => ({ ...row, key: row.key.padEnd(length, '.') })))])
    const wants = itemsIn(bodies)
    t.deepEqual([wants.flatMap(({ keys }) => keys).length, wants.length, bodies[0].isReliable, counters.throttled], [
      512,
      items,
      isReliable,
      1,
    ])
  }
})

test('a peer gets at most 256 KiB of rows in a reply, and 512 KiB in a second', t => {
  const { counters, digests, reply } = nodeWith(specs(65, 'x'.repeat(4096)))
  t.deepEqual([reply([listOf([])]).length, reply([listOf([])]).length, counters.throttled], [64, 63, 3])
  digests.forget('b')
  t.is(reply([listOf([])]).length, 64)
})

test('more than 128 rows go in a paced transfer, on request, to at most four peers', t => {
  const { antiEntropy, bulk, counters, entryOf, replica, reply, sent, timers } = nodeWith(specs(129, 'x'.repeat(1000)))
  t.is(reply([listOf([])]).length, 128)
  t.deepEqual([...'bbcdef'].map(from => reply([listOf([])], true, from).length), [0, 0, 0, 0, 0, 128])
  t.like(counters, { bulkRefused: 1, throttled: 3 })
  for (const name of 'cde') antiEntropy.forget(name)
  for (const [nowMs, rows, waiting] of [[0, 64, 65], [20, 1, 0]]) {
    t.is(timers.nextMs(), nowMs)
    timers.clear('bulk')
    bulk.tick(nowMs)
    t.like(itemsIn(sent)[0], { isNews: false })
    t.true(sent.length <= 3)
    const keys = keysOf(rowsIn(sent.splice(0)))
    t.deepEqual([keys.length, bulk.waiting], [rows, waiting])
    if (nowMs === 0) {
      for (const row of specs(129).filter(({ key }) => !keys.includes(key)).slice(1)) replica.drop(entryOf(row))
    }
  }
  t.deepEqual([bulk.isBusy('b'), timers.nextMs()], [false, Infinity])
})

test('one peer at a time may send many rows, until it is silent for a second or goes', t => {
  const { digests, pass } = partsOf()
  const allowed = () => ['c', 'b'].filter(name => digests.mayBulk(name)).join()
  t.true(digests.mayBulk('b'))
  for (const sender of 'bc') {
    pass(999)
    digests.forget('c')
    t.is(allowed(), 'b')
    digests.differed(sender)
  }
  pass(1)
  t.is(allowed(), 'c')
  digests.forget('c')
  t.true(digests.mayBulk('b'))
})

test('each table of a complete peer counts from when it was last equal', t => {
  const { digest, digests, pass } = nodeWith()
  const compare = (differing, isComplete = true) => {
    pass(1)
    digests.compare('b', [...digest().roots.map(root => root.table === differing ? { ...root, low: 1 } : root), {
      table: 'new',
    }], isComplete)
    const match = digests.matchOf('b')
    return [digests.isEqual('b'), match.isComplete, match.sharedEqualMs - START_MS, match.allEqualMs - START_MS]
  }
  t.deepEqual(compare(ENDPOINTS), [false, true, 1, -Infinity])
  t.deepEqual(compare(SPECS), [false, true, 1, 1])
  t.deepEqual(compare(null), [true, true, 3, 3])
  t.deepEqual(compare(null, false), [true, false, -Infinity, -Infinity])
  digests.forget('b')
  t.is(digests.isEqual('b'), null)
  digests.compare('b', [], true)
  t.like(digests.matchOf('b'), { isComplete: true, allEqualMs: -Infinity })
})

test('up to three new peers are asked at once, but a single one among many only by chance', t => {
  for (const [came, chance, asked] of [['', 0, 0], ['bcde', 4, 3], ['bc', 4, 2], ['b', 4, 0], ['b', 3, 1]]) {
    const { digests, due, gossiper, sent } = partsOf({ random: () => chance })
    gossiper.setPeers(0, [...'bcdefghi'])
    digests.greet([...came])
    t.deepEqual([sent.filter(({ isReliable }) => !isReliable).length, due('digest')], [asked,
      came === '' ? Infinity : 200])
  }
})

test('a digest goes with other messages from 850 ms after the last one', t => {
  const { digests, due, pass } = partsOf({ random: () => 100 })
  digests.tick()
  t.is(due('digest'), 1000)
  for (const [ms, inMs] of [[849, Infinity], [1, 0]]) {
    pass(ms)
    digests.advance()
    t.is(due('digest'), inMs)
  }
})

test('a difference causes five quick rounds, which wait for a second after a flood of updates', t => {
  const { digests, due, pass } = partsOf({ random: () => 100 })
  const tick = () => {
    digests.tick()
    return due('digest')
  }
  digests.newsCame(31)
  t.is(due('digest'), 300)
  digests.newsCame(32)
  digests.differed('b')
  t.is(tick(), 1000)
  pass(1000)
  t.deepEqual(Array.from({ length: 6 }, tick), [200, 200, 200, 200, 200, 1000])
})
