import test from 'ava'
import { EPOCH_POSITIONS } from '../tables/log-order.ts'
import type { VotersRow } from './messages.ts'
import { newEpoch } from './voters.ts'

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
