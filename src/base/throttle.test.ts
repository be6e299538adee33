import test from 'ava'
import { FakeClock } from './fake-clock.test-kit.ts'
import { Throttle } from './throttle.ts'

function timesOf(ask: (work: Throttle) => void): number[] {
  const clock = new FakeClock()
  const times: number[] = []
  ask(new Throttle(clock, () => times.push(clock.nowMs())))
  clock.advance(1000)
  return times
}

test('work runs once, at the earliest requested time', t => {
  t.deepEqual(timesOf(work => [30, 10, Infinity, 20].forEach(inMs => work.callIn(inMs))), [10])
})

test('canceled work can be requested again, but not after close()', t => {
  for (const [end, times] of [['cancel', [20]], ['close', []]] as const) {
    t.deepEqual(timesOf(work => {
      work.callIn(10)
      work[end]()
      work.callIn(20)
    }), [...times])
  }
})
