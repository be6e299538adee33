// Histories of overlapping commands, with fixed seeds. SIMULATION_SEED sets the first one.
import test from 'ava'
import { checkUpdateHistories } from './update-history.test-kit.ts'

const FIRST = Number(process.env['SIMULATION_SEED'] ?? 1)
const SEEDS = 2000
const SEEDS_PER_TEST = 500

for (let first = FIRST; first < FIRST + SEEDS; first += SEEDS_PER_TEST) {
  test.serial(`overlapping commands: ${SEEDS_PER_TEST} histories from seed ${first} keep the invariants`,
    t => checkUpdateHistories(t, first, SEEDS_PER_TEST))
}
