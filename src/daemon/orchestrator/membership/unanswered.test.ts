// Which nodes are probed because they send no frames back.
import test from 'ava'
import { Unanswered } from './unanswered.ts'

const row = (inFrames: number, outFrames: number, vni = 4097) =>
  ({ vni, address: '192.168.56.12', inFrames, outFrames, inOctets: 0, outOctets: 0 })

test('a node that gets frames in two polls and sends none is reported, and then skipped for a minute', t => {
  const unanswered = new Unanswered()
  const named = Array.from({ length: 30 }, (_, n) => unanswered.look([row(7, n * 3), row(0, n * 3, 4098)]).length)
  t.deepEqual(named.flatMap((count, n) => count > 0 ? [n] : []), [2, 14, 26])
})

test('a single client that repeats its SYN is enough', t => {
  const unanswered = new Unanswered()
  const named = Array.from({ length: 6 }, (_, n) => unanswered.look([row(7, n * 3)]).length)
  t.is(named.indexOf(1), 4)
})

test('a node that has replied since it was reported is not skipped', t => {
  const unanswered = new Unanswered()
  const named = Array.from({ length: 7 }, (_, n) => unanswered.look([row(n < 3 ? 0 : 1, n * 5)]).length)
  t.deepEqual(named, [0, 0, 1, 0, 0, 1, 0])
})

test('a node that replies, or that gets only a few broadcasts, is not reported', t => {
  const answering = new Unanswered()
  const idle = new Unanswered()
  for (let n = 0; n < 30; n++) {
    t.deepEqual(answering.look([row(n, n * 100)]), [])
    t.deepEqual(idle.look([row(0, Math.floor(n / 2) * 4)]), [])
  }
})
