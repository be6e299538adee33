// Whole daemons under partitions, crashes, lost files, restores and forced new clusters: acknowledged changes are
// linearizable and survive, no address in use changes, and no volume is lost. history.test-kit.ts lists the variables
// that choose other histories.
import { readFileSync } from 'node:fs'
import test from 'ava'
import { checkHistory, FIRST_SEED, REPLAY, stepsIn } from './history.test-kit.ts'
import { STATE, StateOperator } from './state-operator.test-kit.ts'

const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? 6)

if (REPLAY !== undefined) {
  test.serial(`the history in ${REPLAY}`, t => checkHistory(t, STATE, FIRST_SEED, () => stepsIn(readFileSync(REPLAY!, 'utf8'))))
} else {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
    test.serial(`the cluster state survives faults with seed ${seed}`, t =>
      checkHistory(t, STATE, seed, cluster => new StateOperator(cluster, seed).steps()))
  }
}
