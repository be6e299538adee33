// How many tokens are available at which time.
import test from 'ava'
import { TokenBucket } from './token-bucket.ts'

test('tokens are used up, and refill over time', t => {
  const bucket = new TokenBucket(2, 2)
  t.deepEqual([0, 1, 2, 499, 500, 501, 1000, 1001].map(nowMs => bucket.take(nowMs)),
    [true, true, false, false, true, false, true, false])
})

test('no more tokens accumulate than the bucket holds', t => {
  const bucket = new TokenBucket(10, 3)
  t.true(bucket.take(0, 3))
  t.deepEqual([1, 1, 1, 1].map(count => bucket.take(60_000, count)), [true, true, true, false])
})

test('a request for more than is available takes nothing', t => {
  const bucket = new TokenBucket(1000, 500)
  t.deepEqual([501, 400, 101, 100].map(count => bucket.take(0, count)), [false, true, false, true])
})

test('when the next token is available', t => {
  const bucket = new TokenBucket(4, 1)
  t.is(bucket.nextMs(), -Infinity)
  t.true(bucket.take(1000))
  t.is(bucket.nextMs(), 1250)
  t.false(bucket.take(1249))
  t.true(bucket.take(bucket.nextMs()))
})
