// `scripts/simulate --guarantees` runs any number of random seeds.
import test from 'ava'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { GUARANTEES_HISTORIES } from './guarantees-history.test-kit.ts'

/** Each missing safeguard shows within the first 10 seeds, but one real bug needed seed 660. */
const SEEDS = 1000
const BATCH = 100

for (let first = 1; first <= SEEDS; first += BATCH) {
  test.serial(`the guarantees hold for seeds ${first} to ${first + BATCH - 1}`, t =>
    checkSeeds(t, GUARANTEES_HISTORIES, first, BATCH))
}
