// `scripts/simulate --guarantees` runs any number of random seeds.
import test from 'ava'
import { soakSized } from '../../../base/sizes.test-kit.ts'
import { checkSeeds } from '../../simulation/seeds.test-kit.ts'
import { GUARANTEES_HISTORIES } from './guarantees-history.test-kit.ts'

/** Each missing safeguard shows within the first 10 seeds. */
const SEEDS = soakSized(100, 1000)
const BATCH = 100
/** It has found a bug. */
const REGRESSION_SEED = 660

test.serial(`the guarantees hold for seed ${REGRESSION_SEED}`, t =>
  checkSeeds(t, GUARANTEES_HISTORIES, REGRESSION_SEED, 1))

for (let first = 1; first <= SEEDS; first += BATCH) {
  test.serial(`the guarantees hold for seeds ${first} to ${first + BATCH - 1}`, t =>
    checkSeeds(t, GUARANTEES_HISTORIES, first, BATCH))
}
