// Whole daemons, of which some are away for days or months: a majority works, no object is lost or comes back, every
// member returns, and removed nodes stay out. history.test-kit.ts lists the variables that choose other histories.
import { readdirSync, readFileSync } from 'node:fs'
import test from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { checkHistory, FIRST_SEED, REPLAY, stepsIn } from './history.test-kit.ts'
import { ABSENCE_HISTORIES } from './kinds.test-kit.ts'
import { checkVerdicts } from './outage-operator.test-kit.ts'

const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(2, 16))
const HISTORIES = `${import.meta.dirname}/absences`

if (REPLAY !== undefined) {
  test.serial(`the history in ${REPLAY}`, t =>
    checkHistory(t, ABSENCE_HISTORIES, FIRST_SEED, () => stepsIn(readFileSync(REPLAY!, 'utf8'))))
} else {
  const names = process.env['SIMULATION_SEED'] === undefined ? readdirSync(HISTORIES) : []
  for (const name of names.filter(one => one.endsWith('.long.txt'))) {
    const text = readFileSync(`${HISTORIES}/${name}`, 'utf8')
    test.serial(`${name}: ${text.slice(2, text.indexOf('\n'))}`, t =>
      checkHistory(t, ABSENCE_HISTORIES, 1, () => stepsIn(text)))
  }
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
    test.serial(`the cluster survives long absences with seed ${seed}`, t => ABSENCE_HISTORIES.checkSeed(t, seed))
  }
  test.serial('the histories reach outages, and recover', t => checkVerdicts(t, SEEDS))
}
