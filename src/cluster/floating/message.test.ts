import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { decodeFloating, encodeFloating, ENTRIES_MAX } from './message.ts'

const head = { from: 'n'.repeat(25), round: 1_800_000_000_000 }
const address = 'fd00:1111:2222:3333:4444:5555:6666:7777'
const MESSAGES = [
  { ...head, kind: 'request', claims: Array(ENTRIES_MAX).fill({ address, seconds: 3600, heldSinceMs: head.round }) },
  { ...head, kind: 'reply', voters: 3, results: [{ address: '192.0.2.1', verdict: 'renewed', canHold: true }] },
]

test('a message is read as it was written, and fits into a datagram', t => {
  for (const message of MESSAGES) {
    t.deepEqual(decodeFloating(encodeFloating(message)), message)
    t.true(encodeFloating(message).length < 1100)
  }
})

test('a damaged message is refused, or has only valid values', t => {
  const random = makeRandom(1)
  for (let n = 0; n < 5000; n++) {
    const whole = encodeFloating(MESSAGES[n % 2])
    t.is(decodeFloating(whole.subarray(0, pick(random, whole.length))), null)
    whole[pick(random, Math.min(whole.length, 90))] = pick(random, 256)
    const message = decodeFloating(whole)
    if (message === null) continue
    t.deepEqual(decodeFloating(encodeFloating(message)), message)
    t.true(message.claims?.every(({ seconds }) => seconds <= 3600) ?? message.results.every(({ verdict }) => verdict))
  }
})
