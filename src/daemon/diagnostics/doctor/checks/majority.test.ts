// When doctor calls the disk or the agreement slow.
import test from 'ava'
import { slowness } from './majority.ts'

const textsOf = (latency, failureDetectionMultiplier, isOverloaded = false) =>
  slowness({ cluster: { view: () => ({ latency }) }, config: { timers: { failureDetectionMultiplier } },
    history: { lagShare: () => isOverloaded ? 0.8 : 0.1 } }).map(({ text }) => text)

test('an overloaded daemon blames neither its disk nor the other managers', t => {
  t.deepEqual(textsOf({ diskMs: 990, agreementMs: 4000 }, 1, true), [])
})

test('the limits grow with the failure detection multiplier', t => {
  t.deepEqual(textsOf({ diskMs: 499, agreementMs: 2999 }, 1), [])
  t.deepEqual(textsOf({ diskMs: 500 }, 1), ['a sync of cluster.db takes 500 ms'])
  t.deepEqual(textsOf({ diskMs: 999, agreementMs: 5999 }, 2), [])
  t.deepEqual(textsOf({ agreementMs: 6000 }, 2), ['a change takes 6000 ms to reach a majority'])
})
