// How soon a new service responds, and how soon the tasks of a dead node run elsewhere.
import { untilEqual } from '../../native-tests/harness/cluster.ts'
import { useLab } from '../../native-tests/harness/lab.ts'
import { untilRunning } from '../../native-tests/harness/services.ts'
import { createUntilPinged } from '../../native-tests/services/first-ping.ts'
import { killNodeUntilMoved } from '../../native-tests/services/kill-node.ts'
import { checkBound, durationMs } from './bound.ts'

const lab = useLab({ nodes: 3, peers: 'cluster', timers: false, needs: { tools: ['ping'] } })

lab.test('a new service responds to a ping by name', async t => {
  await lab.createNetwork('mynet', ['node1'])
  await untilEqual(lab)
  await lab.runTask('node2', 'client-node2', 'mynet', 'sleep', '10000')
  const samplesMs: number[] = []
  const names = ['quick0', 'quick1', 'quick2']
  for (const name of names) samplesMs.push(await createUntilPinged(lab, name))
  checkBound(t, 'service create to first ping by name, best of 3', Math.min(...samplesMs), { max: 2000, unit: 'ms' })
  for (const name of names) await lab.client('node1').removeService(name)
})

lab.test('the tasks of a killed node move', async t => {
  await lab.client('node1').createService({ name: 'web', replicas: 3, command: ['sleep', '10000'] })
  const tasks = await untilRunning(lab, 'node1', 'web', 3)
  const { node } = tasks.find(task => task.node!.name !== 'node1')!
  await untilEqual(lab)
  const movedMs = await durationMs(() => killNodeUntilMoved(lab, node!.name, 'web'))
  checkBound(t, 'kill -9 of a node until its tasks run elsewhere', movedMs, { max: 15_000, unit: 'ms' })
})
