// Many network policies in a cluster of real daemons.
import test from 'ava'
import { addWorker, startTestDaemon } from './daemon.test-kit.ts'

test('1,000 policies reach a worker that joins later, which then starts the task that they select', async t => {
  t.timeout(300_000)
  const manager = await startTestDaemon(t)
  const { client } = manager
  await client.initCluster({})
  for (let n = 1; n <= 1000; n += 1) {
    await client.createPolicy({ name: `p${n}`, targets: [{ service: 'db' }],
      ingress: [{ peers: [{ service: `api${n}` }], ports: [{ protocol: 'tcp', first: n, last: n }] }] })
  }
  await client.createService({ name: 'db', mode: 'global', command: ['sleep', '1000'] })
  const worker = await addWorker(t, manager)
  await worker.processOf('db')
  t.is((await worker.client.policies()).length, 1000)
})
