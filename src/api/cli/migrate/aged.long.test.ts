// Swarms that have aged at random, with fixed seeds. SIMULATION_SEED and SIMULATION_SEEDS choose others.
import test from 'ava'
import { soakSized } from '../../../base/sizes.test-kit.ts'
import { checkAgedSwarm } from './aged.test-kit.ts'

const FIRST = Number(process.env['SIMULATION_SEED'] ?? 4)
const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(10, 100))

for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
  test.serial(`an aged Swarm migrates and goes back: seed ${seed}`, checkAgedSwarm, seed)
}
