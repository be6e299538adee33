// The histories of the cluster state and of absences, in clusters where every other host runs release 0.4.0.
// history.test-kit.ts lists the variables that choose other histories.
import test from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { ABSENCE, AbsenceOperator } from './absence-operator.test-kit.ts'
import { Cluster } from './cluster.test-kit.ts'
import { checkHistory, FIRST_SEED, runHistory } from './history.test-kit.ts'
import { releasedPrograms } from './host.test-kit.ts'
import { loadRelease } from './release.test-kit.ts'
import { STATE, StateOperator } from './state-operator.test-kit.ts'

const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(2, 4))
const release = await loadRelease('c429ee40')

function install(seed) {
  releasedPrograms.clear()
  for (const n of seed % 2 === 0 ? [2, 4] : [1, 3, 5]) releasedPrograms.set(`node${n}`, release)
}

test.serial('the hosts run different releases', async t => {
  install(0)
  const { transcript } = await runHistory({ Cluster, checkers: [] }, 1,
    () => ['node2: !join manager', 'node1: cluster feature-level'])
  t.regex(transcript.join('\n'), /node1 +9[^]*node2 +8/)
})

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed += 1) {
  test.serial(`the cluster state survives faults with seed ${seed}`, t => {
    install(seed)
    return checkHistory(t, STATE, seed, cluster => new StateOperator(cluster, seed).steps())
  })

  test.serial(`the cluster survives long absences with seed ${seed}`, t => {
    install(seed)
    return checkHistory(t, ABSENCE, seed, cluster => new AbsenceOperator(cluster, seed).steps())
  })
}
