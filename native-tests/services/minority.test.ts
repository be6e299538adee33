// A worker that is cut off from a cluster of three nodes.
import { cut, DEATH_DEADLINE_MS, untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilConverged, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 2 } })
const command = ['sleep', '100000']

lab.test('an isolated worker restarts its own task, and starts no other', async t => {
  const [manager, worker] = [lab.client('node1'), lab.client('node3')]
  const running = async () => (await worker.tasks()).filter(({ state }) => state === 'running')
  await untilEqual(lab)
  await manager.updateNode('node3', { role: 'worker' })
  await manager.updateNode('node3', { availability: 'pause' })
  await untilEqual(lab)
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'job', '--mode', 'replicated-job', '--', ...command)
  await untilRunning(lab, 'node1', 'job', 1)
  await manager.updateNode('node3', { availability: 'active' })
  await untilEqual(lab)
  await lab.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--replicas', '3', '--restart-delay', '4s',
    '--', ...command)
  const { name } = (await untilRunning(lab, 'node1', 'web', 3)).find(({ node }) => node!.name === 'node3')!
  await untilEqual(lab)

  await cut(lab, 'node3', true)
  await until('the slots of both other nodes wait',
    async () =>
      (await worker.serviceTasks('web')).filter(({ error }) => error.startsWith('only 1 of 3 nodes')).length === 2,
    DEATH_DEADLINE_MS)
  // The restart delay is longer than the time after which a lost task is replaced.
  const [before] = await running()
  await worker.killTask(before!.id)
  await until('its own task runs again', async () => (await running()).some(({ id }) => id !== before!.id))
  t.same((await worker.tasks()).map(task => task.name.slice(0, name.length)), [name, name])
  t.match(await lab.tapmesh('node3', 'service', 'ps', '--no-trunc', 'job'),
    /Pending.*only 1 of 3 nodes.*tapmesh node rm/)
  t.match((await lab.run('node3', 'tapmesh', 'doctor')).stdout, /this node has no majority of nodes \(1 of 3\)/)
  await until('the majority runs all slots', async () =>
    (await manager.serviceTasks('web'))
      .filter(({ isAway, node, state }) => state === 'running' && !isAway && node!.name !== 'node3').length === 3,
    DEATH_DEADLINE_MS)

  await cut(lab, 'node3', false)
  await untilWhole(lab, lab.nodes, DEATH_DEADLINE_MS)
  await untilConverged(lab, 'web', 3)
})
