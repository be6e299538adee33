// A service with --on-node-loss wait, while its node is down and after that node is removed.
import { untilEqual } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 2, peers: 'cluster', timers: { failureDetectionMultiplier: 3 } })

lab.test('a slot waits for a node that is down until the node is removed', async t => {
  const manager = lab.client('node1')
  await untilEqual(lab)
  await manager.updateNode('node1', { availability: 'pause' })
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'db', '--on-node-loss', 'wait', '--', 'sleep', '600')
  t.equal((await untilRunning(lab, 'node1', 'db', 1))[0]!.node!.name, 'node2')
  await manager.updateNode('node1', { availability: 'active' })
  await lab.daemon('node2', 'kill')
  await until('the slot reports why it waits',
    async () => (await manager.serviceTasks('db')).some(({ error }) => error.includes('tapmesh node rm node2')))
  t.match(await lab.tapmesh('node1', 'service', 'ps', '--no-trunc', 'db'), /Pending.*its task may still run on node2/)
  t.same(await manager.tasks(), [])
  await manager.removeNode('node2', true)
  t.equal((await untilRunning(lab, 'node1', 'db', 1))[0]!.node!.name, 'node1')
})
