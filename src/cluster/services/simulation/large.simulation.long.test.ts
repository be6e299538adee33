// The tables hold 50,000 tasks with a network and a published port, however often those are replaced.
// alone: it reports the memory and CPU time of its process
import test from 'ava'
import { soakSized } from '../../../base/sizes.test-kit.ts'
import { TOMBSTONES_MAX } from '../../tables/expiry.ts'
import { ROWS_MAX } from '../../tables/replica.ts'
import { HISTORY_TOTAL_MAX } from '../placement/restarts.ts'
import { LargeCluster } from './large-cluster.test-kit.ts'

const WORKERS = 50
const REPLICAS = 1000
const TASKS = WORKERS * REPLICAS
/** The second one fills the history and the tombstones, so the third shows whether the tables still grow. */
const UPDATES = soakSized(3, 6)
const ROUNDS_MAX = 20

const cluster = new LargeCluster(WORKERS)

/** Each step continues from the one before. */
function step(title: string, run: (t) => void): void {
  test.serial(`50,000 tasks: ${title}`, t => {
    run(t)
    const { rows, tombstones } = cluster.manager.tables.sizes()
    const { system, user } = process.cpuUsage()
    t.log(`${rows} rows, ${cluster.facts.tasks.size} of tasks, ${tombstones} deleted; `
      + `${Math.round(process.memoryUsage.rss() / 1e6)} MB, ${Math.round((system + user) / 1e6)} s of CPU time`)
    t.true(rows < 0.8 * ROWS_MAX)
    t.true(cluster.facts.tasks.size <= 2 * TASKS + HISTORY_TOTAL_MAX)
  })
}

for (let version = 1; version <= 1 + UPDATES; version += 1) {
  step(`version ${version} runs`, t => {
    t.true(cluster.deploy(REPLICAS, version, ROUNDS_MAX))
    t.is([...cluster.workers.values()].reduce((sum, { starts }) => sum + starts, 0), version * TASKS)
  })
}

step('a node that joins gets them all', t => {
  cluster.join('late')
  t.true(cluster.converge(300_000))
  for (const { tables } of cluster.holders) {
    t.like(tables.counters, { rowsFull: 0, ownerFull: 0 })
    t.is(tables.sizes().tombstones, TOMBSTONES_MAX)
    t.is([...tables.rows('endpoint')].length, 2 * TASKS)
  }
})
