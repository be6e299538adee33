// Thousands of histories of clusters that replicate tables, with fixed seeds. SIMULATION_SEED sets the first seed of
// the second range, and `scripts/simulate` runs any number of random seeds.
import test from 'ava'
import { checkSeeds } from '../simulation/seeds.test-kit.ts'
import { TABLE_HISTORIES } from './scenario.test-kit.ts'

const COUNT = 2000
const FRESH = Number(process.env['SIMULATION_SEED'] ?? 638_233_131)

for (const [name, first] of [['known', 1], ['fresh', FRESH]] as const) {
  test.serial(`${COUNT} ${name} histories end well, from seed ${first}`,
    t => checkSeeds(t, TABLE_HISTORIES, first, COUNT))
}
