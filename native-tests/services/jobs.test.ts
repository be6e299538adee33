// Jobs with real processes: they are refused until a worker of release 3c06d54 is upgraded, and completed tasks do
// not run again when their node is removed and the manager restarts.
import { joinThrough, rowsOf, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { SECOND_RELEASE, useRelease } from '../harness/release.ts'
import { serviceOutput } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const failureDetectionMultiplier = 60
const lab = useLab({
  nodes: 2, daemons: false, timers: { failureDetectionMultiplier },
  needs: { tools: ['git', 'tar'], commit: SECOND_RELEASE },
})
const old = new Lab({ nodes: 2, tree: useRelease(lab.lacks === false, failureDetectionMultiplier, SECOND_RELEASE) })
const manager = () => lab.client('node1')
const REPORT = { env: ['NODE={{.Node.Hostname}}'], command: ['sh', '-c', 'echo $NODE'] }

const untilCompleted = (name: string, count: number) =>
  until(`${count} tasks of ${name} have completed`, async () => (await manager().service(name)).completed === count)

lab.test('a global job is refused until an older worker is upgraded', async t => {
  await lab.daemon('node1', 'start')
  await old.daemon('node2', 'start')
  await manager().initCluster({ name: 'lab' })
  await manager().createNetwork({ name: 'net' })
  await joinThrough(lab, 'node1', 'node2', 'worker')
  await untilEqual(lab)
  const create = () =>
    manager().createService({ name: 'each', mode: 'global-job', networks: [{ network: 'net' }], ...REPORT })
  await t.rejects(create(), /"job" in service "each" needs feature level 3.* node node2$/)
  await old.daemon('node2', 'stop')
  await lab.daemon('node2', 'start')
  await untilWhole(lab)
  await untilEqual(lab)
  await create()
  await untilCompleted('each', 2)
  t.same((await serviceOutput(lab, 'node1', 'each')).sort(), ['node1', 'node2'])
})

lab.test('completed tasks hold no addresses, and stay complete without their node', async t => {
  await manager().createService({ name: 'batch', mode: 'replicated-job', replicas: 4, maxConcurrent: 2,
    networks: [{ network: 'net' }], ...REPORT })
  await untilCompleted('batch', 4)
  t.ok((await serviceOutput(lab, 'node1', 'batch')).includes('node2'))
  await until('no slot has a lease', async () => (await rowsOf(lab, 'node1', 'lease'))
    .every(row => !row.key.includes('/slot/') || JSON.stringify(row.value).includes('"freed":true')))
  const taskIds = async () => (await manager().tasks()).map(({ id }) => id).sort()
  const before = await taskIds()
  await manager().removeNode('node2', true)
  await lab.daemon('node1', 'stop')
  await lab.daemon('node1', 'start')
  // The scheduler would have restarted the older job before it starts this one.
  await manager().createService({ name: 'probe', mode: 'replicated-job', command: ['true'] })
  await untilCompleted('probe', 1)
  t.same((await manager().serviceTasks('batch')).map(({ state }) => state), Array(4).fill('complete'))
  t.equal((await taskIds()).filter(id => !before.includes(id)).length, 1)
})
