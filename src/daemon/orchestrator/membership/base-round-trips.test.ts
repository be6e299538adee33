// The round trips that queueing gets.
import test from 'ava'
import { BaseRoundTrips, QUIET_BYTES, SAMPLES_MAX } from './base-round-trips.ts'

function estimates(samplesMs: readonly number[], bytesPerSample: number) {
  const trips = new BaseRoundTrips()
  return samplesMs.map((ms, n) => trips.update(new Map([['a', ms]]), n * bytesPerSample).get('a'))
}

test('a queue of this node does not raise the estimate, but a lasting change does', t => {
  t.deepEqual(estimates([20.2, ...Array(SAMPLES_MAX).fill(60), 30], QUIET_BYTES), [...Array(SAMPLES_MAX).fill(20), 60,
    30])
})

test('a quiet node follows a longer path at once', t => {
  t.deepEqual(estimates([20, 80], 1000), [20, 80])
})

test('nearby nodes, and those that are gone, are left out', t => {
  const trips = new BaseRoundTrips()
  t.deepEqual(trips.update(new Map([['a', 0.4], ['b', 50]]), 0), new Map([['b', 50]]))
  t.deepEqual(trips.update(new Map([['a', 90]]), QUIET_BYTES), new Map())
})
