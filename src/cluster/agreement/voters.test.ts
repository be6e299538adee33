import test from 'ava'
import { EPOCH_POSITIONS } from '../tables/log-order.ts'
import type { VotersRow } from './messages.ts'
import { votersOf } from './voters.test-kit.ts'
import { checkRemaining, newEpoch, nextStarts, nextVoters } from './voters.ts'

const NOW_MS = Date.UTC(2027, 0, 1)
const YEAR_MS = 365 * 86_400_000

function force(row: VotersRow, atMs: number, chance: number): VotersRow {
  const parts = { electorate: () => ({}), random: () => chance, rows: { latestStampMs: atMs }, votersRow: () => row }
  return newEpoch(parts as never, row.position, row.position)
}

test('the later of two forced clusters has the higher position, also in a cluster that was forced before', t => {
  let row: VotersRow = { position: 7, voters: [], starts: [{ position: 1, after: 0, ms: NOW_MS }] }
  for (let atMs = NOW_MS; atMs < NOW_MS + 300_000; atMs += 60_000) {
    const [earlier, later] = [force(row, atMs, 1_023_999), force(row, atMs + 2000, 0)]
    t.true(earlier.position >= row.position + 2 * EPOCH_POSITIONS)
    t.true(later.position > earlier.position)
    row = later
  }
})

test('an epoch is far above the previous one, whatever the clock shows', t => {
  let row: VotersRow = { position: 7, voters: [] }
  for (const atMs of [NOW_MS, 0, NOW_MS + 8000 * YEAR_MS, NOW_MS, NOW_MS + 9000 * YEAR_MS]) {
    const next = force(row, atMs, 5)
    t.true(next.position >= row.position + 2 * EPOCH_POSITIONS)
    t.true(Number.isSafeInteger(next.position))
    row = next
  }
})

test('a manager adds only itself, and three to nine managers vote', t => {
  const next = (names: string, excluded = '', isEnabled = true) => {
    const electorate = { isEnabled, managers: [...'abcdez'], isExcluded: (node: string) => excluded.includes(node) }
    return nextVoters(votersOf(names), electorate as never, 'b', votersOf('b')[0]!).map(({ node }) => node).join('')
  }
  t.deepEqual([next('acd'), next('abcd', 'c'), next('abcd', 'b'), next('acdefghij')], ['abcd', 'abd', 'acd',
    'acdefghij'])
  t.deepEqual([next('abc', 'c'), next('abc', '', false)], ['', ''])
})

test('a voter that is up may go only if the others keep a majority', t => {
  const check = (after: string, down: string) => () =>
    checkRemaining({ isDown: node => down.includes(node), nameOf: String }, votersOf('abcd'), votersOf(after))
  t.throws(check('abc', 'bc'), { message: /without manager d, .* remove b, c$/ })
  for (const allowed of [check('abc', 'c'), check('abc', 'bcd'), check('', 'bc')]) t.notThrows(allowed)
})

test('the order starts when all nodes can read positions, and again whenever voting starts', t => {
  const [old, added] = [{ position: 1, after: 0, ms: 1 }, { position: 9, after: 8, ms: 5 }]
  const next = (starts, allowsPositions, names, begins?) =>
    nextStarts({ votersRow: () => ({ starts }), rows: { latestStampMs: 5 } }, { allowsPositions }, 9, votersOf(names),
      begins)
  t.deepEqual([next(undefined, true, 'abc'), next([old], null, 'abc'), next([old], true, 'abc', true)], [[added], [old],
    [old, added]])
  for (const none of [next(undefined, null, 'abc'), next(undefined, true, ''), next([old], false, 'abc')])
    t.is(none, undefined)
})
