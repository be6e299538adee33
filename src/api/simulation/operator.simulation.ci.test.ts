// Random operator commands on whole daemons: no data disappears, and no task starts without its data, unless that very
// command announced it. history.test-kit.ts lists the variables that choose other histories.
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import test from 'ava'
import { sized, soakSized } from '../../base/sizes.test-kit.ts'
import { journalPath } from './application.test-kit.ts'
import { checkHistory, FIRST_SEED, REPLAY, runHistory, stepsIn } from './history.test-kit.ts'
import { VOLUME_HISTORIES } from './kinds.test-kit.ts'
import { checkVerdicts } from './outage-operator.test-kit.ts'
import { SHORTFALL_KINDS } from './shortfalls.test-kit.ts'

const HISTORIES = new URL('volume-histories/', import.meta.url)
const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? sized(1, soakSized(3, 12)))

if (REPLAY !== undefined) {
  test.serial(`the history in ${REPLAY}`, t =>
    checkHistory(t, VOLUME_HISTORIES, FIRST_SEED, () => stepsIn(readFileSync(REPLAY!, 'utf8'))))
} else {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
    test.serial(`volumes keep their data with seed ${seed}`, t => VOLUME_HISTORIES.checkSeed(t, seed))
  }
  const kinds = FIRST_SEED === 1 && SEEDS >= 3 ? SHORTFALL_KINDS : []
  test.serial('the histories reach outages, and recover', t => checkVerdicts(t, SEEDS, kinds))
}

for (const name of readdirSync(HISTORIES)) {
  test.serial(`volumes keep their data in the history ${name}`, t =>
    checkHistory(t, VOLUME_HISTORIES, 1, () => stepsIn(readFileSync(new URL(name, HISTORIES), 'utf8'))))
}

test.serial('the checker notices data that disappears, and a task that starts without it', async t => {
  const { transcript } = await runHistory(VOLUME_HISTORIES, 1, function*({ hosts: [host] }) {
    yield 'node1: service create -d --name db --mount type=volume,src=pgdata,dst=/mnt/data -- sleep 600'
    yield 'node1: !wait 30'
    yield 'node1: !power-off'
    rmSync(journalPath(host!, 'pgdata'))
    yield 'node1: !start'
  }, /^(?:data lost|empty start):/)
  t.deepEqual(transcript.flatMap(line => /VIOLATION ([^:]+)/.exec(line)?.[1] ?? []), ['data lost', 'empty start'])
})
