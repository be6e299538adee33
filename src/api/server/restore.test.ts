// A service task that is ordered while the daemon is still restoring the tasks of the previous one.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { Starts } from '../../cluster/services/tasks/starts.ts'
import { importCopy } from '../../daemon/fake-kernel/loader.test-kit.ts'
import { startTestDaemon } from './daemon.test-kit.ts'

type ExposuresModule = typeof import('../../daemon/network/exposure/exposures.ts')
type TasksModule = typeof import('../../daemon/runtime/tasks/tasks.ts')

test('the restore does not take a task that is starting for a partially created one', async t => {
  const { client, logged, restart } = await startTestDaemon(t)
  const exposures = (await importCopy<ExposuresModule>('daemon/network/exposure/exposures.ts')).Exposures.prototype
  const tasks = (await importCopy<TasksModule>('daemon/runtime/tasks/tasks.ts')).Tasks.prototype
  const [{ restore }, { start }] = [exposures, tasks]
  let starts = 0

  // The first daemon leaves the slot empty, so the second one claims it as soon as it has joined the cluster.
  tasks.start = () => new Promise(() => void (starts += 1))
  await client.initCluster({})
  await client.createService({ name: 'web', command: ['app'] })
  await until(() => starts === 1, 'the first daemon to order the task')

  // The slot is ready for its task during the step between the start of the cluster and the restore of tasks.
  const launches = Starts.prototype
  const { launch } = launches
  let isReady = false
  tasks.start = start
  launches.launch = function(step, own, plan) {
    const order = launch.call(this, step, own, plan)
    isReady ||= own.state.phase !== 'claimed'
    return order
  }
  exposures.restore = async function() {
    await until(() => isReady, 'the second daemon to claim the slot')
    await restore.call(this)
  }
  await restart()

  await until(() => logged.some(line => line.includes('"task started"')), 'the start to finish')
  t.deepEqual(logged.filter(line => line.includes('partially created')), [])
  await until(async () => (await client.service('web')).running === 1, 'the task to run')
  t.is((await client.serviceTasks('web')).length, 1)
})
