// Promotion and demotion, between daemons on the fake kernel.
import { cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { until } from '../../../base/until.test-kit.ts'
import { makeKeyPair } from '../../../cluster/identity/certificates.ts'
import { loadIdentity } from '../../../cluster/identity/files.ts'
import { keyRequest } from '../../../cluster/identity/join-answers.ts'
import { clientOf } from '../../../cluster/identity/join.test-kit.ts'
import { parseConfig } from '../../../daemon/common/config.ts'
import { fakeHostSettings, startOnFakeKernel } from '../../../daemon/fake-kernel/kernel.test-kit.ts'
import { serveDocker } from '../../docker/docker.test-kit.ts'
import { startNode, type TestDaemon } from '../../server/daemon.test-kit.ts'
import { makeHandlers } from '../../server/routes.ts'
import { clusterLab } from '../cli.test-kit.ts'
import { TWO_MANAGERS } from '../../../cluster/agreement/advice.ts'

const SECRET = { name: 'key', data: Buffer.from('correct horse').toString('base64') }

async function add(t: ExecutionContext, to: TestDaemon, name: string, role: 'manager' | 'worker'): Promise<TestDaemon> {
  const node = await startNode(t, name)
  await node.client.joinCluster({ token: (await to.client.joinToken(role)).token, seeds: [to.address] })
  await sees(to, name, 'Ready')
  await until(async () => (await node.client.nodes()).length === (await to.client.nodes()).length, 'all node rows')
  return node
}

/** Starts a stopped daemon from its disk, behind the same server. */
async function restart(t: ExecutionContext, node: TestDaemon, name: string): Promise<TestDaemon> {
  const settings = { ...fakeHostSettings(node.folder, name), underlay: { address: node.address } }
  const { control, stop } = await startOnFakeKernel(parseConfig(JSON.stringify(settings), 'test'), node.log)
  t.teardown(stop)
  Object.assign(node.handlers, makeHandlers(control))
  return { ...node, control, stop }
}

function sees({ client }: TestDaemon, name: string, status: string): Promise<unknown> {
  return until(async () => (await client.nodes()).some(node => node.name === name && node.status === status),
    `${name} to be ${status}`)
}

function becomes({ client }: TestDaemon, role: string): Promise<unknown> {
  return until(async () => {
    const self = await client.node('self')
    return self.role === role && self.pendingRole === undefined
  }, `the role ${role}`)
}

/** Which of the things that only managers store are on its disk. */
function managerFiles({ folder }: TestDaemon): string[] {
  const state = `${folder}/state`
  // A new manager may fetch a secret twice, and the second write has a temporary file for a moment.
  const secrets = new Set(
    existsSync(`${state}/secrets`) ? readdirSync(`${state}/secrets`).map(name => name.replace(/\.new$/, '')) : [],
  )
  return [
    ...readdirSync(`${state}/identity`).filter(name => /^(ca|sealing)\.key/.test(name)).sort(),
    ...JSON.parse(readFileSync(`${state}/identity/cluster.json`, 'utf8')).secrets === null ? [] : ['tokens'],
    ...[...secrets].map(() => 'secret'),
  ]
}
const ALL = ['ca.key', 'sealing.key', 'tokens', 'secret']

test('two nodes swap roles and back while their tasks run, and a later node accepts the earlier rows', async t => {
  const first = await clusterLab(t)
  const second = await add(t, first, 'node2', 'worker')
  await first.client.createSecret(SECRET)
  await first.client.createService({ name: 'web', command: ['app'], mode: 'global' })
  const processes = () => Promise.all([first, second].map(node => node.processOf('web')))
  const before = await processes()
  const tokens = async ({ client }: TestDaemon) =>
    [(await client.joinToken('worker')).token, (await client.joinToken('manager')).token]
  const [workerToken, managerToken] = await tokens(first)

  t.deepEqual(await first.run('node', 'promote', 'node2', 'node1'), { code: 0, stderr: `tapmesh: ${TWO_MANAGERS}\n`,
    stdout: 'Node node2 promoted to a manager in the cluster.\nNode node1 is already a manager.\n' })
  t.deepEqual(managerFiles(second), ALL)
  t.deepEqual(await first.run('node', 'demote', 'self'),
    { code: 0, stderr: '', stdout: 'Manager self demoted in the cluster.\n' })
  t.deepEqual(managerFiles(first), [])
  t.regex((await first.run('node', 'promote', 'self')).stderr, /this node is a worker, .* on a manager: node2/)
  t.is((await tokens(second))[0], workerToken)
  t.not((await tokens(second))[1], managerToken)

  const third = await add(t, second, 'node3', 'worker')
  await third.processOf('web')

  const docker = await serveDocker(t, second)
  const { Spec, Version } = await docker.get('/nodes/node1')
  await docker.post(`/nodes/node1/update?version=${Version.Index}`, { ...Spec, Role: 'manager' })
  t.deepEqual(managerFiles(first), ALL)
  await sees(first, 'node3', 'Ready')
  t.is((await first.run('node', 'update', '--role', 'worker', 'node2')).stderr, '')
  t.deepEqual(managerFiles(second), [])
  t.true((await processes()).every((process, n) => process === before[n]))
})

test('the last manager is not demoted, and a worker gets no key by asking for it', async t => {
  const manager = await clusterLab(t)
  const worker = await add(t, manager, 'node2', 'worker')
  t.like(await manager.run('node', 'demote', 'node1'), { code: 1, stdout: '' })
  await t.throwsAsync(manager.client.updateNode('node1', { role: 'worker' }), { message: /it is the last manager/ })
  const address = { host: manager.address, port: 7946 }
  const rpc = clientOf(loadIdentity(`${worker.folder}/state`)!, [], { clock: new FakeClock(Date.now()), managers: () => [{ id: '', address }] })
  await t.throwsAsync(rpc.anyManager(line => line.call('role',
    { ...keyRequest(makeKeyPair(), line), address: worker.address, port: 7946, role: 'manager', handover: null })),
  { message: 'no manager has made node2 a manager' })
})

test('after concurrent demotions of both managers, at least one remains', async t => {
  const first = await clusterLab(t)
  const nodes = [first, await add(t, first, 'node2', 'manager')]
  // In one turn of the event loop, so that neither has the other's row.
  await Promise.all(nodes.map(({ control }) => control.cluster.updateNode('self', { role: 'worker' })))
  await until(() => nodes.every(({ control }) => control.cluster.nodes().every(node => node.pendingRole === undefined)),
    'both decisions to settle')
  const managers = nodes.filter(({ control }) => control.cluster.view()!.role === 'manager')
  t.not(managers.length, 0)
  await managers[0]!.client.createSecret(SECRET)
})

test('a manager that is down and has the only copy of a secret hands it over when it returns', async t => {
  const first = await clusterLab(t)
  const second = await add(t, first, 'node2', 'manager')
  await second.client.createSecret(SECRET)
  await until(() => managerFiles(first).includes('secret'), 'the copy')
  await Promise.all([first.stop(), second.stop()])
  rmSync(`${first.folder}/state/secrets`, { recursive: true })
  const one = await restart(t, first, 'node1')
  await until(async () => (await one.client.node('node2')).status !== 'Ready', 'node2 to be missed')
  const { token } = await one.client.joinToken('manager')
  t.like(await one.client.updateNode('node2', { role: 'worker' }), { role: 'worker', pendingRole: 'worker' })
  t.not((await one.client.joinToken('manager')).token, token)
  cpSync(`${second.folder}/state/identity/ca.key`, `${second.folder}/ca.key`)
  const two = await restart(t, second, 'node2')
  await becomes(two, 'worker')
  t.deepEqual([managerFiles(one), managerFiles(two)], [ALL, []])

  // As after a crash between writing the certificate and erasing the key.
  await two.stop()
  cpSync(`${second.folder}/ca.key`, `${second.folder}/state/identity/ca.key`)
  t.deepEqual(managerFiles(await restart(t, two, 'node2')), [])
})

test('a worker that is down is promoted when it returns', async t => {
  const manager = await clusterLab(t)
  const worker = await add(t, manager, 'node2', 'worker')
  await manager.client.createSecret(SECRET)
  await Promise.all([manager.stop(), worker.stop()])
  const { client } = await restart(t, manager, 'node1')
  t.regex((await manager.run('node', 'promote', 'node2')).stderr, /node2 is \w+, and becomes a manager when it returns/)
  await t.throwsAsync(client.updateNode('self', { role: 'worker' }), { message: /it is the last manager/ })
  await becomes(await restart(t, worker, 'node2'), 'manager')
  t.deepEqual(managerFiles(worker), ALL)
})

test('a manager without a successor keeps its keys, and can cancel its demotion', async t => {
  const first = await clusterLab(t)
  const second = await add(t, first, 'node2', 'manager')
  await second.stop()
  // It has not been declared down yet, so the demotion is accepted. The wait ends with the daemon.
  const demotion = first.control.cluster.updateNode('self', { role: 'worker' }).catch(() => {})
  await first.stop()
  await demotion
  const { client } = await restart(t, first, 'node1')
  await t.throwsAsync(client.createSecret(SECRET), { message: /cancel the demotion with `tapmesh node promote self`/ })
  t.is((await first.run('node', 'promote', 'self')).code, 0)
  await client.createSecret(SECRET)
  t.deepEqual(managerFiles(first), ALL)
})
