// Network policies through the API of real daemons.
import { createHash } from 'node:crypto'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import type { PolicyCreate } from '../client.ts'
import { policyOf } from '../kubernetes/policy/objects.test-kit.ts'
import { translatePolicy } from '../kubernetes/policy/translate.ts'
import { addWorker, startTestDaemon } from './daemon.test-kit.ts'

const DB: PolicyCreate = { name: 'db', targets: [{ service: 'db' }],
  ingress: [{ peers: [{ service: 'api' }], ports: [{ protocol: 'tcp', first: 5432, last: 5432 }] }] }
const SLEEP = ['sleep', '1000']

async function startManager(t: ExecutionContext) {
  const daemon = await startTestDaemon(t)
  await daemon.client.initCluster({})
  return daemon
}

test('policies and default-deny networks require a cluster', async t => {
  const { client } = await startTestDaemon(t)
  for (const call of [client.policies, () => client.createPolicy(DB),
    () => client.createNetwork({ name: 'closed', defaultDeny: true })]) {
    await t.throwsAsync(call(), { message: /run `tapmesh init`/ })
  }
})

test('a worker has each change when the call returns, and cannot make one', async t => {
  const manager = await startManager(t)
  const { client } = manager
  const worker = (await addWorker(t, manager)).client
  t.deepEqual((await client.createPolicy(DB)).pending, [])
  t.like(await worker.policy('db'), { version: 1, spec: { ...DB, audit: false } })
  await t.throwsAsync(client.createPolicy(DB), { message: /already exists/ })
  await t.throwsAsync(worker.removePolicy('db'), { message: /only managers can remove policies/ })
  t.is((await client.replacePolicy('db', DB)).policy.version, 1)
  await client.replacePolicy('db', { ...DB, audit: true, version: 1 })
  t.like(await worker.policy('db'), { version: 2, spec: { audit: true } })
  await t.throwsAsync(client.replacePolicy('db', { ...DB, version: 1 }), { message: /out of sequence/ })
  await t.throwsAsync(client.removePolicy('db', { version: 1 }), { message: /out of sequence/ })
  await t.throwsAsync(client.replacePolicy('db', { ...DB, name: 'other' }), { message: /cannot be renamed/ })
  t.deepEqual(await client.removePolicy('db'), { pending: [] })
  t.deepEqual(await worker.policies(), [])
  await client.createNetwork({ name: 'closed', defaultDeny: true })
  await until(async () => (await worker.networks()).some(({ defaultDeny }) => defaultDeny), 'the network')
})

test('a node that does not respond is named', async t => {
  const manager = await startManager(t)
  await (await addWorker(t, manager)).stop()
  t.regex((await manager.client.createPolicy(DB)).pending.join('\n'), /^node2 (is down|has not confirmed)[^\n]*$/)
})

test('a policy shows what it selects, and replaces no task', async t => {
  const { client, processOf } = await startManager(t)
  await client.setFeatureLevel({ max: 3 }) // where it changes the hash
  await client.createService({ name: 'db', command: SLEEP })
  await client.createService({ name: 'agent', command: SLEEP, hostNetwork: true })
  await processOf('db.1')
  const hashes = async () => (await client.table('task')).map(({ value }) => JSON.stringify(value).match(/template\W+(\w+)/)![1])
  await processOf('agent.1')
  const [before, tasks] = [await hashes(), await client.serviceTasks('db')]
  const { policy } = await client.createPolicy({ ...DB, targets: [{ service: 'db' }, { service: 'agent' }, { stack: 'x' }] })
  t.like(policy, { services: ['db'], tasks: 1 })
  t.deepEqual(policy.warnings, ['selector stack=x matches nothing', 'selector service=api matches nothing',
    'service agent uses the host network, where policies do not apply'])
  await until(async () => (await hashes()).join() !== before.join(), 'the task to get the new hash')
  await client.removePolicy('db')
  await until(async () => (await hashes()).join() === before.join(), 'the task to get the first hash')
  t.deepEqual((await client.serviceTasks('db')).map(({ id }) => id), tasks.map(({ id }) => id))
  t.like(await client.service('db'), { version: 1, generation: 1 })
})

test('a policy warns about a published port that no client can reach', async t => {
  const { client } = await startManager(t)
  await client.createService({ name: 'db', command: SLEEP, replicas: 0, ports: [{ published: 8080, target: 80 }] })
  await client.createService({ name: 'raw', command: SLEEP, replicas: 0,
    ports: [{ published: 8081, target: 80, source: 'preserve' }] })
  await client.createPolicy(DB)
  const from = (peer: object, port = 80) =>
    ({ ingress: [{ peers: [peer], ports: [{ protocol: 'tcp' as const, first: port, last: port }] }] })
  const warnings = async (change: Partial<PolicyCreate>) =>
    (await client.replacePolicy('db', { ...DB, ...change })).policy.warnings
  const closed = 'no policy allows the clients of published port 8080/tcp of service db; allow network=ingress on port 80/tcp'
  for (const change of [{ ingress: [] }, from({ service: 'raw' }), from({ network: 'ingress' }, 8080)]) {
    t.deepEqual(await warnings(change), [closed])
  }
  for (const peer of [{ cidr: '192.0.2.0/24' }, { cidr: '10.0.0.0/8' }, { cidr: '0.0.0.0/0', except: ['192.0.2.0/24'] }]) {
    t.deepEqual(await warnings(from(peer)),
      [`${closed}; cidr= matches clients only with source=preserve, so restrict them with allow= in --publish`])
  }
  for (const change of [from({ network: 'ingress' }), from({}), from({ cidr: '0.0.0.0/0' }),
    { ingress: [{ peers: [], ports: [] }] }, { ingress: [], audit: true }, { ingress: undefined, egress: [] },
    { ...from({ cidr: '192.0.2.0/24' }), targets: [{ service: 'raw' }] }]) {
    t.deepEqual(await warnings(change), [])
  }
  await client.createPolicy({ ...DB, ...from({ network: 'ingress' }), name: 'clients' })
  t.deepEqual(await warnings({ ingress: [] }), [])
})

test('a default-deny network explains its name, and warns about closed ports of new services', async t => {
  const { client } = await startManager(t)
  await client.createNetwork({ name: 'closed', defaultDeny: true })
  await t.throwsAsync(client.policy('default-deny:closed'), { message: /created with --default-deny/ })
  const create = async (name: string, published: number) => (await client.createService({ name, command: SLEEP,
    replicas: 0, networks: [{ network: 'closed' }], ports: [{ published, target: 80 }] })).pending
  t.regex((await create('one', 8080)).join(), /no policy allows the clients of published port 8080\/tcp of service one/)
  await client.createPolicy({ name: 'clients', targets: [{}], ingress: [{ peers: [{ network: 'ingress' }], ports: [] }] })
  t.deepEqual(await create('two', 8081), [])
})

test('policies and services warn about a --dns server that no egress policy allows', async t => {
  const { client } = await startManager(t)
  const create = async (name: string) =>
    (await client.createService({ name, command: SLEEP, replicas: 0, dns: ['192.0.2.53'] })).pending
  const warning = (name: string): string =>
    `no egress policy allows service ${name} to query 192.0.2.53 (--dns); allow ports 53/udp and 53/tcp to that server`
  t.deepEqual(await create('one'), [])
  const closed = { name: 'closed', targets: [{}], egress: [] }
  t.deepEqual((await client.createPolicy({ ...closed, name: 'audit', audit: true })).policy.warnings, [])
  t.deepEqual((await client.createPolicy(closed)).policy.warnings, [warning('one')])
  t.deepEqual(await create('two'), [warning('two')])
  await client.createPolicy({ ...closed, name: 'dns', egress: [{ peers: [{ cidr: '192.0.2.53/32' }], ports: [] }] })
  t.deepEqual((await client.policy('closed')).warnings, [])
})

test('invalid policies are refused', async t => {
  const { client } = await startManager(t)
  const from = (peer: object) => ({ ingress: [{ peers: [peer], ports: [] }] })
  const cases: [object, RegExp][] = [
    [{ name: 'a:b' }, /name/], [{ targets: [] }, /targets/], [{ targets: [{ pod: 'a' }] }, /pod/],
    [{ targets: [{ network: 'ingress' }] }, /cannot select tasks/], [{ ingress: undefined }, /requires ingress or egress/],
    [from({ cidr: '10.0.0.0/33' }), /ingress/], [from({ cidr: '10.0.0.0/8', except: ['fd00::/64'] }), /not within/],
    [{ ingress: [{ peers: [], ports: [{ protocol: 'tcp', first: 9, last: 8 }] }] }, /ports/],
  ]
  for (const [change, message] of cases) {
    await t.throwsAsync(client.createPolicy({ ...DB, ...change }), { code: 'TM_USAGE', message })
  }
  await t.throwsAsync(client.createNetwork({ name: 'ingress', encrypted: true, defaultDeny: true }),
    { message: /cannot be default-deny/ })
})

test('a policy with 1,000 rules reaches a worker, and a much larger one is refused', async t => {
  const manager = await startManager(t)
  const worker = (await addWorker(t, manager)).client
  const nameOf = (n: number): string => createHash('sha256').update(String(n)).digest('hex').slice(1)
  const rules = (peers: number) => Array.from({ length: 1000 }, (_, n) => ({
    peers: Array.from({ length: peers }, (__, k) => ({ service: nameOf(n * peers + k) })),
    ports: [{ protocol: 'tcp' as const, first: n + 1, last: n + 1 }],
  }))
  const { pending, policy } = await manager.client.createPolicy({ ...DB, ingress: rules(3) })
  t.deepEqual([pending, policy.warnings.length], [[], 11])
  t.deepEqual((await worker.policy('db')).spec.ingress, rules(3))
  await t.throwsAsync(manager.client.replacePolicy('db', { ...DB, ingress: rules(10) }),
    { code: 'TM_LIMIT', message: /too large.*split it/ })
})

test('a NetworkPolicy is listed and survives a restart, but only Kubernetes can change or create one', async t => {
  const { client, restart } = await startManager(t)
  const value = translatePolicy(policyOf('shop/closed'))
  await client.updateKubernetes({ sequence: 0, more: false, changes: [{ kind: 'policy', key: 'shop/closed', value }] })
  await restart()
  const [listed] = await client.policies()
  t.like(await client.policy(listed!.id), { name: 'shop/closed', spec: value.spec, tasks: 0 })
  await t.throwsAsync(client.removePolicy('shop/closed'), { message: /with kubectl/ })
  await t.throwsAsync(client.createPolicy({ ...value.spec, name: 'copy' }), { message: /pods/ })
  const ingress = [{ peers: [], ports: [{ protocol: 'sctp', first: 1, last: 1 } as const] }]
  await t.throwsAsync(client.createPolicy({ ...DB, ingress }), { message: /require a Kubernetes/ })
})
