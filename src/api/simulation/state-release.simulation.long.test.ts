// As many histories of state.simulation.ci.test.ts as fit in SIMULATION_MINUTES, from SIMULATION_SEED on.
import test from 'ava'
import { checkHistory, FIRST_SEED } from './history.test-kit.ts'
import { STATE, StateOperator } from './state-operator.test-kit.ts'

const MINUTES = Number(process.env['SIMULATION_MINUTES'] ?? 20)

let next = FIRST_SEED

// One test for each minute, because ava takes a long silence for a hang. Only uptime() follows the real clock.
for (let minute = 1; minute <= Math.ceil(MINUTES); minute += 1) {
  test.serial(`the cluster state survives the faults of minute ${minute}`, async t => {
    try {
      do {
        const seed = next++
        await checkHistory(t, STATE, seed, cluster => new StateOperator(cluster, seed).steps())
      } while (process.uptime() < 60 * Math.min(minute, MINUTES))
    } finally {
      t.log(`${next - FIRST_SEED} seeds so far, from ${FIRST_SEED} to ${next - 1}`)
    }
  })
}
