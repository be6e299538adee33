// The seeds that follow those of state.simulation.ci.test.ts. SIMULATION_SEED and SIMULATION_SEEDS choose others.
import test from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { STATE_HISTORIES } from './kinds.test-kit.ts'
import { checkVerdicts } from './outage-operator.test-kit.ts'

const FIRST = Number(process.env['SIMULATION_SEED'] ?? 5)
const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(1, 8))

for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
  test.serial(`the cluster state survives faults with seed ${seed}`, t => STATE_HISTORIES.checkSeed(t, seed))
}

test.serial('the histories reach outages, and recover', t => checkVerdicts(t, SEEDS))
