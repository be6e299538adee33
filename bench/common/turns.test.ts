import test from 'ava'
import { makeRandom } from '../../src/base/prng.ts'
import { estimate, ratios } from './statistics.ts'
import { takeTurns } from './turns.ts'

test('turns resolve 5% on a machine whose speed halves meanwhile', async t => {
  let speed = 2
  const [faster, slower] = await takeTurns([1.05, 1], 100, async rate => rate * (speed -= 0.005), makeRandom(1))
  const { high, low } = estimate(ratios(faster, slower))
  t.true(low > 1.04 && high < 1.06, `${low} to ${high}`)
})

test('every subject runs once in each turn, in changing order', async t => {
  const orders = Array.from({ length: 60 }, () => '')
  await takeTurns(['a', 'b', 'c'], orders.length, async (name, turn) => orders[turn] += name, makeRandom(1))
  t.deepEqual([...new Set(orders)].sort(), ['abc', 'acb', 'bac', 'bca', 'cab', 'cba'])
})
