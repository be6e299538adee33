// The web UI's server sends only what a task or the host of this node could send, and only within the cluster.
import test, { type ExecutionContext } from 'ava'
import { emptyView, SELF, type View } from './model.ts'
import { makeClient } from '../client.ts'
import { serveMadeUp } from './cluster.test-kit.ts'
import { Doctor } from './doctor.ts'
import { Feed } from './feed.ts'
import { sendOne, type Wanted } from './sender.ts'

async function makeView(t: ExecutionContext) {
  const cluster = await serveMadeUp({ nodes: 2, tasksOfNode: 2, services: 2 })
  const client = makeClient({ socketPath: cluster.socketPath })
  const clock = { nowMs: () => performance.now(), wallMs: () => 0 }
  const feed = new Feed({ client, clock, doctor: new Doctor(client, clock), mayChange: false })
  const end = await feed.subscribe(() => {})
  t.teardown(() => {
    end()
    cluster.close()
  })
  return { cluster, send: (wanted: Wanted, view: View = feed.view) => sendOne(client, view, wanted) }
}

test('a ping from a task of this node, selected by name or by a shared network', async t => {
  const { cluster, send } = await makeView(t)
  t.true(await send({ protocol: 'icmp', from: 'service1.1', to: 'service2.1' }))
  t.true(await send({ protocol: 'icmp', to: 'service2' }))
  t.deepEqual(cluster.asked.filter(path => path.startsWith('GET /v1/ping')),
    ['GET /v1/ping?to=10.10.0.1&from=service1.1&count=1', 'GET /v1/ping?to=10.9.0.1&from=service1.1&count=1'])
})

test('nothing is sent from another node, to a foreign address, or with an unsupported protocol', async t => {
  const { cluster, send } = await makeView(t)
  const refused: Wanted[] = [
    { protocol: 'icmp', from: 'service2.1', to: 'service1.1' }, { protocol: 'icmp', from: 'service1.1', to: '192.0.2.1' },
    { protocol: 'tcp', to: '192.0.2.1', port: 25 }, { protocol: 'udp', from: 'service1.1', to: 'service2' },
    { protocol: 'icmp', to: '10.8.0.1' }, {},
  ]
  for (const wanted of refused) t.false(await send(wanted), JSON.stringify(wanted))
  t.false(await send({ protocol: 'tcp', to: 'service2' }, { ...emptyView(), about: new Map([[SELF, {} as never]]) }))
  t.deepEqual(cluster.asked.filter(path => path.startsWith('GET /v1/ping')), [])
})
