// Clusters that are short of CPU.
import test from 'ava'
import { BusyCluster } from './overload.test-kit.ts'

test('nine nodes that share one core start each task of a new service once', t => {
  const work = new BusyCluster(1, 9, 1).create(200)
  t.like(work, { starts: 200, stops: 0 })
  t.true(work.claims <= 220, `${work.claims} claims`)
  t.true(work.megabytes < 10, `${work.megabytes} MB`)
})

test('a cluster that has a tenth of its idle CPU time for a minute recovers, and replaces no task', t => {
  const cluster = new BusyCluster(1, 9, 2)
  cluster.create(40)
  cluster.processor.cores = 0.004
  cluster.world.runFor(60_000)
  cluster.processor.cores = 2
  t.true(cluster.world.mesh.converges(20_000))
  t.like(cluster.settle(40), { starts: 40, stops: 0 })
})
