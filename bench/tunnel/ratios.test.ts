import test from 'ava'
import { roundRatiosOf } from './ratios.ts'

const samplesOf = (subject, values) =>
  values.map((value, round) => ({ setting: 'A', row: 'tcp1', subject, round, value, foreignCores: 0 }))

test('ratios pair the samples of one round, and skip rounds without the reference', t => {
  const ratios = roundRatiosOf([
    ...samplesOf('tapmesh', [1, 40, 3, 20, 99]), ...samplesOf('limit', [10, 100, 10, 100]), ...samplesOf('before', [2]),
  ])
  t.deepEqual(ratios.map(({ reference, rounds, quartiles }) => [reference, rounds, quartiles]), [
    ['limit', 4, [0.175, 0.25, 0.325]],
    ['before', 1, [0.5, 0.5, 0.5]],
  ])
})
