// What a worker, the user of its API socket and a removed manager cannot do, between daemons on the fake kernel.
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { addWorker, startNode, startTestDaemon } from './daemon.test-kit.ts'

const CONTENT = { name: 'key', data: Buffer.from('correct horse').toString('base64') }
const POLICY = { name: 'db', targets: [{ service: 'db' }], ingress: [] }
const SERVICE = { name: 'db', command: ['app'], replicas: 0 }

async function cluster(t: ExecutionContext) {
  const node = await startTestDaemon(t)
  await node.client.initCluster({})
  await node.client.createNetwork({ name: 'open' })
  await node.client.createNetwork({ name: 'closed', attachable: false })
  const worker = (await addWorker(t, node)).client
  await until(async () => (await worker.networks()).filter(({ name }) => /^(open|closed)$/.test(name)).length === 2,
    'the networks')
  return { address: node.address, manager: node.client, worker }
}

test('a worker cannot join a non-attachable network, unless it was created with --expose', async t => {
  const { manager, worker } = await cluster(t)
  await t.throwsAsync(worker.exposeNetwork('closed'), { code: 'TM_CONFLICT', message: /"closed" is not attachable/ })
  t.is((await worker.network('closed')).exposure, undefined)
  const message = /"closed" is not manually attachable/
  await t.throwsAsync(worker.runTask({ command: [], networks: [{ network: 'closed' }] }), { message })
  await worker.runTask({ name: 'plain', command: [], networks: [{ network: 'open' }] })
  await t.throwsAsync(worker.connectTask('closed', { task: 'plain' }), { message })
  t.truthy((await manager.exposeNetwork('closed')).exposure?.address)

  await manager.createNetwork({ name: 'hosts', attachable: false, expose: true })
  const hosts = async () => (await worker.networks()).find(({ name }) => name === 'hosts')
  await until(async () => Boolean((await hosts())?.exposure?.address), 'the address of the worker')
})

test('a request for a standalone task cannot name a lease or a service', async t => {
  const { client } = await startTestDaemon(t)
  await client.createNetwork({ name: 'mynet' })
  for (const claim of [
    { networks: [{ network: 'mynet', lease: 'mine' }] },
    { networks: [{ network: 'mynet' }], service: { service: 'db', slot: '1', taskId: 't' } },
  ]) {
    await t.throwsAsync(client.runTask({ command: [], ...claim }), { code: 'TM_USAGE', message: /lease|service/ })
  }
})

test('a worker cannot change the cluster, or read tokens, configs, secrets and service logs', async t => {
  const { manager, worker } = await cluster(t)
  await manager.createSecret(CONTENT)
  await manager.createConfig(CONTENT)
  await manager.createPolicy(POLICY)
  await manager.createService(SERVICE)
  await until(async () => (await worker.services()).length === 1, 'the service')
  const calls: (() => Promise<unknown>)[] = [
    () => worker.createNetwork({ name: 'mine' }),
    () => worker.removeNetwork('closed'),
    () => worker.createService({ ...SERVICE, name: 'mine' }),
    () => worker.updateService('db', { replicas: 1 }),
    () => worker.replaceService('db', { command: ['app'] }),
    () => worker.rollBackService('db'),
    () => worker.rebalanceService('db'),
    () => worker.removeService('db'),
    () => Array.fromAsync(worker.serviceLogs('db')),
    () => worker.createPolicy({ ...POLICY, name: 'mine' }),
    () => worker.replacePolicy('db', POLICY),
    () => worker.removePolicy('db'),
    () => worker.createSecret({ ...CONTENT, name: 'mine' }),
    () => worker.removeSecret('key'),
    () => worker.createConfig({ ...CONTENT, name: 'mine' }),
    () => worker.config('key'),
    () => worker.removeConfig('key'),
    () => worker.runTask({ command: ['app'], networks: [{ network: 'open' }], secrets: [{ name: 'key' }] }),
    () => worker.updateNode('self', { role: 'manager' }),
    () => worker.updateNode('self', { labelsAdd: { trusted: '1' } }),
    () => worker.removeNode('node1', true),
    () => worker.joinToken('worker'),
    () => worker.rotateJoinToken('manager'),
    () => worker.rotateKeys(),
    () => worker.traffic('node1'),
  ]
  for (const call of calls) await t.throwsAsync(call, { message: /only managers can/ }, String(call))
})

test('a node cannot join under the name of another in different case, which would meet its constraints', async t => {
  const { address, client } = await startTestDaemon(t)
  const { token } = (await client.initCluster({})).worker
  const other = await startNode(t, 'NODE1')
  const joining = other.client.joinCluster({ token, seeds: [address] })
  await t.throwsAsync(joining, { message: /name node1 is already in use/ })
})

test('removing a manager replaces both join tokens', async t => {
  const { address, client } = await startTestDaemon(t)
  await client.initCluster({})
  const tokens = () => Promise.all([client.joinToken('manager'), client.joinToken('worker')])
  const before = (await tokens()).map(({ token }) => token)
  await (await startNode(t, 'node2')).client.joinCluster({ token: before[0]!, seeds: [address] })
  await until(async () => (await client.nodes()).length === 2, 'the row of node2')
  await client.removeNode('node2', true)
  await until(async () => (await tokens()).every(({ token }) => !before.includes(token)), 'new tokens')
  t.pass()
})
