import test from 'ava'
import { UsageError } from '../../base/errors.ts'
import { CONNECTIONS_MAX, type Observation, SEVERAL_ADDRESSES } from '../../daemon/network/policy/connections-log.ts'
import { addWorker, startTestDaemon } from './daemon.test-kit.ts'

const SEEN: Observation = {
  direction: 'ingress', target: { ...SEVERAL_ADDRESSES, service: 'db' }, peer: { ...SEVERAL_ADDRESSES, service: 'api' },
  network: 'net', protocol: 'tcp', port: 5432, verdict: 'audited', policies: ['db'], allowedBy: null, count: 1,
}

test('a manager sums the connections of all nodes, and reports what is missing', async t => {
  const manager = await startTestDaemon(t)
  await manager.client.initCluster({})
  const worker = await addWorker(t, manager)
  manager.control.connections.record(SEEN)
  worker.control.connections.record({ ...SEEN, count: 2 })
  t.like(await manager.client.connections(),
    { connections: [{ ...SEEN, count: 3 }], nodes: [{ node: 'node1' }, { node: 'node2' }], notes: [] })
  t.regex((await worker.client.connections()).notes.join(), /^only this worker node/)
  await t.throwsAsync(manager.client.connections({ limit: 0 }), { instanceOf: UsageError })

  // More than fits into one response between nodes.
  const policies = Array.from({ length: 20 }, (_, n) => String(n).padEnd(63, 'p'))
  for (let port = 1; port <= CONNECTIONS_MAX; port++) worker.control.connections.record({ ...SEEN, verdict: 'denied', port, policies })
  const { connections, notes } = await manager.client.connections({ policy: policies[0] })
  t.regex(notes.join(), new RegExp(`^node2 did not record ${CONNECTIONS_MAX - connections.length} connections`))
  t.is((await manager.client.connections({ limit: 5 })).connections.length, 5)
})
