// Histories of overlapping commands, with fixed seeds. SIMULATION_SEED and SIMULATION_SEEDS choose others.
import test from 'ava'
import { soakSized } from '../../../base/sizes.test-kit.ts'
import { checkUpdateHistories } from './update-history.test-kit.ts'

const FIRST = Number(process.env['SIMULATION_SEED'] ?? 1)
const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(50, 500))
const SEEDS_PER_TEST = 500

for (let first = FIRST; first < FIRST + SEEDS; first += SEEDS_PER_TEST) {
  const count = Math.min(SEEDS_PER_TEST, FIRST + SEEDS - first)
  test.serial(`overlapping commands: ${count} histories from seed ${first} keep the invariants`,
    t => checkUpdateHistories(t, first, count))
}
