import test from 'ava'
import { makeAlarm } from './alarm.ts'
import { sleep, systemClock } from './clock.ts'
import { FakeClock } from './fake-clock.test-kit.ts'

test('a periodic timer fires until it is cancelled, also from its own callback', t => {
  const clock = new FakeClock()
  const times: number[] = []
  const cancel = clock.every(10, () => { if (times.push(clock.nowMs()) === 3) cancel() })
  clock.advance(100)
  t.deepEqual(times, [10, 20, 30])
})

test('setting an alarm again moves it', t => {
  const clock = new FakeClock()
  const alarm = makeAlarm(clock)
  const times: number[] = []
  for (const ms of [10, 30]) alarm.set(ms, () => times.push(clock.nowMs()))
  clock.advance(100)
  t.deepEqual(times, [30])
})

test('sleep ends when its time is over or its signal aborts', async t => {
  await sleep(systemClock, 1)
  const clock = new FakeClock()
  const abort = new AbortController()
  const sleeping = sleep(clock, 10, abort.signal)
  abort.abort()
  await Promise.all([sleeping, sleep(clock, 10, abort.signal)])
  t.is(clock.run(100), 0)
})
