// Clusters that are short of CPU.
import test from 'ava'
import { BusyCluster } from './overload.test-kit.ts'

test('nine nodes that share one core start more tasks than a new service has replicas', t => {
  const work = new BusyCluster(1, 9, 1).create(200)
  t.true(work.starts > 210 && work.stops > 10, JSON.stringify(work))
})
