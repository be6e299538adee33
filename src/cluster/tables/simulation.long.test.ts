// Histories of clusters that replicate tables, with fixed seeds. `scripts/simulate` runs any number of other seeds.
import test from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { checkSeeds } from '../simulation/seeds.test-kit.ts'
import { TABLE_HISTORIES } from './scenario.test-kit.ts'

const FIRST = Number(process.env['SIMULATION_SEED'] ?? 1)
const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(100, 1000))
/** Each has found a bug. */
const REGRESSION_SEEDS = [200_000_719, 500_007_533, 600_003_345, 1_073_926_933]

test.serial(`the tables converge in ${SEEDS} histories from seed ${FIRST}`, t =>
  checkSeeds(t, TABLE_HISTORIES, FIRST, SEEDS))

for (const seed of REGRESSION_SEEDS) {
  test.serial(`the tables converge with seed ${seed}`, t => checkSeeds(t, TABLE_HISTORIES, seed, 1))
}
