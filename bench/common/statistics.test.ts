import test from 'ava'
import { estimate, median, quantile, quartiles, ratios } from './statistics.ts'

const upTo = count => Array.from({ length: count }, (_, n) => count - n)

test('quantiles sort by number and interpolate', t => {
  t.is(median([10, 9, 100]), 10)
  t.is(median([4, 1, 2, 3]), 2.5)
  t.is(quantile(upTo(101), 0.99), 100)
  t.deepEqual(quartiles([5, 1, 3]), [2, 3, 4])
  t.is(median([1, Infinity, Infinity]), Infinity)
  t.is(median([]), NaN)
})

test('the interval of a median has the ranks of the sign test', t => {
  for (const [count, low, high] of [[3, 1, 3], [6, 1, 6], [10, 2, 9], [20, 6, 15], [100, 40, 61], [2000, 956, 1045]]) {
    t.like(estimate(upTo(count)), { low, high }, `${count} values`)
  }
})

test('ratios pair the turns, and omit those without a reference', t => {
  t.deepEqual(ratios([2, 9, 5, 7], [1, 3, 0]), [2, 3])
})
