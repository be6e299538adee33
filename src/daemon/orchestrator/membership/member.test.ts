// A running membership: what it publishes, what it reports about other nodes, and how it follows its host and its disk.
import { existsSync, rmSync } from 'node:fs'
import test from 'ava'
import { syncPath } from '../../../base/durable-files.ts'
import { NoMajorityError } from '../../../base/errors.ts'
import { StorageError, UnsavedChangeError } from '../../../base/storage-error.ts'
import { until } from '../../../base/until.test-kit.ts'
import { NO_UNDERLAY } from '../../../overlay/workers/underlay.ts'
import { MANAGER, putRole, putSettings } from '../../store/records/records.test-kit.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { historyOf } from '../conflicts/history.ts'
import { startMember } from './host.test-kit.ts'
import { memberOf } from './members.test-kit.ts'
import { manager, worker } from './trust-parts.test-kit.ts'

const NODE_SPEC = { table: 'node-spec', key: 'n2', value: encodeRow({ availability: 'drain', labels: {} }) }
const NETWORK = { table: 'network', key: 'net',
  value: encodeRow({ name: 'net', subnet: '10.0.0.0/24', gateway: '10.0.0.1', vni: 4097, mtu: null, labels: {},
    createdAt: '' }) }
const ETH0_6 = { device: 'eth0', address: 'fd00::1' }
const ownRow = life => life.records.nodes.get(life.nodeId)
const hosts = (addresses): string => addresses.map(({ host }) => host).join(' ')

test('a start writes the row of this node, and only a manager announces keys and sets space aside', async t => {
  for (const identity of [manager, worker]) {
    const { directory, life, startCalls } = await startMember(t, identity)
    const { address, nodeName: name, role } = identity.certificate
    t.like(ownRow(life), { name, role, address, meshAddress: address, localAddress: undefined, isCopying: undefined })
    t.deepEqual(startCalls.slice(0, 4), ['open ', 'probe', 'networks', 'publish'])
    t.deepEqual([life.node.tables.get('cluster', 'keyring') !== null, existsSync(`${directory}/reserve`)],
      Array(2).fill(role === 'manager'))
  }
})

test('remote checksum offload is advertised only with both of its settings', async t => {
  const { host: { config }, life } = await startMember(t)
  t.deepEqual([[true, true], [true, false], [false, true]].map(settings => {
    ;[config.plane.remoteChecksum, config.underlay.udpChecksum] = settings
    life.publishRole(true)
    return ownRow(life).remoteChecksum
  }), [true, false, false])
  t.true(ownRow(life).isCopying)
})

test('after a restart the rows are there, with the time of the join', async t => {
  const { clock, cluster, life, newCluster, state } = await startMember(t)
  const { joinedAt } = ownRow(life)
  await cluster.removeNode('x'.repeat(25), true)
  life.write([NETWORK])
  await cluster.stop()
  clock.advance(60_000)
  await newCluster().start()
  t.deepEqual([ownRow(state.link).joinedAt, state.link.records.networks.size, state.link.isRemoved('x'.repeat(25))],
    [joinedAt, 1, true])
})

test('a new network is shown at once, and watchers hear of a change only when the packet path has it', async t => {
  const { calls, cluster, life, pass } = await startMember(t)
  const stop = new AbortController()
  const watching = (async () => {
    for await (const { change, name } of cluster.watch(stop.signal)) calls.push(`${change} ${name}`)
  })()
  life.write([NETWORK])
  t.deepEqual([calls.splice(0), life.isFollowed], [['networks'], false])
  await pass()
  t.deepEqual([calls.splice(0), life.isFollowed], [['networks', 'publish', 'set network/net'], true])
  for (const value of [encodeRow({}), null]) life.write([{ table: 'cluster', key: 'later', value }])
  await pass()
  t.deepEqual(calls, ['set cluster/later', 'delete cluster/later'], 'the packet path needs no such row')
  stop.abort()
  await watching
})

test('the networks follow when the last endpoint of one is gone', async t => {
  const { calls, pass, state } = await startMember(t)
  const endpoint = { endpoint: { network: 'net', slot: 0 } }
  const follows = async (change: () => unknown): Promise<boolean> => {
    change()
    await pass()
    return calls.splice(0).includes('networks')
  }
  t.false(await follows(() => state.endpoints.set(1, endpoint).set(2, endpoint)))
  t.deepEqual([await follows(() => state.endpoints.delete(1)), await follows(() => state.endpoints.delete(2))], [false,
    true])
})

test('other nodes are found by their role, and at their addresses', async t => {
  const { addNode, calls, life } = await startMember(t, worker)
  addNode('n2', { ...MANAGER, address6: 'fd00::2', localMeshAddress: '10.0.0.2' })
  for (const id of ['n3', 'n4', 'n5']) addNode(id, { ...MANAGER, hidden: id === 'n3' })
  life.records.setRestarting(new Set(['n4']))
  putRole(life.records, 'n5', 'worker')
  const ids = (nodes): string => nodes.map(({ id }) => id).join()
  t.deepEqual([life.managers(), life.managers(true), life.steppingDown()].map(ids), ['n2', 'n2,n3,n4', 'n5'])
  t.is(hosts(life.managerPlaces()), '192.0.2.2 10.0.0.2 fd00::2')
  t.is(hosts(life.places(6)), '192.168.56.12 fd00::2 192.0.2.4 192.0.2.5')
  t.deepEqual([life.addressOf('n3').host, life.addressOf('n9'), life.isRetired('n5')], ['192.0.2.3', undefined, false])
  t.throws(() => life.checkManager('test'), { message: /run this command on a manager: node2, node4$/ })
  life.sendNow('n2', Uint8Array.of(1))
  life.ping(['n3', 'n9'])
  life.send('n4', Uint8Array.of(1))
  await until(() => calls.includes('send node4'), 'the message')
  t.deepEqual(calls.slice(0, 2), ['send node2', 'ping node3'])
})

test('gossip starts from the addresses in the rows, and an IPv6-only node uses their IPv6 addresses', async t => {
  const { addNode, calls, host, life } = await startMember(t)
  addNode('n2', { address6: 'fd00::2', localMeshAddress: '10.0.0.2' })
  addNode('n3')
  const routes = () => hosts([2, 3, 9].map(n => life.route({ host: `192.0.2.${n}`, port: 7946 })))
  t.is(routes(), '192.0.2.2 192.0.2.3 192.0.2.9')
  await life.open({ seeds: [{ host: 'seed' }], behindNat: [] })
  t.is(calls[0], 'open seed,192.0.2.2,192.0.2.3,10.0.0.2')
  host.plane.underlay = { ...host.plane.underlay, address: 'fd00::1' }
  await life.move()
  t.deepEqual([routes(), life.records.dataAddresses.get('n2').current], ['fd00::2 192.0.2.3 192.0.2.9', 'fd00::2'])
})

test('the cluster counts as split while a node is dead, restarting or without a disk', async t => {
  const { life, members } = await startMember(t)
  const { records } = life
  members.push(memberOf('n2'), memberOf('n3', { state: 'dead', id: null }))
  t.false(life.isSplit)
  for (const [start, end] of [[() => records.setRestarting(new Set(['n2'])), () => records.setRestarting(new Set())],
    [() => records.setSuspended(['n2'], ''), () => records.setSuspended([], '')],
    [() => members.push(memberOf('n4', { state: 'dead' })), () => members.pop()]]) {
    start()
    t.true(life.isSplit)
    end()
  }
})

test('peers that have left or were removed do not count', async t => {
  const { life } = await startMember(t)
  life.node.tables.peers = () => ['alive', 'failed', 'left', 'alive'].map((state, n) => ({ node: `n${n}`, state }))
  life.trust.revocations.has = id => id === 'n3'
  t.deepEqual(life.peerIds, ['n0', 'n1'])
})

test('a move publishes what has changed, and nothing while the host has no address', async t => {
  const { calls, cluster, host, life } = await startMember(t)
  const moveTo = async change => {
    host.plane.underlay = change === NO_UNDERLAY ? change : { ...host.plane.underlay, ...change }
    await cluster.move()
    return calls.splice(0).filter(call => call !== 'publish')
  }
  const { stamp } = ownRow(life)
  t.deepEqual([await moveTo({}), ownRow(life).stamp], [['networks'], stamp])
  host.present = [ETH0_6]
  host.config.underlay.address6 = 'auto'
  t.deepEqual([await moveTo({}), ownRow(life).address6], [['networks'], 'fd00::1'])
  t.like(cluster.view(), { address6: '[fd00::1]:7946', localAddress: undefined, dataPathAddress: undefined })
  t.regex(cluster.token('worker').command, / 192.168.56.11:7946 '?\[fd00::1\]:7946'?$/)
  const withAddress = life.records.nodes.get(life.nodeId).stamp
  t.deepEqual([await moveTo({}), ownRow(life).stamp], [['networks'], withAddress])
  t.deepEqual(await moveTo({ address: '192.0.2.9' }), ['networks', 'move 192.0.2.9', 'probe again'])
  t.is(ownRow(life).address, '192.0.2.9')
  life.node.isAt = () => false
  t.true((await moveTo({})).includes('move 192.0.2.9'))
  life.node.isAt = () => true
  t.deepEqual(await moveTo({ mtu: 9000 }), ['networks', 'probe again'])
  t.deepEqual([await moveTo(NO_UNDERLAY), life.addressFaults], [[], []])
})

test('a node with a separate data path listens there only for older releases', async t => {
  const { addNode, calls, cluster, host, life, pass } = await startMember(t)
  const listens = async (change: () => unknown): Promise<boolean> => {
    await change()
    await pass()
    return calls.splice(0).includes('listen 192.168.56.11')
  }
  t.false(await listens(() => addNode('n2')))
  host.present = [{ device: 'eth1', address: '10.0.0.1' }]
  Object.assign(host.config.mesh, { listenAddress: '10.0.0.1', advertiseAddress: '203.0.113.1' })
  t.true(await listens(() => life.move()))
  t.like(ownRow(life), { address: '192.168.56.11', meshAddress: '203.0.113.1', localMeshAddress: '10.0.0.1' })
  t.like(cluster.view(), { localAddress: '10.0.0.1:7946', dataPathAddress: '192.168.56.11' })
  t.false(await listens(() => addNode('n2', { meshAddress: '192.0.2.2' })))
  t.true(await listens(() => addNode('n3')))
})

test('each problem with the addresses is shown, and logged once', async t => {
  const { addNode, cluster, life, logged, pass } = await startMember(t)
  t.false('addressFaults' in cluster.view())
  life.node.moveIpv6 = () => Promise.reject(new Error('cannot listen'))
  await life.move()
  t.deepEqual(logged, ['address problem'])
  for (const id of ['n2', 'n3']) await pass(addNode(id, id === 'n2' ? { address: 'fd00::2' } : {}))
  t.deepEqual(cluster.view().addressFaults.map(text => text.split(':')[0]), ['cannot listen',
    'no common address family'])
  t.is(logged.length, 2)
})

test('the view names the voters that are down, and counts only the members that are up', async t => {
  const { addNode, cluster, life } = await startMember(t)
  const optional = ['voters', 'votersDown', 'waitsFor', 'diskProblem', 'nameHolder', 'tunnelFaults', 'addressPool']
  t.deepEqual(optional.filter(name => name in cluster.view()), [])
  for (const id of ['n2', 'n3']) addNode(id, { hidden: id === 'n3' })
  Object.defineProperty(life.agreement, 'voters', { value: [life.nodeId, 'n2', 'n3'].map(node => ({ node })) })
  t.like(cluster.view(), { members: 2, voters: ['node-1', 'node2', 'node3'], votersDown: ['node3'], role: 'manager' })
  Object.defineProperty(life.node, 'nameHolder', { value: { host: '192.0.2.9', port: 7946 } })
  t.like(cluster.view(), { nameHolder: '192.0.2.9:7946' })
  t.regex(cluster.view().waitsFor, /has this node's name/)
})

test('the rows of a table are listed by key, with deleted and unreadable ones', async t => {
  const { cluster, life } = await startMember(t)
  for (const [key, value] of [['c', Uint8Array.of(255)], ['a', encodeRow({ a: 1 })], ['b', encodeRow({})], ['b',
    null]]) {
    life.node.write([{ table: 'rollout', key, value }])
  }
  t.deepEqual(cluster.table('rollout').map(({ deleted, hidden, key, value }) => [key, value, deleted, hidden]),
    [['a', { a: 1 }, false, false], ['b', null, true, true], ['c', 'ff', false, false]])
  t.like(cluster.tables().find(({ table }) => table === 'rollout'), { rows: 3, hidden: 1 })
  t.throws(() => cluster.table('none'), { code: 'TM_NOT_FOUND' })
})

test('a demoted manager writes only its own rows, and learns how to cancel if there is no other', async t => {
  const { addNode, life } = await startMember(t)
  putRole(life.records, life.nodeId, 'worker')
  t.throws(() => life.write([NODE_SPEC]), { message: /is being demoted/ })
  life.write([{ table: 'ports', key: `${life.nodeId}/self`, value: encodeRow({ ports: [] }) }])
  t.is(life.records.ports.size, 1)
  addNode('n2', MANAGER)
  t.throws(() => life.checkManager('test'), { message: /this node is a worker/ })
})

test('background rows that need a majority wait for it, and the others do not', async t => {
  const { life } = await startMember(t)
  const own = { table: 'ports', key: `${life.nodeId}/self`, value: encodeRow({ ports: [] }) }
  const sizes = () => [life.records.ports.size, life.records.nodeSpecs.size]
  life.replica.may = () => false
  life.write([NODE_SPEC, own])
  t.deepEqual(sizes(), [1, 0])
  delete life.replica.may
  await life.flush()
  t.deepEqual(sizes(), [1, 1])
})

test('a manager without voters waits with a change until it trusts its rows', async t => {
  const { life, pass } = await startMember(t)
  const trusted = Promise.withResolvers()
  Object.assign(life.replica, { may: () => false, until: () => trusted.promise })
  const changing = life.change(() => ({ writes: [NODE_SPEC] }))
  await pass()
  delete life.replica.may
  trusted.resolve()
  await changing
  t.is(life.records.nodeSpecs.size, 1)
})

test('rotated tokens are replicated, and restored unless the outcome of the change is unknown', async t => {
  const { cluster, life } = await startMember(t)
  const replicated = []
  life.agreement.replicate = async what => void replicated.push(what)
  await cluster.updateSettings({ rotateTokens: [] })
  const before = cluster.token('worker').token
  t.not((await cluster.rotateToken('worker')).token, before)
  t.deepEqual(replicated, ['keys'])
  for (const [error, isRestored] of [[new Error('refused'), true], [new NoMajorityError('', 'unchanged'), true],
    [new NoMajorityError('', 'unknown'), false]]) {
    const { secrets } = life.identity
    life.agreement.change = async plan => (plan(), Promise.reject(error))
    await t.throwsAsync(cluster.rotateToken('worker'), { is: error })
    t.deepEqual([life.identity.secrets === secrets, life.trust.keys.isPending], [isRestored, true])
  }
})

test('a new cluster is not forced while a node with a complete copy is up and has not been compared', async t => {
  const { life } = await startMember(t)
  const plan = () => ({ writes: [], result: () => 'forced' })
  const calls = []
  Object.assign(life.replica, { may: () => false, until: async (_, ms) => calls.push(ms),
    trust: () => calls.push('trust') })
  life.agreement.force = async (prepared, hasTables) => (calls.push(hasTables), prepared().result())
  const peers = [{ name: 'a', state: 'alive', isComplete: false }, { name: 'b', state: 'failed', isComplete: true }]
  life.node.tables.peers = () => peers
  t.deepEqual([await life.force(plan), calls], ['forced', [0, true, 'trust']])
  peers.push({ name: 'c', state: 'alive', isComplete: true })
  await t.throwsAsync(life.force(plan), { message: /check the connection to c with/ })
  life.replica.may = () => true
  t.is(await life.force(plan), 'forced')
  putRole(life.records, life.nodeId, 'worker')
  await t.throwsAsync(life.force(() => t.fail()), { message: /only managers can force/ })
})

test('a node whose disk hangs counts as down and refuses changes, until a probe succeeds', async t => {
  const { addNode, cluster, directory, life, logged, members, pass } = await startMember(t)
  for (const id of ['n2', 'n3']) addNode(id)
  Object.assign(members[0], { diskFault: 'hung' })
  Object.assign(members[1], { diskFault: 'hung', state: 'dead' })
  const faults = []
  life.node.setDiskFault = fault => faults.push(fault)
  await life.save()
  const hanging = syncPath(directory) // it cannot end while the clock advances
  await pass(21_000)
  t.deepEqual([[...life.records.suspended.keys()], cluster.node('self').diskFault], [['n2', life.nodeId], 'hung'])
  t.regex(cluster.view().diskProblem, /has taken more than 20 s/)
  t.throws(() => life.checkDisk(), { code: 'TM_STORE' })
  await t.throwsAsync(life.change(() => t.fail(), { isRemoval: true }), { code: 'TM_STORE' })
  await hanging
  await pass(1000)
  await until(() => life.diskProblem === null, 'the probe')
  t.deepEqual([[...life.records.suspended.keys()], faults], [['n2'], ['hung', undefined]])
  t.deepEqual(logged.map(text => text.split(';')[0]), ['the disk does not work', 'the disk works again'])
  rmSync(`${directory}/reserve`)
  life.checkDisk()
  t.true(existsSync(`${directory}/reserve`))
})

test('after the close nothing runs, and the store is free', async t => {
  const { calls, clock, cluster, directory, host, life, pass, state } = await startMember(t)
  life.write([NODE_SPEC])
  state.disk.keysFailure = new Error('no keys')
  await cluster.stop()
  await pass()
  t.deepEqual([calls, host.ended.aborted, state.disk.keysFailure, existsSync(`${directory}/cluster.db-wal`)],
    [[], true, null, false])
  t.is(clock.run(clock.nowMs() + 3_600_000), 0)
  await t.throwsAsync(life.save(), { message: 'the daemon is stopping' })
})

test('a manager maintains the agreement every second, rarely while it is idle, and soon after a change', async t => {
  const { addNode, life, pass } = await startMember(t)
  let [passes, isIdle] = [0, false]
  life.agreement.maintain = async () => void (passes += 1)
  Object.defineProperty(life.agreement, 'isIdle', { get: () => isIdle })
  const passesIn = async (seconds: number): Promise<number> => {
    passes = 0
    for (let n = 0; n < seconds; n += 1) await pass(1000)
    return passes
  }
  await pass(10_000)
  t.is(await passesIn(3), 3)
  isIdle = true
  t.deepEqual([await passesIn(10), await passesIn(1)], [1, 1])
  for (const change of [() => addNode('n2'), () => life.records.removed.set('removed/n9', {})]) {
    change()
    t.is(await passesIn(3), 1)
  }
  isIdle = false
  putRole(life.records, life.nodeId, 'worker')
  t.is(await passesIn(3), 0)
})

test('a manager rewrites the rows with positions by itself once the cluster no longer has them', async t => {
  const { life, pass } = await startMember(t)
  let rewrites = 0
  life.unmarkRows = async () => void (rewrites += 1)
  life.agreement.maintain = async () => {}
  Object.defineProperty(life.node.tables, 'hasMarkedRows', { value: true })
  await pass(10_000)
  t.is(rewrites, 0)
  putSettings(life.records, { maxLevel: 4 })
  await pass()
  t.is(rewrites, 1)
})

test('a command learns that its rows are in effect but unsaved, and retries them at once', async t => {
  const { life, state } = await startMember(t)
  await life.save()
  state.disk.keysFailure = new StorageError('disk full', '', null)
  life.write([NODE_SPEC])
  await t.throwsAsync(life.sync(), { instanceOf: UnsavedChangeError })
  t.throws(() => life.checkDisk(), { message: 'disk full' })
  state.disk.keysFailure = null
  await life.sync()
  t.is(state.unsaved.size, 0)
})

test('peers show their encrypted networks only if there are any, and a ping reports what it could not measure', async t => {
  const { addNode, cluster, life } = await startMember(t)
  addNode('n2')
  life.write([NETWORK])
  t.false('sealed' in cluster.peers()[0])
  life.records.networks.set('net', { ...life.records.networks.get('net'), encrypted: true })
  life.sealing.view = () => ({ peers: [], faults: [{ node: 'node2', reason: 'no key' }] })
  t.like(cluster.peers()[0].sealed, [{ network: 'net', fault: 'no key' }])
  const ping = await cluster.ping('node2', 1, new AbortController().signal)
  t.deepEqual([ping.underlay, 'tunnel' in ping, ping.notes[0]], [null, false,
    'underlay latency not measured: not started'])
})

test('a change after a restart records that it knew the stored row', async t => {
  const { cluster, life, newCluster, state } = await startMember(t)
  await life.change(() => ({ writes: [NETWORK] }))
  const stored = historyOf(life.node.tables.get('network', 'net'))
  await cluster.stop()
  await newCluster().start()
  state.link.write([NETWORK])
  t.deepEqual(historyOf(state.link.node.tables.get('network', 'net')).created, stored.created)
})

test('a rotation on request is replicated', async t => {
  const { cluster, life, pass } = await startMember(t)
  const replicated = []
  life.agreement.replicate = async what => void replicated.push([what, life.identity.ring.rotatedAtMs])
  await pass(60_000)
  await cluster.rotateKeys()
  t.deepEqual(replicated, [['keys', manager.ring.rotatedAtMs + 60_000]])
})
