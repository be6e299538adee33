// Jobs in a cluster with nodes of older releases, and after a node was removed.
import test from 'ava'
import { outcomesRow } from '../../../cluster/services/jobs.ts'
import { TABLE_ROLLOUT } from '../../../cluster/services/rows.ts'
import { bench, input, WEB } from './services.test-kit.ts'

test('a job is refused while a node is below level 3', async t => {
  await t.throwsAsync(bench(true, 2).services.create(input({ mode: 'replicated-job' })),
    { message: /^"job" in service "web" needs feature level 3.* nodes node1, node2, node3$/ })
})

test('slots whose tasks were removed with their node are still listed', async t => {
  const { put, records, services } = bench()
  await services.create(input({ mode: 'replicated-job', replicas: 1024, maxConcurrent: 1 }))
  put(TABLE_ROLLOUT, WEB, outcomesRow(records.facts.services.get(WEB)!, new Map([['1', 'failed'], ['1024', 'complete']])))
  t.deepEqual(services.tasks('web').map(({ slot, state }) => `${slot} ${state}`), ['1 failed', '2 pending', '1024 complete'])
  t.like(services.get('web'), { wanted: 3, completed: 1, job: { failed: 1, total: 1024 } })
})
