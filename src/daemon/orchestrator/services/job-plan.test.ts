// Jobs in a cluster with nodes of older releases, and after a node was removed.
import test from 'ava'
import { OWN_LABELS } from '../../../cluster/features/node-labels.ts'
import { meetsAll } from '../../../cluster/services/spec/constraints.ts'
import { outcomesRow } from '../../../cluster/services/jobs.ts'
import { TABLE_ROLLOUT, TABLE_SERVICE } from '../../../cluster/services/rows.ts'
import { nodeOf } from '../../../cluster/services/services.test-kit.ts'
import { TABLE_NODE } from '../../store/records/shapes.ts'
import { bench, input, WEB } from './services.test-kit.ts'

/** node3 is a worker of an older release. */
function mixedCluster() {
  const lab = bench()
  for (const [id, node] of lab.records.nodes) {
    lab.put(TABLE_NODE, `${id}/self`, { ...node, stamp: 0, ...id === 'n3' ? { role: 'worker' } : { labels: OWN_LABELS } })
  }
  return lab
}

test('a job is refused while a manager runs an older release', async t => {
  await t.throwsAsync(bench().services.create(input({ mode: 'replicated-job' })),
    { message: /not supported by these managers: node1, node2, node3/ })
})

test('an older worker reads a job as a service that it cannot run', async t => {
  const { services, writes } = mixedCluster()
  const { pending } = await services.create(input({ mode: 'global-job' }))
  t.deepEqual(pending, ['node3 runs an older release: its web task will start when the node is upgraded'])
  const { spec } = JSON.parse(new TextDecoder().decode(writes[0]!.find(({ table }) => table === TABLE_SERVICE)!.value!))
  t.like(spec, { mode: 'global', task: { restart: { condition: 'on-failure' } } })
  t.deepEqual([{}, OWN_LABELS].map(labels => meetsAll(spec.task.constraints, nodeOf('n', { labels }))), [false, true])
  t.like(services.get('web'), { job: { total: 2 }, spec: { mode: 'global-job', task: { constraints: [] } } })
})

test('slots whose tasks were removed with their node are still listed', async t => {
  const { put, records, services } = mixedCluster()
  await services.create(input({ mode: 'replicated-job', replicas: 1024, maxConcurrent: 1 }))
  put(TABLE_ROLLOUT, WEB, outcomesRow(records.facts.services.get(WEB)!, new Map([['1', 'failed'], ['1024', 'complete']])))
  t.deepEqual(services.tasks('web').map(({ slot, state }) => `${slot} ${state}`), ['1 failed', '2 pending', '1024 complete'])
  t.like(services.get('web'), { wanted: 3, completed: 1, job: { failed: 1, total: 1024 } })
})
