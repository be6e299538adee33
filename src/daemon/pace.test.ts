import test from 'ava'
import { FakeClock } from '../base/fake-clock.test-kit.ts'
import { Pace, REST_MAX_MS } from './pace.ts'

/** A thread that has just made a change, for which it worked and waited so long. */
async function after(busyMs: number, waitedMs = 0) {
  const clock = new FakeClock()
  let idleMs = 0
  const pace = new Pace(clock, () => idleMs)
  const work = (ms: number) => clock.advance(ms)
  const wait = (ms: number) => {
    idleMs += ms
    clock.advance(ms)
  }
  await pace.run(async () => {
    work(busyMs)
    wait(waitedMs)
  })
  return { restMs: () => Math.round(pace.restMs), wait, work }
}

test('a change is followed by a rest of 3 for each 7 that the thread was busy, with whatever', async t => {
  const { restMs, wait, work } = await after(70)
  t.is(restMs(), 30)
  wait(20)
  work(35)
  t.is(restMs(), 25)
  wait(25)
  t.is(restMs(), 0)
})

test('a change that has waited itself needs no rest', async t => {
  t.is((await after(10, 500)).restMs(), 0)
})

for (const [tookMs, restMaxMs] of [[10, 60], [5000, REST_MAX_MS]] as const) {
  test(`a thread that is never idle goes on ${restMaxMs} ms after a change of ${tookMs} ms`, async t => {
    const { restMs, work } = await after(tookMs)
    work(restMaxMs - 1)
    t.is(restMs(), 1)
    work(1)
    t.is(restMs(), 0)
  })
}
