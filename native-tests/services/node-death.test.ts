// Services while one of three nodes is dead, and after it has returned.
import { untilEqual, untilWhole } from '../harness/cluster.ts'
import { useLab } from '../harness/lab.ts'
import { untilConverged, untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'
import { killNodeUntilMoved } from './kill-node.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: { failureDetectionMultiplier: 3 } })
const command = ['sleep', '100000']

lab.test('kill -9 of a node: its tasks run elsewhere, and do not move back', async t => {
  await untilEqual(lab)
  await lab.client('node1').createService({ name: 'web', replicas: 3, command })
  t.same((await untilRunning(lab, 'node1', 'web', 3)).map(task => task.node!.name).toSorted(), lab.nodes)
  await lab.client('node1').createService({ name: 'util', mode: 'global', command })
  await untilRunning(lab, 'node1', 'util', 3)
  await untilEqual(lab)
  const moved = await killNodeUntilMoved(lab, 'node3', 'web')
  await lab.daemon('node3', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  t.same((await untilRunning(lab, 'node1', 'util', 3)).map(task => task.node!.name).toSorted(), lab.nodes)
  t.same((await untilConverged(lab, 'web', 3)).map(({ id }) => id).toSorted(), moved.map(({ id }) => id).toSorted())
})

lab.test('a node that is down does not hold up a command, which reports what is pending', async t => {
  await untilEqual(lab)
  await lab.daemon('node3', 'kill')
  await until('node3 is down', async () => (await lab.client('node1').node('node3')).status === 'Down')
  const made = await lab.run('node1', 'tapmesh', 'service', 'create', '-d', '--name', 'late',
    '--mode', 'global', '--', 'sleep', '1000')
  t.equal(made.code, 0)
  t.equal(made.stderr, 'tapmesh: node3 is down: its late task will start when the node returns\n')
  const removed = await lab.run('node1', 'tapmesh', 'service', 'rm', 'util')
  t.equal(removed.code, 0)
  t.match(removed.stderr, /^tapmesh: node3 is down: its tasks of util \(util\..*\) will be reconciled /)
  const logs = await lab.run('node1', 'tapmesh', 'service', 'logs', 'web')
  t.equal(logs.code, 0)
  await lab.daemon('node3', 'start')
  await untilWhole(lab)
  await untilRunning(lab, 'node1', 'late', 3)
  await until('node3 has no task of util', async () =>
    (await lab.client('node3').tasks()).every(({ name }) => !name.startsWith('util.')))
})
