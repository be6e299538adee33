// More histories of volumes and disks, in which `doctor` must report every outage. Those of the cluster state and of
// absences have their own release tests. SIMULATION_SEED and SIMULATION_SEEDS choose other seeds.
import test from 'ava'
import { soakSized } from '../../base/sizes.test-kit.ts'
import { DISK_HISTORIES, VOLUME_HISTORIES } from './kinds.test-kit.ts'
import { checkVerdicts } from './outage-operator.test-kit.ts'

const FIRST = Number(process.env['SIMULATION_SEED'] ?? 13)
const SEEDS = Number(process.env['SIMULATION_SEEDS'] ?? soakSized(1, 8))

for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
  test.serial(`volumes keep their data with seed ${seed}`, t => VOLUME_HISTORIES.checkSeed(t, seed))
  test.serial(`the cluster works around broken disks with seed ${seed}`, t => DISK_HISTORIES.checkSeed(t, seed))
}

test.serial('the histories reach outages, and recover', t => checkVerdicts(t, 2 * SEEDS))
