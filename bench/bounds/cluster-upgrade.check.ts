// With production timers, a daemon of the old release is replaced before another node takes over its tasks.
import { joinThrough, untilEqual, untilWhole } from '../../native-tests/harness/cluster.ts'
import { Lab, useLab } from '../../native-tests/harness/lab.ts'
import { RELEASE, useRelease } from '../../native-tests/harness/release.ts'
import { untilRunning } from '../../native-tests/harness/services.ts'
import { checkBound } from './bound.ts'

const REPLICAS = 3

const lab = useLab({ nodes: 3, daemons: false, timers: false, needs: { commit: RELEASE } })
const old = new Lab({ nodes: 3, tree: useRelease(lab.lacks === false) })

lab.test('three nodes are upgraded one by one', async t => {
  for (const node of lab.nodes) await old.daemon(node, 'start')
  await old.tapmesh('node1', 'init')
  for (const node of ['node2', 'node3']) await joinThrough(lab, 'node1', node, 'manager')
  await untilWhole(lab)
  await old.tapmesh('node1', 'service', 'create', '-d', '--name', 'web', '--replicas', String(REPLICAS), '--',
    'sleep', '100000')
  const before = (await untilRunning(lab, 'node1', 'web', REPLICAS)).map(({ id }) => id)
  for (const node of lab.nodes) {
    await lab.daemon(node, 'restart')
    await untilWhole(lab)
    await untilEqual(lab)
    await untilRunning(lab, node, 'web', REPLICAS)
  }
  const started = (await lab.client('node1').serviceTasks('web')).filter(({ id }) => !before.includes(id))
  checkBound(t, 'tasks started during the upgrade', started.length, { max: 0, unit: 'tasks' })
})
