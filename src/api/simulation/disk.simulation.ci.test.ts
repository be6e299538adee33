// Whole daemons on disks that hang, fail and recover: no acknowledged change is lost, the other nodes take over the work,
// and a slow disk expels no node. history.test-kit.ts lists the variables that choose other histories.
import { readdirSync, readFileSync } from 'node:fs'
import test from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { checkHistory, FIRST_SEED, REPLAY, stepsIn } from './history.test-kit.ts'
import { DISK_HISTORIES } from './kinds.test-kit.ts'
import { checkVerdicts } from './outage-operator.test-kit.ts'

const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(1, 4))
const HISTORIES = `${import.meta.dirname}/disks`

if (REPLAY !== undefined) {
  test.serial(`the history in ${REPLAY}`, t =>
    checkHistory(t, DISK_HISTORIES, FIRST_SEED, () => stepsIn(readFileSync(REPLAY!, 'utf8'))))
} else {
  // The first line of each states its rule.
  for (const name of process.env['SIMULATION_SEED'] === undefined ? readdirSync(HISTORIES) : []) {
    const text = readFileSync(`${HISTORIES}/${name}`, 'utf8')
    test.serial(`${name}: ${text.slice(2, text.indexOf('\n'))}`, t =>
      checkHistory(t, DISK_HISTORIES, 1, () => stepsIn(text)))
  }
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
    test.serial(`the cluster works around broken disks with seed ${seed}`, t => DISK_HISTORIES.checkSeed(t, seed))
  }
  test.serial('the histories reach outages, and recover', t => checkVerdicts(t, SEEDS))
}
