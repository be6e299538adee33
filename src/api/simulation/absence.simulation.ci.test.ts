// Whole daemons, of which some are away while keys, managers and addresses change. The first line of each history states
// its rule. absence.simulation.long.test.ts has the long and the random ones.
import { readdirSync, readFileSync } from 'node:fs'
import test from 'ava'
import { checkHistory, stepsIn } from './history.test-kit.ts'
import { ABSENCE_HISTORIES } from './kinds.test-kit.ts'

const HISTORIES = `${import.meta.dirname}/absences`

for (const name of readdirSync(HISTORIES).filter(one => !one.endsWith('.long.txt'))) {
  const text = readFileSync(`${HISTORIES}/${name}`, 'utf8')
  test.serial(`${name}: ${text.slice(2, text.indexOf('\n'))}`, t =>
    checkHistory(t, ABSENCE_HISTORIES, 1, () => stepsIn(text)))
}
