// The /swarm routes.
import test from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { startNode } from '../server/daemon.test-kit.ts'
import { dockerLab, serveDocker, swarmLab } from './docker.test-kit.ts'

/** As the docker CLI sends it without options. */
const INIT = {
  ListenAddr: '0.0.0.0:2377', AdvertiseAddr: '', DataPathAddr: '', DataPathPort: 0, ForceNewCluster: false,
  Spec: { Labels: null, Orchestration: {}, Raft: { ElectionTick: 0, HeartbeatTick: 0 }, Dispatcher: {}, CAConfig: {},
    TaskDefaults: {}, EncryptionConfig: { AutoLockManagers: false } },
  AutoLockManagers: false, Availability: '', DefaultAddrPool: null, SubnetSize: 24,
}

test('init, join at port 2377 and leave have the status codes of Docker', async t => {
  const { address, client, docker } = await dockerLab(t)
  const status = async (method: string, path: string, body?: unknown) => (await docker.call(method, path, body)).status
  t.deepEqual([await status('GET', '/swarm'), await status('POST', '/swarm/leave?force=1')], [503, 503])
  const id = await docker.post('/swarm/init', { ...INIT, AdvertiseAddr: `${address}:2377`, Availability: 'drain' })
  t.like(await client.node('self'), { id, availability: 'Drain' })
  t.like(await docker.call('POST', '/swarm/init', INIT),
    { status: 503, body: { message: 'This node is already part of a swarm. Run `docker swarm leave` first.' } })

  const worker = await serveDocker(t, await startNode(t, 'node2'))
  const { JoinTokens } = await docker.get('/swarm')
  await worker.post('/swarm/join',
    { ListenAddr: '0.0.0.0:2377', RemoteAddrs: [`${address}:2377`], JoinToken: JoinTokens.Worker })
  await until(async () => (await client.nodes()).length === 2, 'the worker')
  t.is((await worker.call('GET', '/swarm')).status, 503)
  t.is((await worker.call('POST', '/swarm/update?version=1', {})).status, 503)
  await client.updateNode('node2', { role: 'manager' })
  t.is((await worker.call('POST', '/swarm/leave')).status, 503, 'also when another manager remains')
  await worker.post('/swarm/leave?force=1')

  t.is(await status('POST', '/swarm/leave?force=False'), 503)
  t.is(await status('POST', '/swarm/leave?force=True'), 200)
  t.not(await docker.post('/swarm/init', INIT), id)
})

test('ForceNewCluster keeps the node and the objects, and needs an existing cluster', async t => {
  const { address, client, docker } = await dockerLab(t)
  const force = { ...INIT, AdvertiseAddr: `${address}:2377`, ForceNewCluster: true }
  t.regex((await docker.call('POST', '/swarm/init', force)).body.message, /not part of a cluster; run `tapmesh restore`/)
  const id = await docker.post('/swarm/init', INIT)
  await client.createNetwork({ name: 'kept' })
  t.is(await docker.post('/swarm/init', force), id)
  t.like(await client.network('kept'), { scope: 'swarm' })
})

test('read-only access shows no join token and changes nothing', async t => {
  const { readOnly } = await swarmLab(t)
  t.notRegex(JSON.stringify(await readOnly.get('/swarm')), /TMTKN|JoinTokens/)
  for (const path of ['init', 'join', 'leave?force=1', 'update?version=1&rotateWorkerToken=1']) {
    t.is((await readOnly.call('POST', `/swarm/${path}`, {})).status, 403)
  }
})

test('update takes back what inspect returned, and only one of several with the same version', async t => {
  const { docker } = await swarmLab(t)
  const before = await docker.get('/swarm')
  const path = `/swarm/update?version=${before.Version.Index}&rotateWorkerToken=true&rotateManagerToken=false`
  const results = await Promise.all(['a', 'b', 'c'].map(by => docker.call('POST', path, { ...before.Spec, Labels: { by } })))
  t.deepEqual(results.map(({ status }) => status).sort(), [200, 500, 500])
  const after = await docker.get('/swarm')
  t.like(after, { Version: { Index: before.Version.Index + 1 }, JoinTokens: { Manager: before.JoinTokens.Manager },
    Spec: { Labels: { by: 'abc'[results.findIndex(({ status }) => status === 200)] } } })
  t.not(after.JoinTokens.Worker, before.JoinTokens.Worker)
})

test('networks get their subnets from the pool of init, also after an update', async t => {
  const { client, docker } = await dockerLab(t)
  await docker.post('/swarm/init',
    { DefaultAddrPool: ['172.30.0.0/16'], SubnetSize: 26, Spec: { Name: 'lab', Labels: { a: 'b' } } })
  await docker.post('/swarm/update?version=1', {})
  t.like(await docker.get('/swarm'),
    { DefaultAddrPool: ['172.30.0.0/16'], SubnetSize: 26, Spec: { Name: 'lab', Labels: { a: 'b' } } })
  t.is((await client.network('ingress')).subnet, '172.30.0.0/26')
  t.is((await client.createNetwork({ name: 'a' })).subnet, '172.30.0.64/26')
})

test('a setting that has no effect is refused, and no cluster is created', async t => {
  const { client, docker } = await dockerLab(t)
  const refused: [object, RegExp][] = [
    [{ Spec: { Raft: { SnapshotInterval: 5000 } } }, /Raft.SnapshotInterval is not supported: .* does not use Raft/],
    [{ Spec: { CAConfig: { ExternalCAs: [{ URL: 'x' }] } } }, /CAConfig.ExternalCAs/],
    [{ Spec: { CAConfig: { NodeCertExpiry: 1e9 } } }, /valid for 90 days/],
    [{ Spec: { Orchestration: { TaskHistoryRetentionLimit: 0 } } }, /always keeps 5/],
    [{ Spec: { TaskDefaults: { LogDriver: { Name: 'syslog' } } } }, /TaskDefaults.LogDriver/],
    [{ Spec: { Labels: { a: 'x'.repeat(4000), b: 'x'.repeat(4000) } } }, /labels of the cluster/],
    [{ AutoLockManagers: true }, /cannot lock managers/],
    [{ DataPathPort: 4242 }, /underlay.port/],
    [{ DefaultAddrPool: ['10.0.0.0/25'] }, /smaller than one \/24 subnet/],
  ]
  for (const [body, message] of refused) {
    const response = await docker.call('POST', '/swarm/init', body)
    t.is(response.status, 400)
    t.regex(response.body.message, message)
  }
  t.is(await client.cluster(), null)
})
