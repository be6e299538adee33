import test from 'ava'
import { ROUND_TRIP_SAMPLES, RoundTrips } from './round-trips.ts'

const LEAST_MS = 150
const MOST_MS = 1000

function tripsOf(samples: (number | 'lost')[]): RoundTrips {
  const trips = new RoundTrips()
  for (const sample of samples) {
    if (sample === 'lost') trips.addLost()
    else trips.add(sample)
  }
  return trips
}

test('before the first sample nothing is known', t => {
  const trips = new RoundTrips()
  t.false(trips.hasLoss)
  t.is(trips.timeoutMs(LEAST_MS, MOST_MS), MOST_MS)
})

test('round trips are smoothed by an eighth, jitter by a sixteenth, and a loss moves neither', t => {
  t.is(tripsOf([8, 'lost', 16, 16]).timeoutMs(0, MOST_MS), 3 * 9.875 + 4 * 0.46875)
})

test('an old loss is forgotten', t => {
  const trips = tripsOf([1, 'lost', ...Array.from({ length: ROUND_TRIP_SAMPLES - 1 }, () => 5)])
  t.true(trips.hasLoss)
  trips.add(5)
  t.false(trips.hasLoss)
})

const timeouts: [name: string, samples: number[], timeoutMs: number][] = [
  ['a near member is given the least', [0.2, 0.2], LEAST_MS],
  ['three round trips', [100], 300],
  ['and four times the jitter', [100, 180], 350],
  ['never more than the most', [900], MOST_MS],
]
for (const [name, samples, timeoutMs] of timeouts) {
  test(`time-out: ${name}`, t => {
    t.is(tripsOf(samples).timeoutMs(LEAST_MS, MOST_MS), timeoutMs)
  })
}
