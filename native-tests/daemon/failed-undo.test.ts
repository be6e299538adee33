// The fault that makes the start of a task fail also keeps the daemon from undoing that start.
import { useLab } from '../harness/lab.ts'
import { untilRunning } from '../harness/services.ts'
import { until } from '../harness/wait.ts'

const NODE = 'node1'
const TASKS = '/var/lib/tapmesh/tasks'

const lab = useLab({ nodes: 1, peers: 'cluster', timers: { reconcileSeconds: 1 } })

lab.test('the undo is repeated, so the slot gets a task once the fault is gone', async t => {
  // The directory of a task can be neither created nor removed below a link to itself.
  await lab.sh(NODE, `rm -rf ${TASKS}; ln -s tasks ${TASKS}`)
  await lab.tapmesh(NODE, 'service', 'create', '-d', '--name', 'web', '--restart-delay', '1s', '--', 'sleep', '9999')
  await until('the next task waits for the one that has failed',
    async () => (await lab.client(NODE).serviceTasks('web')).some(({ error }) => error.includes('earlier task')))
  await lab.out(NODE, 'rm', TASKS)
  await untilRunning(lab, NODE, 'web', 1)
  t.same((await lab.client(NODE).tasks()).map(({ phase }) => phase), ['running'])
})
