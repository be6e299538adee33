import { setImmediate as turn } from 'node:timers/promises'
import test from 'ava'
import { FakeClock } from './fake-clock.test-kit.ts'
import { until } from './until.ts'

const WAIT = { pollMs: 10, timeoutMs: 25 }

/** The result, and the times of the attempts. */
async function outcomeOf(results: unknown[]): Promise<unknown[]> {
  const clock = new FakeClock()
  const times: number[] = []
  const waiting = until(clock, () => results[times.push(clock.nowMs()) - 1] ?? null, WAIT)
  for (let polls = 0; polls < 10; polls += 1) {
    clock.advance(WAIT.pollMs)
    await turn()
  }
  return [await waiting, times]
}

test('it returns the first result, which may be 0, or null after the timeout', async t => {
  t.deepEqual(await outcomeOf([true]), [true, [0]])
  t.deepEqual(await outcomeOf([false, null, 0]), [0, [0, 10, 20]])
  t.deepEqual(await outcomeOf([]), [null, [0, 10, 20, 30]])
})

test('an attempt during which the process stalls is not the last', async t => {
  const clock = new FakeClock()
  const waiting = until(clock, () => {
    clock.leap(1000)
    return clock.nowMs() > 1000
  }, WAIT)
  clock.advance(WAIT.pollMs)
  t.true(await waiting)
})

test('an abort ends the wait at once', async t => {
  const ending = new AbortController()
  const waiting = until(new FakeClock(), () => false, { ...WAIT, timeoutMs: Infinity, signal: ending.signal })
  ending.abort()
  t.is(await waiting, null)
})
