import test from 'ava'
import { monotonicOffsetMs } from './clock.ts'

test('preemption between two clock reads does not shift the offset', t => {
  let ms = 0
  const stallsMs = [4, 0, 2]
  t.is(monotonicOffsetMs(() => 1000 + ms, () => ms += stallsMs.shift() ?? 1), 1000)
})
