import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { decodeFloating, encodeFloating, ENTRIES_MAX } from './message.ts'

const head = { from: 'n'.repeat(25), round: 1_800_000_000_000 }
const address = 'fd00:1111:2222:3333:4444:5555:6666:7777'
const MESSAGES = [
  { ...head, kind: 'request', claims: Array(ENTRIES_MAX).fill({ address, seconds: 3600, heldSinceMs: head.round }) },
  { ...head, kind: 'reply', voters: 3, results: [{ address: '192.0.2.1', verdict: 'renewed', canHold: true }] },
  { ...head, kind: 'request', restartSeconds: 60,
    claims: Array(ENTRIES_MAX).fill({ address, seconds: 3, heldSinceMs: head.round, bestOffer: 0xffff,
      impediments: ['lan', 'task'], isPledged: true }) },
  { ...head, kind: 'reply', restartSeconds: 0, voters: 0,
    results: [{ address, verdict: 'granted', canHold: true, offer: 9, isUnsaved: true }] },
  ...['notice', 'lan'].map(kind => ({ ...head, kind, restartSeconds: 0, addresses: [address, '192.0.2.1'] })),
]

test('a message is read as it was written, and fits into a datagram', t => {
  for (const message of MESSAGES) {
    t.deepEqual(decodeFloating(encodeFloating(message)), message)
    t.true(encodeFloating(message).length < 1100)
  }
})

test('without `restartSeconds`, a message has the layout of feature level 7', t => {
  const hex = message => Buffer.from(encodeFloating({ from: 'n', round: 1, ...message })).toString('hex')
  t.is(hex({ kind: 'request', claims: [{ address: '::1', seconds: 3, heldSinceMs: 2, bestOffer: 5 }] }),
    '4600016e00000000000101033a3a310003000000000002')
  t.is(hex({ kind: 'reply', voters: 3, results: [{ address: '::1', verdict: 'granted', canHold: true, offer: 5 }] }),
    '4601016e000000000001010003033a3a310101')
})

test('a damaged message is refused, or has only valid values', t => {
  const random = makeRandom(1)
  for (let n = 0; n < 5000; n++) {
    const whole = encodeFloating(MESSAGES[n % MESSAGES.length])
    t.is(decodeFloating(whole.subarray(0, pick(random, whole.length))), null)
    whole[pick(random, Math.min(whole.length, 90))] = pick(random, 256)
    const message = decodeFloating(whole)
    if (message === null) continue
    t.deepEqual(decodeFloating(encodeFloating(message)), message)
    t.true(
      message.claims?.every(({ seconds }) => seconds <= 3600) ?? message.results?.every(({ verdict }) => verdict)
        ?? true,
    )
  }
})
