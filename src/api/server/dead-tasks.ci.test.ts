// Doctor compares the rows of a node's tasks with their processes.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { processes } from '../../daemon/fake-kernel/processes.test-kit.ts'
import { startTestDaemon } from './daemon.test-kit.ts'

test('doctor names a task whose exit the daemon has missed, but not one whose exit it is about to record', async t => {
  const { client, processOf } = await startTestDaemon(t)
  const findings = async (): Promise<string[]> =>
    (await client.doctor()).checks.find(({ name }) => name === 'tasks')!.findings.map(({ text }) => text)
  await client.initCluster({})
  await client.createService({ name: 'web', command: ['sleep', '1'] })
  const running = await processOf('web.1')
  await until(async () => (await client.service('web')).running === 1, 'the task to count as running')
  t.deepEqual(await findings(), [])
  processes.delete(running.pid)
  t.regex(String(await findings()), /^the cluster counts 1 task without a process as running: web\.1\.\w+$/)
  setTimeout(() => running.exit(1), 500)
  t.deepEqual(await findings(), [])
})
