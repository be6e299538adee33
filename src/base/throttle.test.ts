// What many changes ask for is done at the first of them, or soon, and not more often than is good.
import test from 'ava'
import { FakeClock } from './fake-clock.test-kit.ts'
import { Throttle } from './throttle.ts'

const GAP_MS = 10
const GAP_MAX_MS = 20

/** @param tookMs what the work takes */
function throttleOf(tookMs = 1, work: (throttle: Throttle) => void = () => {}) {
  const clock = new FakeClock(1000)
  const doneMs: number[] = []
  let alarm: { atMs: number; ring: () => void } | null = null
  const throttle: Throttle = new Throttle(clock, () => {
    doneMs.push(clock.nowMs())
    clock.advance(tookMs)
    work(throttle)
  }, { times: 2, minMs: GAP_MS, maxMs: GAP_MAX_MS }, {
    set(inMs, ring) { alarm = { atMs: clock.nowMs() + inMs, ring } },
    clear() { alarm = null },
  })
  return {
    doneMs, throttle,
    goOn(byMs: number): void {
      for (let ms = 0; ms < byMs; ms += 1) {
        clock.advance(1)
        const due = alarm
        if (due === null || due.atMs > clock.nowMs()) continue
        alarm = null
        due.ring()
      }
    },
  }
}

test('what is asked for after a rest is done at once', t => {
  const { doneMs, goOn, throttle } = throttleOf()
  throttle.call()
  t.deepEqual(doneMs, [1000])
  goOn(500)
  throttle.call()
  t.deepEqual(doneMs, [1000, 1501])
  goOn(500)
  t.is(doneMs.length, 2, 'and not once more')
})

test('all that is asked for within the gap is done once, when it is over', t => {
  const { doneMs, goOn, throttle } = throttleOf()
  throttle.call()
  for (let n = 0; n < 5; n += 1) throttle.call()
  t.true(throttle.isAwaited)
  goOn(GAP_MS - 1)
  t.is(doneMs.length, 1)
  goOn(1)
  t.deepEqual(doneMs, [1000, 1001 + GAP_MS])
  t.false(throttle.isAwaited)
})

test('a stream of changes is answered for as long as it lasts', t => {
  const { doneMs, goOn, throttle } = throttleOf()
  for (let n = 0; n < 1000; n += 1) {
    throttle.call()
    goOn(1)
  }
  t.true(doneMs.length > 80, `${doneMs.length} times`)
  t.true(doneMs.every((ms, n) => n === 0 || ms - doneMs[n - 1]! >= GAP_MS), doneMs.join())
})

const gaps: [tookMs: number, gapMs: number][] = [
  [1, GAP_MS], [8, 16], [40, GAP_MAX_MS],
]
for (const [tookMs, gapMs] of gaps) {
  test(`after work of ${tookMs} ms there is a gap of ${gapMs} ms`, t => {
    const { doneMs, goOn, throttle } = throttleOf(tookMs)
    throttle.call()
    throttle.call()
    goOn(gapMs - 1)
    t.is(doneMs.length, 1)
    goOn(1)
    t.is(doneMs.length, 2)
  })
}

test('work that asks for itself is done again after the gap, not within itself', t => {
  let rest = 2
  const { doneMs, goOn, throttle } = throttleOf(1, self => { if (rest-- > 0) self.call() })
  throttle.call()
  t.is(doneMs.length, 1)
  goOn(100)
  t.is(doneMs.length, 3)
})

test('work that fails is done again when it is asked for', t => {
  let isFirst = true
  const { doneMs, goOn, throttle } = throttleOf(1, () => {
    if (!isFirst) return
    isFirst = false
    throw new Error('no')
  })
  t.throws(() => throttle.call(), { message: 'no' })
  throttle.call()
  goOn(GAP_MS)
  t.is(doneMs.length, 2)
})

test('nothing is done after the end', t => {
  const { doneMs, goOn, throttle } = throttleOf()
  throttle.call()
  throttle.call()
  throttle.close()
  throttle.call()
  goOn(100)
  t.is(doneMs.length, 1)
  t.false(throttle.isAwaited)
})

test('of two times that are asked for the earlier counts, but the rest comes first', t => {
  const { doneMs, goOn, throttle } = throttleOf()
  throttle.callIn(50)
  throttle.callIn(5)
  throttle.callIn(30)
  t.deepEqual(doneMs, [], 'never within the call')
  goOn(100)
  t.deepEqual(doneMs, [1005])
  throttle.rest(40)
  throttle.callIn(5)
  goOn(39)
  t.is(doneMs.length, 1)
  goOn(1)
  t.is(doneMs.length, 2)
  throttle.callIn(50)
  throttle.cancel()
  goOn(100)
  t.is(doneMs.length, 2)
})
