// A node may decide only if it has heard from most of the cluster.
import test from 'ava'
import type { Contact } from '../../mesh/contact.ts'
import type { NodeFact } from '../facts.ts'
import { Majority, repliesNeeded, SAMPLE_SPARES, STEADY_MS } from './majority.ts'
import { nodeOf } from '../services.test-kit.ts'

const NOW_MS = 100_000
const ASKED_MS = NOW_MS - 300
const HERE: Contact = { heardMs: NOW_MS - 100, steadySinceMs: -Infinity, isNear: true,
  isDoubtful: false, hasLeft: false }
const SUSPECT = { ...HERE, heardMs: NOW_MS - 2000, isDoubtful: true }
const DEAD = { ...HERE, heardMs: NOW_MS - 9000, isDoubtful: true, isNear: false }
const QUIET = { ...HERE, heardMs: ASKED_MS - 1 }
const BACK = { ...HERE, steadySinceMs: NOW_MS - STEADY_MS + 1 }
const LEFT = { ...DEAD, hasLeft: true }
const FAR = { ...HERE, isNear: false }

const others = (...contacts: Contact[]): NodeFact[] => contacts.map((contact, n) =>
  nodeOf(`n${n + 2}`, { contact, isAlive: contact !== DEAD && contact !== LEFT }))

type Row = [name: string, others: NodeFact[], isSeen: boolean, isHeard: boolean]
const rows: Row[] = [
  ['a single node', [], true, true],
  ['two nodes', others(HERE), true, true],
  ['two nodes, one is gone: there is no majority', others(DEAD), false, false],
  ['three, one is gone', others(HERE, DEAD), true, true],
  ['three, one is gone and the other is suspected', others(SUSPECT, DEAD), false, false],
  ['three, one is gone and the other has not spoken since', others(QUIET, DEAD), true, false],
  ['three, one is back and the other perhaps about to be', others(BACK, DEAD), true, false],
  ['four, half of them are gone', others(HERE, DEAD, DEAD), false, false],
  ['five, two are gone', others(HERE, HERE, DEAD, DEAD), true, true],
  ['five, three are gone', others(HERE, DEAD, DEAD, DEAD), false, false],
  ['five of which three have left', others(HERE, LEFT, LEFT, LEFT), true, true],
  ['five of which three have left, and the other is gone', others(DEAD, LEFT, LEFT, LEFT), false,
    false],
  ['forty, of which some are listened to', others(...Array.from({ length: 16 }, () => HERE),
    ...Array.from({ length: 23 }, () => FAR)), true, true],
  ['forty, and most of those that are listened to were silent a moment ago',
    others(...Array.from({ length: 7 }, () => HERE), ...Array.from({ length: 9 }, () => BACK),
      ...Array.from({ length: 23 }, () => FAR)), true, false],
]
for (const [name, nodes, isSeen, isHeard] of rows) {
  test(`majority: ${name}`, t => {
    const majority = new Majority([nodeOf('n1'), ...nodes], 'n1', NOW_MS)
    t.is(majority.isSeen, isSeen)
    t.is(majority.isHeardSince(ASKED_MS), isHeard)
  })
}

/** 500 nodes, of which those with these IDs have replied. */
function largeMajority(self: string, replied: readonly string[]): Majority {
  const heard = new Set(replied)
  const ids = Array.from({ length: 500 }, (_, n) => `n${n}`)
  const nodes = ids.map(id => nodeOf(id, { contact: { ...heard.has(id) ? HERE : QUIET, isNear: false } }))
  return new Majority(nodes, self, NOW_MS)
}

test('majority: in a large cluster nearly all of the sample must reply, or else half of the nodes', t => {
  const sample = largeMajority('n0', []).unheardSince(ASKED_MS, 'sample')
  const isHeard = (replied: readonly string[]): boolean => largeMajority('n0', replied).isHeardSince(ASKED_MS)
  t.true(isHeard(sample.slice(SAMPLE_SPARES)))
  const tooFew = sample.slice(SAMPLE_SPARES + 1)
  const rest = largeMajority('n0', sample).unheardSince(ASKED_MS, 'all')
  t.false(isHeard([...tooFew, ...rest.slice(0, 249 - tooFew.length)]))
  t.true(isHeard([...tooFew, ...rest.slice(0, 250 - tooFew.length)]))
})

test('majority: no node of a half that has just been cut off finds its sample there', t => {
  for (const isInside of [(n: number) => n < 250, (n: number) => n % 2 === 0]) {
    const side = Array.from({ length: 500 }, (_, n) => n).filter(isInside).map(n => `n${n}`)
    t.deepEqual(side.filter(self => largeMajority(self, side).isHeardSince(ASKED_MS)), [])
  }
})

test('majority: the sample stays small, and a minority contains it with a chance of at most 2^-64', t => {
  const choose = (n: number, k: number): bigint => k < 0 || k > n ? 0n : k === 0 ? 1n : choose(n - 1, k - 1) * BigInt(n) / BigInt(k)
  for (const nodes of [3, 4, 9, 25, 100, 101, 200, 500, 4096]) {
    t.true(repliesNeeded(nodes, nodes - 1) + SAMPLE_SPARES < 100)
    for (const pool of [nodes - 1, Math.floor(nodes * 2 / 3), Math.floor(nodes / 2)]) {
      const needed = repliesNeeded(nodes, pool)
      const size = Math.min(pool, needed + SAMPLE_SPARES)
      const inside = Math.floor(nodes / 2) - 1
      let ways = 0n
      for (let n = needed; n <= size; n += 1) ways += choose(inside, n) * choose(pool - inside, size - n)
      t.true(ways << 64n <= choose(pool, size), `${pool} of ${nodes} nodes`)
    }
  }
})
