// How soon nodes compare their tables again.
import test from 'ava'
import { DIGEST_LAGGING_MS, DIGEST_MS, DIGEST_NEWS_MS, HOT_PEERS, HOT_ROUNDS } from './digests.ts'
import { encodeList, encodeRoots, encodeWant } from './item-codec.ts'
import { lastOf } from './merkle-tree.ts'
import { Bench, peer, rowOf } from './pair.test-kit.ts'
import { FLOOD_MS, FLOOD_ROWS } from './pressure.ts'
import { SPECS, WALL_START_MS } from './simulation.test-kit.ts'

const [b, c] = [peer('b'), peer('c')]
const MISSED = { key: 'k', ms: WALL_START_MS, counter: 0, hash: 1 }
/** Rounds come up to a tenth earlier or later. */
const LATE = 1.1

/** A machine that has met its peers a while ago, and has just asked one of them. */
function bench(isLagging?: () => boolean, isLossless?: () => boolean): Bench {
  const a = new Bench('a', { isLagging, isLossless })
  a.peers(b, c)
  a.pass(5 * DIGEST_MS)
  a.said()
  while (digests(a) === 0) a.pass(10)
  return a
}

const digests = (a: Bench): number => a.said().filter(({ kind }) => kind === 'roots').length

test('without differences one peer is asked in a second', t => {
  const a = bench()
  a.pass(10 * DIGEST_MS)
  const count = digests(a)
  t.true(Math.abs(count - 10) <= 1, `${count} digests in 10 s`)
})

for (const [what, body, isDifference] of [
  ['what a peer lists', encodeList(SPECS, 0, lastOf(0, 0), [MISSED]), true],
  ['the digest of a peer that differs',
    encodeRoots([{ table: SPECS, high: 1, low: 1, count: 1 }]), true],
  ['the digest of a peer that does not', encodeRoots([]), false],
  ['what a peer asks for', encodeWant(SPECS, ['k']), false],
] as const) {
  const name = isDifference ? 'asks again soon' : 'is no reason to ask sooner'
  test(`${what} ${name}, also when nothing follows`, t => {
    const a = bench()
    a.hear(b, body)
    a.pass(LATE * DIGEST_MS)
    const count = digests(a)
    if (isDifference) t.true(count >= HOT_ROUNDS * HOT_PEERS, `${count} digests`)
    else t.true(count <= 2, `${count} digests`)
  })
}

test('without loss, only a difference that brings rows is a reason to ask sooner', t => {
  const a = bench(undefined, () => true)
  a.hear(b, encodeRoots([{ table: SPECS, high: 1, low: 1, count: 1 }]))
  a.pass(LATE * DIGEST_MS)
  t.true(digests(a) <= 2)
  a.get(b, [rowOf('b', SPECS, 'k', 'x')])
  a.pass(LATE * DIGEST_MS)
  t.true(digests(a) >= HOT_ROUNDS * HOT_PEERS)
})

/** How many digests it sends in 10 s, in which it sees a difference ten times a second. */
function digestsWhileDiffering(a: Bench): number {
  for (let n = 0; n < 100; n += 1) {
    a.hear(b, encodeList(SPECS, 0, 0, []))
    a.pass(100)
  }
  return digests(a)
}

test('a difference that brings no rows stops causing quick rounds, until a repair brings one or it has ended', t => {
  const repair = (a: Bench) => a.get(b, [rowOf('b', SPECS, 'k', 'missed')])
  for (const reset of [repair, (a: Bench) => a.pass(15 * DIGEST_MS)]) {
    const a = bench()
    digestsWhileDiffering(a)
    t.true(digestsWhileDiffering(a) <= 11)
    reset(a)
    a.said()
    t.true(digestsWhileDiffering(a) >= 2 * HOT_ROUNDS * HOT_PEERS)
  }
})

test('a node that lags compares less often whatever it sees, and requests digests once a second', t => {
  let isLagging = false
  const a = bench(() => isLagging)
  isLagging = true
  const count = digestsWhileDiffering(a)
  t.true(Math.abs(count - 10_000 / DIGEST_LAGGING_MS) <= 1, `${count} digests in 10 s`)
  for (let n = 0; n < 5; n += 1) a.step({ type: 'ask', peers: ['b'] })
  t.is(a.sent.length, 1)
})

test('after news one peer is asked sooner, whom it may not have reached', t => {
  const a = bench()
  a.get(b, [rowOf('b', SPECS, 'k', 'new')], 0, true)
  a.pass(LATE * DIGEST_NEWS_MS)
  t.is(digests(a), 1)
  a.get(b, [rowOf('b', SPECS, 'k', 'new')], 0, true)
  a.pass(LATE * DIGEST_NEWS_MS)
  t.is(digests(a), 0, 'it is not news any more')
})

for (const whose of ['its own', 'that of others']) {
  test(`while much news is under way, ${whose}, differences are looked for once a second, and quickly after it`, t => {
    const a = bench()
    for (let n = 0; n < 10; n += 1) {
      const rows = Array.from({ length: FLOOD_ROWS }, (_, i) => rowOf('b', SPECS, `k${n}.${i}`, 'new'))
      if (whose === 'its own') a.step({ type: 'write', writes: rows })
      else a.get(b, rows, 0, true)
      a.hear(b, encodeList(SPECS, 0, 0, []))
      a.pass(FLOOD_MS / 2)
    }
    const count = digests(a)
    t.true(Math.abs(count - 5) <= 1, `${count} digests in 5 s`)
    a.pass(FLOOD_MS + 2 * LATE * DIGEST_MS)
    t.true(digests(a) >= HOT_ROUNDS * HOT_PEERS)
  })
}
