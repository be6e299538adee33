// What past operations leave in a daemon: exited tasks, the waits of clients, and the rows of departed nodes.
import test from 'ava'
import { isCollected } from '../../base/collected.test-kit.ts'
import { until } from '../../base/until.test-kit.ts'
import { replacements } from '../../daemon/fake-kernel/loader.test-kit.ts'
import { swarmLab } from '../docker/docker.test-kit.ts'
import { addWorker } from '../server/daemon.test-kit.ts'

const TASK = { command: ['app'], networks: [{ network: 'mynet' }] }

// This lowers only the number at which exited tasks are evicted, not that at which new ones are refused.
replacements.set('daemon/runtime/tasks/plan.ts', { TASKS_MAX: 4 })

test('at the task limit, every kind of new task replaces an exited one, whose job stays complete', async t => {
  const { client, docker, engines, processOf, restart } = await swarmLab(t)
  const states = async () => (await client.serviceTasks('job')).map(({ state }) => state).join()
  const complete = 'complete,complete,complete,complete'
  await client.createService({ ...TASK, name: 'job', mode: 'replicated-job', replicas: 4 })
  for (const slot of [1, 2, 3, 4]) (await processOf(`job.${slot}`)).exit(0)
  await until(async () => await states() === complete, 'the job')
  await client.pullImage('app:1')
  for (const create of [
    () => client.runTask(TASK),
    () => docker.post('/containers/create', { Image: 'app:1' }),
    () => engines.hold('mynet', undefined, true),
    () => client.createService({ ...TASK, name: 'web' }).then(() => processOf('web.1')),
  ]) {
    await create()
    t.is((await client.tasks()).length, 4)
  }
  await t.notThrowsAsync(Array.fromAsync(client.serviceLogs('job', {})))
  await restart()
  await client.updateService('web', { replicas: 2 })
  await processOf('web.2')
  t.is(await states(), complete)
  t.deepEqual((await client.tasks()).filter(({ name }) => name.startsWith('job.')), [])
})

test('a running task keeps nothing of an aborted wait', async t => {
  const { client, control } = await swarmLab(t)
  await client.runTask({ ...TASK, name: 'db' })
  t.true(await isCollected(async reason => {
    const gone = new AbortController()
    setImmediate(() => gone.abort(reason))
    await control.waitTask('db', gone.signal).catch(() => {})
  }))
})

test('the labels of a node are deleted when it leaves', async t => {
  const manager = await swarmLab(t)
  const worker = await addWorker(t, manager)
  for (const node of ['node1', 'node2']) await manager.client.updateNode(node, { labelsAdd: { a: 'b' } })
  await worker.client.leaveCluster(false)
  const keys = () => manager.control.cluster.table('node-spec').filter(({ deleted }) => !deleted).map(({ key }) => key)
  await until(() => keys().length < 2, 'the deletion')
  t.deepEqual(keys(), [(await manager.client.cluster())!.nodeId])
})
