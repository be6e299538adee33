// `scripts/simulate --guarantees` runs any number of random seeds.
import test from 'ava'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { GUARANTEES_HISTORIES } from './guarantees-history.test-kit.ts'

const SEEDS = 5000
const BATCH = 100

for (let first = 1; first <= SEEDS; first += BATCH) {
  test.serial(`the guarantees hold for seeds ${first} to ${first + BATCH - 1}`, t =>
    checkSeeds(t, GUARANTEES_HISTORIES, first, BATCH))
}
