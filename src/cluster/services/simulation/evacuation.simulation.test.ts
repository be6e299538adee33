// Draining keeps a stop-first service up. evacuation.simulation.long.test.ts has the deadlines and more seeds.
import test from 'ava'
import { DrainedCluster } from './evacuation.test-kit.ts'

for (const [parallelism, fewest] of [[1, 3], [2, 2], [0, 0]] as const) {
  test(`a drain with parallelism ${parallelism} keeps ${fewest} of 4 tasks in service`, t => {
    const cluster = new DrainedCluster({ replicas: 4, update: { parallelism } })
    cluster.drain()
    cluster.until(() => cluster.tasks().length === 4)
    t.is(cluster.fewest, fewest)
  })
}

test('tasks that wait show why, and stay if the node becomes active again', t => {
  const cluster = new DrainedCluster()
  const errors = () =>
    cluster.empty[0]!.facts.tasks.filter(({ state }) => state === 'running').map(({ error }) => error)
  cluster.set('drain')
  cluster.until(() => cluster.tasks().length === 2)
  t.deepEqual(errors(), Array(2).fill('node is drained; waiting for other tasks of the service to move'))
  const waiting = cluster.tasks()
  cluster.set('active')
  cluster.world.runFor(15_000)
  t.true(waiting.every(({ state }) => state === 'running'))
  t.deepEqual(errors(), ['', '', ''])
})
