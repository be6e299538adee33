import test from 'ava'
import { TASK_PHASES } from '../../daemon/store/task-phase.ts'
import { exercisePhases } from './task-phases.test-kit.ts'

const FIRST_SEED = Number(process.env['TAPMESH_SEED'] ?? 1) * 100
const seen = new Set<string>()

for (let seed = FIRST_SEED; seed < FIRST_SEED + 8; seed += 1) {
  test.serial(`every view of a task agrees after random commands and crashes, seed ${seed}`, async t => {
    for (const phase of await exercisePhases(t, seed, 80)) seen.add(phase)
  })
}

test.serial('the seeds have reached every phase', t => {
  t.deepEqual([...seen].sort(), TASK_PHASES.toSorted())
})
