// Lists of tasks show every service, so the work for one must not grow with the cluster.
import test from 'ava'
import { nodeOf, serviceOf, taskOf } from '../../../cluster/services/services.test-kit.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { serviceTaskViews } from './show.ts'

test('the tasks of a replicated service are shown without reading the nodes that have none', t => {
  const records = new ClusterRecords()
  const service = serviceOf('web', 1)
  const read = new Set<string>()
  for (const id of ['n1', 'n2', 'n3']) {
    records.facts.nodes.set(id, new Proxy(nodeOf(id, { level: 9 }), {
      get: (node, key) => read.add(id) && Reflect.get(node, key),
    }))
  }
  records.facts.services.set('web', service)
  records.facts.tasks.set('n2/t', taskOf('web.1@n2'))
  read.clear()
  t.like(serviceTaskViews(records, { ...service, name: 'web', createdAt: 0, updatedAt: 0 }), [{ state: 'running' }])
  t.deepEqual([...read], ['n2'])
})
