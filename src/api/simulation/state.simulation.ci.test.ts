// Whole daemons under partitions, crashes, lost files, restores and forced new clusters: acknowledged changes are
// linearizable and survive, no address in use changes, and no volume is lost. history.test-kit.ts lists the variables
// that choose other histories.
import { readdirSync, readFileSync } from 'node:fs'
import test from 'ava'
import { sized, soakSized } from '../../base/sizes.test-kit.ts'
import { checkHistory, FIRST_SEED, REPLAY, stepsIn } from './history.test-kit.ts'
import { STATE_HISTORIES } from './kinds.test-kit.ts'
import { checkVerdicts } from './outage-operator.test-kit.ts'

const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? sized(1, soakSized(2, 4)))
const HISTORIES = `${import.meta.dirname}/histories`

if (REPLAY !== undefined) {
  test.serial(`the history in ${REPLAY}`, t =>
    checkHistory(t, STATE_HISTORIES, FIRST_SEED, () => stepsIn(readFileSync(REPLAY!, 'utf8'))))
} else {
  // Each has found a real or a planted bug. Its first line states the rule.
  for (const name of process.env['SIMULATION_SEED'] === undefined ? readdirSync(HISTORIES) : []) {
    const text = readFileSync(`${HISTORIES}/${name}`, 'utf8')
    test.serial(`${name}: ${text.slice(2, text.indexOf('\n'))}`, t =>
      checkHistory(t, STATE_HISTORIES, 1, () => stepsIn(text)))
  }
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
    test.serial(`the cluster state survives faults with seed ${seed}`, t => STATE_HISTORIES.checkSeed(t, seed))
  }
  test.serial('the histories reach outages, and recover', t => checkVerdicts(t, SEEDS))
}
