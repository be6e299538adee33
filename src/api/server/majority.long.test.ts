// Majority writes, between real daemons on the fake kernel.
import { once } from 'node:events'
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { gunzipSync } from 'node:zlib'
import test, { type ExecutionContext } from 'ava'
import { until } from '../../base/until.test-kit.ts'
import { clusterLab } from '../cli/cli.test-kit.ts'
import { startNode, startTestDaemon, type TestDaemon } from './daemon.test-kit.ts'

const SECRET = { name: 'key', data: Buffer.from('correct horse').toString('base64') }
const service = name => ({ name, replicas: 0, command: ['sleep', '1'] })
const votersOf = async ({ client }) => (await client.cluster()).voters?.join(' ')
const namesOf = async ({ client }) => (await client.services()).map(({ name }) => name).sort().join(' ')

async function join(t, to, name, role = 'manager') {
  const node = await startNode(t, name)
  const { notices } = await node.client.joinCluster({ token: (await to.client.joinToken(role)).token,
    seeds: [to.address] })
  return { ...node, notices }
}

async function threeManagers(t, init = {}) {
  const first = await startTestDaemon(t)
  await first.client.initCluster(init)
  const nodes = [first, await join(t, first, 'node2'), await join(t, first, 'node3')]
  for (const node of nodes) await until(async () => (await node.client.nodes()).length === 3, 'all node rows')
  if (init.onPartition === undefined) { for (const node of nodes) await votes(node, 'node1 node2 node3') }
  return nodes
}

function votes(node, names) {
  return until(async () => await votersOf(node) === names, `the voters ${names}`)
}

test('a change on one manager is the base of the next on another, and one of two conflicting changes fails', async t => {
  const nodes = await threeManagers(t)
  t.regex(nodes[1].notices.join(), /three nodes, all managers, are recommended/)
  await nodes[0].client.createService(service('web'))
  for (let n = 0; n < 9; n += 1) await nodes[(n + 1) % 3].client.updateService('web', { labelsAdd: { [`l${n}`]: '' } })
  const { service: web } = await nodes[1].client.updateService('web', { labelsAdd: { last: '' } })
  t.is(Object.keys(web.spec.labels).length, 10)
  const networks = await Promise.allSettled(nodes.map(({ client }) => client.createNetwork({ name: 'net' })))
  t.deepEqual(networks.map(({ reason }) => reason?.code ?? 'ok').sort(), ['TM_CONFLICT', 'TM_CONFLICT', 'ok'])
  await nodes[2].client.createService({ ...service('large'), env: [`A=${'x'.repeat(3000)}`, `B=${'x'.repeat(3000)}`] })
  await nodes[0].client.removeService('large')
})

test('without a majority, every kind of change is refused and reads work, until a new cluster is forced', async t => {
  const [first, second, third] = await threeManagers(t)
  const { client } = first
  await t.throwsAsync(client.initCluster({ forceNewCluster: true }), {
    message: /a majority of the managers is reachable/,
  })
  await third.stop()
  await second.client.createService(service('web'))
  await second.client.createSecret(SECRET)
  await second.stop()
  t.is(readdirSync(`${first.folder}/state/secrets`).filter(name => !name.endsWith('.new')).length, 1,
    'the majority has the value of an acknowledged secret')
  await t.throwsAsync(client.initCluster({ forceNewCluster: true }), { message: /not down: node2, node3|stalled/ })
  await first.restart()
  await untilDown(first, 2)
  const { token } = await client.joinToken('worker')
  const changes = [
    () => client.createService(service('db')),
    () => client.updateService('web', { replicas: 1 }),
    () => client.removeService('web'),
    () => client.createNetwork({ name: 'net' }),
    () => client.removeSecret('key'),
    () => client.createPolicy({ name: 'p', targets: [{ service: 'web' }], ingress: [] }),
    () => client.updateNode('node2', { role: 'worker' }),
    () => client.removeNode('node2'),
    () => client.rotateJoinToken('worker'),
    () => client.rotateKeys(),
    () => client.updateCluster({ onPartition: 'continue' }),
  ]
  const [diagnosis] = await Promise.all([
    client.doctor(),
    t.throwsAsync(join(t, first, 'node4', 'worker'), { message: /it needs 2 of 3 managers/ }),
    ...changes.map(async change => {
      const { facts } = await t.throwsAsync(change, {
        code: 'TM_NO_MAJORITY',
        message: /^the change was not made: it needs 2 of 3 .*node2 \(.*node3 \(.*--force-new-cluster/,
      })
      t.is(facts.outcome, 'unchanged')
    }),
  ])
  t.is((await client.joinToken('worker')).token, token)
  t.is(await namesOf(first), 'web')
  t.regex(diagnosis.checks.find(({ name }) => name === 'majority').findings[0].text, /cannot change the cluster/)

  await t.throwsAsync(client.initCluster({ forceNewCluster: true, name: 'other' }), { code: 'TM_USAGE' })
  const { notices } = await client.initCluster({ forceNewCluster: true, advertise: first.address })
  t.is(notices[0], 'demoted 2 managers: node2, node3')
  await client.createService({ ...service('db'), secrets: [{ name: 'key' }] })
  await Promise.all([second.restart(), third.restart()])
  for (const old of [second, third]) {
    await t.throwsAsync(old.client.removeService('web'), {
      message: /only managers|no longer regards this node as a manager/,
    })
    await until(async () => await namesOf(old) === 'db web', 'the services on an old manager')
    await until(() => !existsSync(`${old.folder}/state/identity/ca.key`), 'an old manager to erase the CA key')
  }
  for (const name of ['node2', 'node3']) await client.updateNode(name, { role: 'manager' })
  await votes(first, 'node1 node2 node3')
  await third.client.removeService('web')
})

test('a manager with a restored cluster.db does not vote until a majority of the others has admitted it', async t => {
  const [first, second, third] = await threeManagers(t)
  const [state, backup] = [`${second.folder}/state`, `${second.folder}/backup.db`]
  await second.restart(() => cpSync(`${state}/cluster.db`, backup))
  await third.stop()
  await first.client.createService(service('web'))
  await first.stop()
  await second.restart(() => cpSync(backup, `${state}/cluster.db`))
  await third.restart()
  // These two would form a majority that has never heard of the service.
  await t.throwsAsync(third.client.createService(service('web')), {
    code: 'TM_NO_MAJORITY',
    message: /node2 \(its state was lost or restored\)/,
  })
  await first.restart()
  await until(() => second.client.updateService('web', { replicas: 0 }).then(() => true, () => false), 'a majority')
  await first.restart(() => rmSync(`${first.folder}/state/cluster.db`))
  await until(() => first.client.createService(service('db')).then(() => true, () => false),
    'the manager without tables')
  t.is(await namesOf(first), 'db web')
})

test('an upgraded cluster switches, and the voters follow demotions, departures and the feature level', async t => {
  const [first, second, third] = await threeManagers(t, { onPartition: 'continue' })
  t.is(await votersOf(first), undefined)
  t.regex((await first.client.doctor()).notes.join(), /cluster update --on-partition majority/)
  t.deepEqual((await second.client.updateCluster({ onPartition: 'majority' })).voters, ['node1', 'node2', 'node3'])
  await first.client.setFeatureLevel({ max: 3 })
  await votes(third, undefined)
  await third.client.setFeatureLevel({ max: null })
  await votes(first, 'node1 node2 node3')
  const fourth = await join(t, first, 'node4')
  t.is(await votersOf(fourth), 'node1 node2 node3 node4')
  await first.client.updateNode('self', { role: 'worker' })
  await votes(second, 'node2 node3 node4')
  await fourth.client.leaveCluster()
  await votes(second, undefined)
  await third.stop()
  await second.client.createService(service('web'))
  t.regex((await second.client.doctor()).notes.join(), /three managers are recommended/)
})

test('a version of a removed object does not match its successor', async t => {
  const [{ client }] = await threeManagers(t)
  const secretVersion = async () => (await client.table('secret'))[0].value.version ?? 1
  const policy = { name: 'p', targets: [{ service: 'web' }], ingress: [] }
  const create = async () => [(await client.createService(service('web'))).service.version,
    (await client.createPolicy(policy)).policy.version, await client.createSecret(SECRET).then(secretVersion)]
  const [web, p, key] = await create()
  await Promise.all([client.removeService('web'), client.removePolicy('p'), client.removeSecret('key')])
  t.deepEqual(await create(), [web + 1, p + 1, key + 1])
  await t.throwsAsync(client.updateService('web', { version: web, replicas: 1 }), { message: /out of sequence/ })
  await t.throwsAsync(client.removePolicy('p', { version: p }), { message: /out of sequence/ })
})

test('holding the feature level takes the positions out of all rows, and changes no object', async t => {
  const nodes = await threeManagers(t)
  const [first, second] = nodes
  const formatsOf = () => Promise.all(nodes.map(async ({ client }) => {
    const archive = gunzipSync(Buffer.concat(await Array.fromAsync(await client.backup())))
    return archive.readUInt32BE(archive.indexOf('SQLite format 3') + 60)
  }))
  await first.client.createNetwork({ name: 'net' })
  for (const name of ['web', 'gone'])
    await second.client.createService({ ...service(name), networks: [{ network: 'net' }] })
  await first.client.removeService('gone')
  await join(t, first, 'node4', 'worker')
  await until(async () => (await first.client.nodes()).length === 4, 'the worker')
  await second.client.removeNode('node4', true)
  await until(async () => (await first.client.service('web')).vips.length > 0, 'the VIP')
  const before = await first.client.service('web')
  t.deepEqual(await formatsOf(), [4, 4, 4])
  await first.client.setFeatureLevel({ max: 4 })
  await until(async () => (await formatsOf()).every(format => format < 4), 'the earlier format')
  t.deepEqual(await first.client.service('web'), before)
  t.is(await namesOf(second), 'web')
  await second.client.setFeatureLevel({ max: null })
  await until(async () => (await formatsOf()).every(format => format === 4), 'positions')
  await first.client.removeService('web')
})

test('a command that ends the voting reports it', async t => {
  const { first, third } = await withDatabase(t)
  for (const [end, resume] of [['cluster update --on-partition continue', 'cluster update --on-partition majority'],
    ['cluster feature-level --max 3', 'cluster feature-level --max none'], ['node update --role worker node3',
    'node promote node3'],
    ['node rm --force node3']]) {
    t.regex((await first.run(...end.split(' '))).stderr, /the managers no longer vote/, end)
    if (resume === undefined) continue
    t.notRegex((await first.run(...resume.split(' '))).stderr, /no longer vote/)
    await votes(third, 'node1 node2 node3')
  }
})

test('a rotated join token is on a majority when the command returns', async t => {
  const [first, second, third] = await threeManagers(t)
  await third.stop()
  const manager = await second.client.joinToken('manager')
  const { token } = await first.client.rotateJoinToken('worker')
  await first.stop()
  t.is((await second.client.joinToken('worker')).token, token)
  t.is((await second.client.joinToken('manager')).token, manager.token)
})

// The fault affects all daemons of this process.
test.serial('an injected partition also cuts the connections between managers that are open', async t => {
  const [, , third] = await threeManagers(t)
  await third.client.createService(service('web'))
  await third.client.addFault({ partition: true })
  await t.throwsAsync(third.client.removeService('web'), { code: 'TM_NO_MAJORITY' })
})

const WARNING = 'removing a node gives up the data in its volumes (db-data on node2); '

/** Three managers. The service db has its volume on node2. */
async function withDatabase(t: ExecutionContext) {
  const first = await clusterLab(t)
  const [second, third] = [await join(t, first, 'node2'), await join(t, first, 'node3')]
  await until(async () => (await first.client.cluster())!.voters?.length === 3, 'the voters')
  await second.client.createVolume({ name: 'db-data' })
  await until(async () => (await first.client.clusterVolumes()).length === 1, 'the volume')
  await first.run('service', 'create', '-d', '--name', 'db', '--replicas', '0', '--mount', 'src=db-data,dst=/data',
    'app')
  return { first, second, third }
}

/** Failure detection is slow in these tests, but a daemon that starts regards the nodes that it cannot hear as down. */
function untilDown({ client }: TestDaemon, count: number) {
  return until(async () => (await client.nodes()).filter(({ status }) => status === 'Down').length === count,
    'the loss')
}

async function nodeFindings({ client }: TestDaemon): Promise<string> {
  return JSON.stringify((await client.doctor()).checks.find(({ name }) => name === 'nodes')!.findings)
}

test('after the loss of a majority, the advice names the volumes and the steps', async t => {
  const { first, second, third } = await withDatabase(t)
  t.regex((await first.run('status')).stdout, /\nPartition {2}majority, voters node1, node2, node3\n/)
  await first.client.createService({ name: 'web', command: ['app'], constraints: ['node.hostname==node3'] })
  await Promise.all([second.stop(), third.stop()])
  await first.restart(() => Object.assign(first.config.timers, { failureDetectionMultiplier: 1 }))
  await untilDown(first, 2)
  const pendingError = async () =>
    (await first.client.serviceTasks('web')).find(({ node }) => node === null)?.error ?? ''
  await until(async () => (await pendingError()).startsWith('only 1 of 3'), 'the end of the wait for the other nodes')
  t.regex(await pendingError(), /`tapmesh node rm`; changes fail until a majority of the managers is back/)
  t.regex((await first.run('status')).stdout, /voters node1, node2 \(down\), node3 \(down\); no majority/)
  await t.throwsAsync(first.client.leaveCluster(), { message: /last manager that is up \(down: node2, node3\)/ })
  const findings = await nodeFindings(first)
  t.true(findings.includes(`${WARNING}reconnect node2, node3`), findings)
  t.regex(findings, /node rm NODE\\nthat needs a majority of the managers;.*--force-new-cluster/)
  // A manager that still accepts connections is not gone.
  const listener = createServer(socket => socket.destroy()).listen(second.config.mesh.port, second.address)
  await once(listener, 'listening')
  t.notRegex(await nodeFindings(first), /--force-new-cluster/)
  await once(listener.close(), 'close')
  const { stderr, stdout } = await first.run('init', '--force-new-cluster')
  t.true(stderr.includes(`these nodes are down: node2, node3; ${WARNING}remove those`), stderr)
  t.regex(stdout, /^This node is now the only manager .*\n.*node promote.*\n$/)
  t.regex(await pendingError(), /`tapmesh node rm`$/)
})

test('after a replacement has joined under the old name, the advice and node rm refer to the old node', async t => {
  const { first, second, third } = await withDatabase(t)
  const { id: oldId } = await first.client.node('node2')
  await Promise.all([second.stop(), third.stop()])
  await first.restart()
  await third.restart()
  await untilDown(first, 1)
  await until(() => first.client.createNetwork({ name: 'probe' }).then(() => true, () => false), 'a majority')
  const { nodeId: newId } = (await (await join(t, first, 'node2')).client.cluster())!
  await until(async () => (await first.client.node('node2')).id === newId, 'the replacement')
  const findings = await nodeFindings(first)
  t.true(findings.includes(`node ${newId} has replaced it`), findings)
  t.true(findings.includes(`${WARNING}to remove the old node, run: tapmesh node rm ${oldId}`), findings)
  t.regex((await first.run('node', 'rm', 'node2')).stderr, /volumes of node2: db-data \(db\)\n$/)
  await untilDown(first, 0)
  t.is((await first.client.node('node2')).id, newId)
})

test('a removed node is advised to rejoin through the manager that reported its removal', async t => {
  const { first, second, third } = await withDatabase(t)
  await second.restart(async () => {
    await third.client.leaveCluster(true)
    await until(() => first.client.removeNode('node2', true).then(() => true, () => false), 'the removal')
  })
  await until(async () => (await second.client.status()).lastCluster?.end === 'removed', 'the news of the removal')
  const { again } = (await second.client.status()).lastCluster!
  t.true(again.includes(` ${first.address}`), again)
})
