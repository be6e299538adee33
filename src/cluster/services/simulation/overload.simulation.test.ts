// Clusters that are short of CPU.
import test from 'ava'
import { BusyCluster } from './overload.test-kit.ts'

test('nine nodes that share one core start each task of a new service once', t => {
  const work = new BusyCluster(1, 9, 1).create(200)
  t.like(work, { starts: 200, stops: 0 })
  t.true(work.claims <= 220, `${work.claims} claims`)
  t.true(work.megabytes < 10, `${work.megabytes} MB`)
})
