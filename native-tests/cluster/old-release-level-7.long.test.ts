// A service that has used feature level 8 goes back to release f05bce78, which has level 7.
import { joinThrough, untilEqual, untilWhole } from '../harness/cluster.ts'
import { Lab, useLab } from '../harness/lab.ts'
import { LEVEL_7_RELEASE, useRelease } from '../harness/release.ts'
import { untilConverged, untilUpdate } from '../harness/services.ts'

const timers = { failureDetectionMultiplier: 60, restartSeconds: 600 }
const lab = useLab({ nodes: 2, daemons: false, timers, needs: { tools: ['git', 'tar'], commit: LEVEL_7_RELEASE } })
const old = new Lab({ nodes: 2, timers, tree: useRelease(lab.lacks === false, 1, LEVEL_7_RELEASE) })

const manager = () => lab.client('node1')
const tasks = async (count: number) => (await untilConverged(lab, 'web', count)).map(({ id, slot }) => ({ id, slot }))

lab.test('while the slots of a service have a gap, the release refuses to start, and the level cannot be held', async t => {
  for (const node of lab.nodes) await lab.daemon(node, 'start')
  await manager().initCluster({ name: 'lab' })
  await joinThrough(lab, 'node1', 'node2', 'manager')
  await untilEqual(lab)
  await manager().updateNode('node2', { availability: 'pause' })
  await untilEqual(lab)
  await manager().createService({ name: 'web', replicas: 2, command: ['sleep', '100000'], update: { monitorMs: 0 } })
  const [first] = await tasks(2)
  await manager().updateNode('node2', { availability: 'active' })
  await untilEqual(lab)
  await manager().updateService('web', { replicas: 3 })
  const third = (await tasks(3))[2]
  await manager().updateService('web', { replicas: 2 })
  t.same(await tasks(2), [first, third])
  await lab.daemon('node2', 'stop')
  t.match((await old.run('node2', 'timeout', '120', 'tapmesh', 'daemon')).stderr, /cluster\.db has format 5/)
  await lab.daemon('node2', 'start')
  await untilWhole(lab)
  await t.rejects(manager().setFeatureLevel({ max: 7 }), /`tapmesh service scale web=3`/)
})

lab.test('without the gap both nodes go back, and tasks that a change of placement has kept stay', async t => {
  await manager().updateService('web', { replicas: 3 })
  const before = await tasks(3)
  await manager().updateService('web', { constraintsAdd: ['node.role==manager'] })
  await untilUpdate(lab, 'node1', 'web', 'completed')
  await lab.tapmesh('node1', 'cluster', 'feature-level', '--max', '7')
  for (const node of lab.nodes) {
    await untilEqual(lab)
    await old.daemon(node, 'planned-restart')
    await untilWhole(lab)
  }
  t.has(await manager().featureLevel(), { level: 7, nodes: [{ level: 7 }, { level: 7 }] })
  await manager().updateService('web', { replicas: 4 })
  t.same((await tasks(4)).slice(0, 3), before)
  t.has(await manager().service('web'), { update: { state: 'completed' } })
})
