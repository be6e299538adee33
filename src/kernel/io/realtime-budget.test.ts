// When a packet worker is real-time.
import test from 'ava'
import { RealtimeBudget } from './realtime-budget.ts'

const [FEW, MANY, ONE, LOCAL] = [0b111_1111, 0xf000_000f | 0, 0b100, 0]

/** Returns a function that accounts for one window of 10 ms, and returns whether the worker is then real-time. */
function realtimeWorker() {
  const budget = new RealtimeBudget(50)
  const window = (percent, framesPerSecond, flows = FEW) => {
    budget.account(10_000, percent * 100, framesPerSecond, flows)
    return budget.isRealtime
  }
  window(0, 0)
  return window
}

test('a worker is real-time up to its budget, which is halved with many flows, one, or only local ones', t => {
  t.deepEqual([50, 51].map(percent => realtimeWorker()(percent, 9000)), [true, false])
  for (const flows of [MANY, ONE, LOCAL])
    t.deepEqual([25, 26].map(percent => realtimeWorker()(percent, 9000, flows)), [true, false])
})

test('it returns when the load has clearly fallen', t => {
  const window = realtimeWorker()
  t.deepEqual([window(60, 9000), window(40, 8000), window(35, 7000)], [false, false, true])
})

test('the same frame rate, made cheaper by batching, is tried again only after a second', t => {
  const window = realtimeWorker()
  window(40, 9000, MANY)
  t.is(Array.from({ length: 200 }, () => window(10, 12_000, MANY)).indexOf(true), 99)
})

test('a flood never becomes real-time, and neither does a window that was too long to measure', t => {
  const window = realtimeWorker()
  t.false(Array.from({ length: 500 }, () => window(100, 500_000)).includes(true))
  t.deepEqual([window(0, 0), window(-1, 0), window(-1, 0), window(1, 0)], [true, false, false, true])
})
