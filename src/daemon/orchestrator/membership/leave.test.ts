// How a membership starts and ends: what is refused, what is on disk afterwards, and what `status` remembers.
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import test from 'ava'
import { until } from '../../../base/until.test-kit.ts'
import { isPlaceholder } from '../../../cluster/identity/keyring.ts'
import { encodeService } from '../../../cluster/services/service-codec.ts'
import { serviceOf, specOf } from '../../../cluster/services/services.test-kit.ts'
import { Exclusive, WAITING_MAX } from '../../common/exclusive.ts'
import { MANAGER, put, putRole } from '../../store/records/records.test-kit.ts'
import { readMarker } from '../../store/replica/history.ts'
import { openStore } from '../../store/store.ts'
import { forgetCapabilities } from './downgrade.ts'
import { hostOf, startMember } from './host.test-kit.ts'
import { manager, signed, worker } from './trust-parts.test-kit.ts'

const INIT = { insecure: false }

test('a node in no cluster releases what an earlier membership has left', async t => {
  const { calls, newCluster } = hostOf(t)
  const cluster = newCluster()
  await cluster.start()
  await cluster.announceRestart()
  await cluster.rowsLoaded
  t.deepEqual([calls, cluster.view(), cluster.last()], [['leavers'], null, null])
  t.throws(() => cluster.watch(new AbortController().signal), { message: /not part of a cluster/ })
  await t.throwsAsync(cluster.init({ forceNewCluster: true }), { message: /needs the state of a manager/ })
  await t.throwsAsync(cluster.join({ seeds: [] }), { message: /needs a join token/ })
  await t.throwsAsync(cluster.init({ labels: { a: 'x'.repeat(4000) } }), { message: /labels of the cluster/ })
  t.false(cluster.isMember)
})

test('init discards the files of an earlier membership, and names the networks that stay local', async t => {
  const { directory, newCluster, state } = hostOf(t)
  mkdirSync(`${directory}/secrets`)
  for (const name of ['cluster.db', 'cluster.db-wal', 'voter', 'secrets/a'])
    writeFileSync(`${directory}/${name}`, 'old')
  for (const [name, fields] of [['mine', {}], ['bridge', { bridge: {} }], ['shared', { scope: 'swarm' }]]) {
    state.networks.add({ id: name, name, scope: 'local', ...fields })
  }
  state.set({ lastCluster: { name: 'old' } })
  const cluster = newCluster()
  const { cluster: { nodeId, onPartition }, notices } = await cluster.init(INIT)
  t.deepEqual([onPartition, readMarker(directory, nodeId), state.lastCluster], ['majority', 'alone', null])
  t.deepEqual(readdirSync(directory).filter(name => ['voter', 'secrets'].includes(name)), [])
  t.regex(notices.join(), /^existing networks stay local to this node: mine;/)
  await t.throwsAsync(cluster.init(INIT), { message: /already part of cluster/ })
})

test('an init that fails leaves no membership, and the previous address', async t => {
  const { calls, directory, newCluster, state } = hostOf(t)
  state.watch('link',
    () => state.link && Object.assign(state.link.node, { open: () => Promise.reject(new Error('in use')) }))
  await t.throwsAsync(newCluster().init(INIT), { message: 'in use' })
  t.deepEqual([readdirSync(directory), state.link, calls.at(-1)], [['has-peers'], null, 'restore address'])
})

test('a disk that refuses writes is named by init, and by join before a manager reserves the name', async t => {
  const { directory, newCluster } = hostOf(t)
  const cluster = newCluster()
  // A directory in the place of a temporary file makes its write fail.
  const refusal = { code: 'TM_STORE', message: new RegExp(`^cannot write ${directory}/`) }
  mkdirSync(`${directory}/has-peers.new`)
  await t.throwsAsync(cluster.init(INIT), refusal)
  mkdirSync(`${directory}/.probe`)
  await t.throwsAsync(cluster.join({ seeds: [], token: 'never sent' }), refusal)
  t.false(cluster.isMember)
})

test('a start replaces lost keys and an expired certificate, and one that fails keeps the identity', async t => {
  const { clock, cluster, directory, logged, newCluster, state } = await startMember(t)
  await cluster.stop()
  rmSync(`${directory}/identity/keyring`)
  clock.run(manager.certificate.notAfterMs)
  let identity
  state.watch('link', () => {
    identity ??= state.link.identity
    if (state.link !== null) state.link.node.open = () => Promise.reject(new Error('in use'))
  })
  await t.throwsAsync(newCluster().start(), { message: 'in use' })
  t.true(isPlaceholder(identity.ring) && identity.certificate.notAfterMs > clock.wallMs())
  t.deepEqual([logged.length, state.link, cluster.isMember], [2, null, true])
})

test('a forced new cluster accepts only the addresses that this node has', async t => {
  const { cluster, life } = await startMember(t)
  life.force = async () => []
  const force = spec => cluster.init({ ...INIT, forceNewCluster: true, ...spec })
  const own = manager.certificate.address
  t.deepEqual(
    Object.keys(await force({ advertise: `${own}:2377`, listen: '0.0.0.0:7946', dataPath: own, name: undefined })),
    ['cluster', 'worker'],
  )
  for (const spec of [{ advertise: '192.0.2.9' }, { listen: '192.0.2.9' }, { dataPath: '192.0.2.9' }, {
    insecure: true,
  },
    { labels: { a: '' } }, { name: 'new' }])
    await t.throwsAsync(force(spec), { code: 'TM_USAGE' }, JSON.stringify(spec))
  putRole(life.records, life.nodeId, 'worker')
  await t.throwsAsync(force({ name: 'new' }), { message: /only managers can force a new cluster/ })
})

function useVolume({ life: { nodeId, records } }): void {
  const mounts = [{ type: 'volume', source: 'data', target: '/data', readOnly: false }]
  records.facts.services.set('db', serviceOf('db', 1, { mounts }))
  put(records, 'volume', `${nodeId}/data`, { uses: { 'db/1': 1 } })
}

function connect({ state }, scope: string, service: object | null = null): void {
  const id = `net${state.networks.size}`
  state.networks.add({ id, name: id, scope })
  state.tasks.add({ id, name: id, service, endpoints: [{ network: id, portId: state.networks.size, slot: 0 }] })
}

for (const [what, identity, prepare, message] of [
  ['the only node', manager, () => {}, /last manager: leaving erases the cluster state; use --force/],
  ['the last manager', manager, ({ addNode }) => addNode('n2'), /, and no new nodes can join;/],
  ['the last manager that is up', manager, ({ addNode }) => {
    addNode('n2', { ...MANAGER, hidden: true })
    addNode('n3', { hidden: true })
  }, /\(down: node2\)/],
  ['the last manager with volumes', manager, useVolume, /cluster state; services keep data in volumes/],
  ['a worker with volumes', worker, useVolume, /^services keep data in volumes on this node/],
  ['a worker with tasks in cluster networks', worker, parts => {
    for (const [scope, service] of [['local'], ['swarm'], ['swarm', {}]]) connect(parts, scope, service)
  }, /cluster networks \(net1\);/],
  ['a manager that cannot resign', manager, ({ addNode, life }) => {
    addNode('n2', MANAGER)
    life.agreement.resign = () => Promise.reject(new Error('no majority'))
  }, /cannot leave: no majority/],
  ['a clone', worker, ({ life }) => life.trust.reconnection.findClone = async () => ({}), /another host is running/],
]) {
  test(`${what} leaves only by force`, async t => {
    const parts = await startMember(t, identity)
    const { calls, cluster, life } = parts
    prepare(parts)
    await t.throwsAsync(cluster.leave(false), { message })
    t.true(cluster.isMember)
    Object.defineProperty(life.trust, 'isOut', { value: Promise.resolve() })
    await cluster.leave(true)
    t.deepEqual([cluster.isMember, calls.includes('goodbye')], [false, what !== 'a clone'])
  })
}

test('a node stops its components before its goodbye, and keeps nothing of the cluster', async t => {
  const { calls, cluster, directory, host, life, state } = await startMember(t)
  mkdirSync(`${directory}/secrets`)
  writeFileSync(`${directory}/voter`, '')
  state.set({ clusterAddresses: {}, advertise6: 'fd00::1', pathMtu: 1400 })
  host.changes.runSurely = async () => calls.push('forget paths')
  life.node.leave = async () => calls.push(`goodbye ${host.ended.aborted} ${state.link}`)
  await cluster.leave(true)
  t.deepEqual(calls, ['leavers', 'goodbye true null', 'leavers', 'release networks', 'forget paths'])
  t.deepEqual([readdirSync(directory), state.clusterAddresses, state.advertise6, cluster.last(), cluster.view()],
    [['has-peers'], null, null, null, null])
})

test('a node finishes leaving while the queue of commands is full', async t => {
  const { calls, cluster, host, life } = await startMember(t)
  const [changes, first] = [new Exclusive(), Promise.withResolvers()]
  const commands = Array.from({ length: WAITING_MAX }, () => changes.run(() => first.promise))
  Object.assign(host.changes, { run: change => changes.run(change), runSurely: change => changes.runSurely(change) })
  life.node.leave = async () => {}
  const leaving = t.notThrowsAsync(cluster.leave(true))
  await until(() => calls.includes('release networks'), 'the last step')
  first.resolve()
  await Promise.all([leaving, ...commands])
  t.false(cluster.isMember)
})

for (const [what, hidden, isAcknowledged] of [['acknowledges', false, true], ['is silent', false, false], ['is down',
  true, false]]) {
  test(`a worker that leaves while its manager ${what} ${isAcknowledged ? 'forgets' : 'remembers'} the cluster`, async t => {
    const { addNode, calls, clock, cluster, life, logged } = await startMember(t, worker)
    addNode('n2', { ...MANAGER, hidden })
    const leaving = cluster.leave(false)
    await until(() => calls.includes('goodbye'), 'the goodbye')
    if (isAcknowledged) {
      const row = signed(manager,
        life.trust.revocations.write({ id: life.nodeId, name: 'node-2', role: 'worker' }, 1, null))
      life.trust.follow({ ...row, new: row })
    } else if (!hidden) clock.advance(5000)
    await leaving
    await cluster.move()
    t.is(logged.some(text => text.startsWith('no manager acknowledged')), !isAcknowledged)
    if (isAcknowledged) t.is(cluster.last(), null)
    else t.like(cluster.last(), { end: 'left', by: null, again: 'tapmesh join --token TOKEN 192.0.2.2:7946' })
  })
}

test('a name refers to the node that is up, and this node cannot be pinged', async t => {
  const { addNode, cluster } = await startMember(t)
  addNode('n2', { name: 'twin', hidden: true })
  t.is(cluster.node('twin').id, 'n2')
  addNode('n3', { name: 'twin' })
  t.deepEqual([cluster.node('twin').id, cluster.node('self').name], ['n3', 'node-1'])
  await t.throwsAsync(cluster.ping('self', 1), { message: /is this node/ })
})

test('an update waits only for the new role of a node that is up', async t => {
  const { addNode, cluster, life } = await startMember(t)
  for (const id of ['n2', 'n3']) addNode(id, { hidden: id === 'n3' })
  const waits = []
  life.node.until = async holds => waits.push(holds())
  const update = async (which: string,
    change) => [(await cluster.updateNode(which, change)).specVersion, ...waits.splice(0)]
  t.deepEqual(await update('node2', { availability: 'drain' }), [1])
  t.deepEqual(await update('node3', MANAGER), [1])
  t.deepEqual(await update('node2', MANAGER), [2, false, true])
  t.deepEqual(await update('node2', { role: 'worker' }), [3, false])
})

test('a demoted manager without a successor can promote only itself again', async t => {
  const { addNode, cluster, life } = await startMember(t)
  addNode('n2')
  putRole(life.records, life.nodeId, 'worker')
  for (const [which, change] of [['node2', MANAGER], ['self', {}]]) {
    await t.throwsAsync(cluster.updateNode(which, change), { message: /is being demoted/ })
  }
  addNode('n3', MANAGER)
  await t.throwsAsync(cluster.updateNode('self', MANAGER), { message: /is a worker/ })
  addNode('n3', { ...MANAGER, hidden: true })
  t.like(await cluster.updateNode('self', MANAGER), { role: 'manager', warnings: undefined })
})

test('an announced restart never fails, and is logged by its outcome', async t => {
  const { cluster, life, logged } = await startMember(t)
  for (const outcome of [true, false, null]) {
    life.node.announceRestart = async () => outcome ?? Promise.reject(new Error('EIO'))
    await cluster.announceRestart()
  }
  t.deepEqual(logged.map(text => text.split(';')[0]), ['restart announced to the cluster',
    'restart announced, but not all nodes confirmed it', 'failed to announce the restart'])
})

test('a downgrade forgets the row of this node, unless a service has newer fields', async t => {
  const { cluster, directory, life } = await startMember(t)
  forgetCapabilities(`${directory}/none`, 0)
  life.node.write([{ table: 'service', key: 'web',
    value: encodeService({ version: 1, generation: 1, createdAt: 1, updatedAt: 1,
      spec: specOf('web', 1, { identity: { id: 'a'.repeat(16), level: 4 } }) }) }])
  await cluster.stop()
  t.throws(() => forgetCapabilities(directory, 0), { message: /cannot read these services: web;/ })
  const tablesAfter = (removed = []) => {
    const store = openStore(`${directory}/cluster.db`, 0)
    store.save({ meta: store.restored.meta, rows: [], removed })
    store.close()
    return store.restored.rows.map(({ row }) => row.table)
  }
  t.true(tablesAfter([{ table: 'service', key: 'web' }]).includes('node'))
  forgetCapabilities(directory, 0)
  t.deepEqual(['cluster', 'node'].map(table => tablesAfter().includes(table)), [true, false])
})
