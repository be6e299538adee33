// Random operator commands on whole daemons: no data disappears, and no task starts without its data, unless that very
// command announced it. These variables choose other histories:
//   SIMULATION_SEED, SIMULATION_SEEDS   the first seed, and their number
//   SIMULATION_MOVES                    the length of a history; a move has one or more steps
//   SIMULATION_REPLAY=FILE              takes the steps of a printed history instead, with the first seed
//   SIMULATION_SHRINK=1                 shortens a history that fails
//   SIMULATION_IGNORE=REGEXP            continues after these violations
//   SIMULATION_PRINT=1                  prints the histories that pass too
//   SIMULATION_LOG=LEVEL                prints the logs of the daemons
import { readFileSync, rmSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { journalPath } from './application.test-kit.ts'
import type { Cluster } from './cluster.test-kit.ts'
import { runHistory, shrink, stepsIn } from './history.test-kit.ts'
import { Operator } from './operator.test-kit.ts'

const { env } = process
const FIRST = Number(env['SIMULATION_SEED'] ?? 1)
const SEEDS = Number(env['SIMULATION_SEEDS'] ?? 12)
const MOVES = Number(env['SIMULATION_MOVES'] ?? 20)
const REPLAY = env['SIMULATION_REPLAY']
const IGNORED = env['SIMULATION_IGNORE'] === undefined ? undefined : new RegExp(env['SIMULATION_IGNORE'])

async function check(t: ExecutionContext, seed: number, script: (cluster: Cluster) => Iterable<string>): Promise<void> {
  let history = await runHistory(seed, script, IGNORED)
  if (history.violation !== null && env['SIMULATION_SHRINK'] === '1') history = await shrink(history, IGNORED)
  if (history.violation !== null || env['SIMULATION_PRINT'] === '1') t.log(history.transcript.join('\n'))
  if (history.violation === null) t.pass()
  else
    t.fail(`${history.violation}; repeat it with SIMULATION_SEED=${seed} SIMULATION_SEEDS=1 SIMULATION_MOVES=${MOVES}`)
}

if (REPLAY !== undefined) {
  test.serial(`the history in ${REPLAY}`, t => check(t, FIRST, () => stepsIn(readFileSync(REPLAY, 'utf8'))))
} else {
  for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
    test.serial(`volumes keep their data with seed ${seed}`, t =>
      check(t, seed, cluster => new Operator(cluster, seed).steps(MOVES)))
  }
}

test.serial('the checker notices data that disappears, and a task that starts without it', async t => {
  const { transcript } = await runHistory(1, function*({ hosts: [host] }) {
    yield 'node1: service create -d --name db --mount type=volume,src=pgdata,dst=/mnt/data -- sleep 600'
    yield 'node1: !wait 30'
    yield 'node1: !power-off'
    rmSync(journalPath(host!, 'pgdata'))
    yield 'node1: !start'
  }, /^(?:data lost|empty start):/)
  t.deepEqual(transcript.flatMap(line => /VIOLATION ([^:]+)/.exec(line)?.[1] ?? []), ['data lost', 'empty start'])
})
