// Which nodes are called when gossip does not reach them, and what each response leads to.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { noticeOf } from '../../../cluster/identity/keyring.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { MANAGER, putRole } from '../../store/records/records.test-kit.ts'
import { memberOf } from './members.test-kit.ts'
import { Reconnection } from './reconnection.ts'
import { manager, trustPartsOf, worker } from './trust-parts.test-kit.ts'

const at = (n: number) => ({ host: `192.0.2.${n}`, port: 7946 })
const keysAhead = (by: number) => ({ ...noticeOf(manager.ring), lamport: noticeOf(manager.ring).lamport + by })

/** Only the node at `at(2)` can respond, as `remote` describes it. It names `at(9)` as its manager. */
function setUp(identity = manager) {
  const parts = trustPartsOf(identity)
  const { calls, cluster } = parts
  const remote = { peer: null, ahead: 0, comparesKeys: true, refusal: null, error: new RpcError('unreachable', '') }
  const [called, requests] = [[], []]
  cluster.rpc.member = async (address, use) => {
    called.push(address.host)
    if (remote.peer === null || address.host !== at(2).host) throw remote.error
    return use({ address, peer: { ...manager.certificate, nodeId: 'n2', nodeName: 'node2', ...remote.peer },
      hello: { comparesKeys: remote.comparesKeys, managers: [at(9)] }, async call(_, request) {
      requests.push(request)
      if (remote.refusal !== null) throw remote.refusal
      return { keys: keysAhead(remote.ahead), addresses: [address] }
    } })
  }
  const later = (what: string) => () => nextTurn().then(() => calls.push(what))
  const keys = { handout: { confirm: id => calls.push(`confirm ${id}`) }, fetch: later('keys'),
    fetchAnnounced: later('announced keys'), untilSwitched: later('switched') }
  const handlers = new RpcHandlers()
  const reconnection = new Reconnection({ ...parts, keys, renewal: { renewIfDue: later('certificate') },
    onRemoved: by => calls.push(`removed by ${by}`) }, handlers)
  const poll = async (): Promise<string[]> => {
    reconnection.poll()
    await nextTurn()
    return called.splice(0)
  }
  const hear = (nodeId: string, request) =>
    handlers.get('compare-keys')({ keys: keysAhead(0), addresses: [at(2)], ...request }, { member: { nodeId } })
  return { ...parts, called, hear, poll, reconnection, remote, requests }
}

test('the listed nodes that gossip does not reach are called every 5 s, except removed ones', async t => {
  const { addNode, clock, cluster, poll, revocations } = setUp()
  addNode('n3')
  for (const id of ['n4', 'n5']) addNode(id, { hidden: true, localMeshAddress: '10.0.0.4' })
  const { key, value } = revocations.write({ id: 'n5', name: 'node5', role: 'worker' }, 1, null)
  revocations.follow(key, value)
  t.deepEqual(await poll(), ['192.0.2.4'])
  clock.advance(4999)
  t.deepEqual(await poll(), [])
  clock.advance(1)
  cluster.localAddress = { host: '10.0.0.1', port: 7946 }
  t.deepEqual(await poll(), ['10.0.0.4', '192.0.2.4'], 'behind NAT also at the local address')
})

test('a node that was last seen with another port is also called at the port of this node', async t => {
  const { addNode, cluster, poll } = setUp()
  const called = []
  cluster.rpc.member = async ({ host, port }) => {
    called.push(`${host}:${port}`)
    throw new RpcError('unreachable', '')
  }
  addNode('n3', { hidden: true })
  addNode('n4', { hidden: true, meshPort: 7947 })
  addNode('n5', { hidden: true, meshPort: 7947, address: cluster.address.host })
  await poll()
  t.deepEqual(called, ['192.0.2.3:7946', '192.0.2.4:7947', '192.0.2.4:7946', `${cluster.address.host}:7947`],
    'but never this node itself')
})

test('eight calls run at once, none twice, and the nodes that have waited longest come first', async t => {
  const { addNode, called, clock, poll, reconnection } = setUp()
  for (let n = 10; n < 20; n += 1) addNode(`n${n}`, { hidden: true })
  t.is((await poll()).length, 8)
  clock.advance(5000)
  t.deepEqual((await poll()).slice(0, 3), ['192.0.2.18', '192.0.2.19', '192.0.2.10'])
  clock.advance(1000)
  for (let n = 0; n < 2; n += 1) reconnection.poll()
  t.deepEqual(called, ['192.0.2.16', '192.0.2.17'])
})

for (const [what, identity, prepare, expected] of [
  ['a worker without a manager', worker, () => {}, ['192.0.2.4']],
  ['a worker that has a manager', worker, ({ addNode }) => addNode('n3', MANAGER), []],
  ['a manager that has another', manager, ({ addNode }) => addNode('n3', MANAGER), ['192.0.2.4']],
  ['a node whose name is taken', manager, ({ node }) => node.nameHolder = at(7), ['192.0.2.7']],
  ['a node that has left', manager, ({ node }) => node.tables.hasLeft = true, []],
  ['a node without its address', manager, ({ node }) => node.transport.isListening = false, []],
  ['a node that is stopping', manager, ({ closer }) => closer.abort(), []],
]) {
  test(`${what} calls ${expected[0] ?? 'no node'}`, async t => {
    const parts = setUp(identity)
    parts.addNode('n4', { ...MANAGER, hidden: true })
    prepare(parts)
    t.deepEqual(await parts.poll(), expected)
  })
}

const [WORKER, MEETS] = [{ role: 'worker' }, ['switched', 'meet 192.0.2.2']]
const EXPIRED = { ...worker, certificate: { ...worker.certificate, notAfterMs: 0 } }

for (const [what, identity, remote, keys, calls, isReferred] of [
  ['a manager with the same keys', worker, { peer: {} }, 'equal', MEETS, false],
  ['a worker with the same keys', worker, { peer: WORKER }, 'equal', MEETS, false],
  ['a manager with newer keys', worker, { peer: {}, ahead: 1 }, 'newer', ['keys', ...MEETS], false],
  ['a manager with older keys', worker, { peer: {}, ahead: -1 }, 'older', [], false],
  ['a manager of an older release', worker, { peer: {}, comparesKeys: false }, 'unknown', ['keys', ...MEETS], false],
  ['a worker with newer keys', worker, { peer: WORKER, ahead: 1 }, 'newer', [], true],
  ['a worker with newer keys, as a manager', manager, { peer: WORKER, ahead: 1 }, 'newer', ['announced keys', ...MEETS],
    true],
  ['a manager, with an expired certificate', EXPIRED, { peer: {}, ahead: 1 }, 'newer', ['certificate'], false],
  ['a clone', manager, { peer: manager.certificate }, 'equal', [], false],
]) {
  test(`meeting ${what}`, async t => {
    const parts = setUp(identity)
    Object.assign(parts.remote, remote)
    t.like(await parts.reconnection.reconnect(at(2)), { keys })
    t.deepEqual([parts.calls, parts.called.includes(at(9).host)], [calls, isReferred])
  })
}

test('a node that the user names is confirmed, and gossip meets it only if it is not connected there', async t => {
  const { calls, members, reconnection, remote, requests } = setUp()
  remote.peer = {}
  for (const fields of [{}, { state: 'suspect' }, { address: at(3) }, { id: 'n3' }]) {
    members[0] = memberOf('n2', fields)
    await reconnection.reconnect(at(2), true)
    t.deepEqual(calls.splice(0), ['confirm n2', ...Object.keys(fields).length === 0 ? ['switched'] : MEETS])
  }
  await reconnection.compare(at(2))
  t.deepEqual([requests.at(0).reconnects, requests.at(-1).reconnects, calls], [true, false, []])
})

test('a removed node is asked nothing', async t => {
  const { reconnection, remote, requests, revocations } = setUp()
  remote.peer = {}
  revocations.has = id => id === 'n2'
  await t.throwsAsync(reconnection.reconnect(at(2)), { message: /node2 was removed/ })
  t.deepEqual(requests, [])
})

for (const [what, identity, prepare, erases] of [
  ['a listed manager', manager, ({ addNode }) => addNode('n2', { ...MANAGER, hidden: true }), true],
  ['an unknown manager, to a manager', manager, () => {}, false],
  ['an unknown manager, to a lone worker', worker, () => {}, true],
  ['an unknown manager, to a worker that has one', worker, ({ addNode }) => addNode('n3', MANAGER), false],
  ['a manager that was demoted since', worker, ({ clock, records }) => putRole(records, 'n2', 'worker', clock.wallMs()),
    false],
  ['an unknown manager, after a forced new cluster', worker, ({ addNode, records }) => {
    addNode('n3', { ...MANAGER, hidden: true })
    putRole(records, 'n3', 'worker')
  }, false],
]) {
  test(`a removal from ${what} ${erases ? 'ends the membership' : 'is checked with its managers'}`, async t => {
    const parts = setUp(identity)
    prepare(parts)
    Object.assign(parts.remote, { peer: {}, refusal: new RpcError('removed-member', 'removed') })
    await t.throwsAsync(parts.reconnection.reconnect(at(2)), { message: 'removed' })
    t.deepEqual([parts.calls, parts.called.length], erases ? [['removed by node2'], 1] : [[], 2])
  })
}

test('a refusal is remembered until the keys come, or a manager is reached', async t => {
  const { addNode, calls, poll, reconnection, remote } = setUp(worker)
  const refusalAfter = async refusal => {
    Object.assign(remote, { peer: {}, ahead: 1, refusal })
    await reconnection.reconnect(at(2)).catch(() => {})
    await poll()
    return reconnection.refusal
  }
  t.is(await refusalAfter(new RpcError('no-answer', 'silent')), null)
  t.deepEqual([await refusalAfter(new RpcError('not-admitted', 'withheld')), calls], ['withheld', []])
  t.is(await refusalAfter(null), null)
  addNode('n3', MANAGER)
  t.is(await refusalAfter(new RpcError('not-admitted', 'withheld')), null)
})

test('a node is called back only if it reconnects with newer keys, and by a node that is responsible', t => {
  const callsBack = (identity, request): boolean => {
    const { addNode, called, hear } = setUp(identity)
    addNode('n3', MANAGER)
    t.deepEqual(hear('n2', request).keys, keysAhead(0))
    return called.length > 0
  }
  const newer = { reconnects: true, keys: keysAhead(1) }
  t.deepEqual([callsBack(manager, newer), callsBack(worker, newer), callsBack(manager, { reconnects: true }),
    callsBack(manager, { ...newer, reconnects: false })], [true, false, false, false])
})

test('a clone counts while it responds with this identity, and for 30 s after that if it is silent', async t => {
  const { clock, cluster, hear, reconnection, remote } = setUp()
  const { nodeId } = manager.certificate
  hear(nodeId, { addresses: [cluster.address] })
  remote.error = new RpcError('no-answer', '')
  t.is(await reconnection.findClone(), null, 'this node has called itself')
  hear(nodeId, {})
  clock.advance(20_000)
  remote.peer = { nodeId }
  t.deepEqual(await reconnection.findClone(), at(2))
  remote.peer = null
  clock.advance(29_999)
  t.deepEqual(await reconnection.findClone(), at(2))
  clock.advance(1)
  t.is(await reconnection.findClone(), null)
  for (const change of [{ error: new RpcError('unreachable', '') }, { peer: {} }]) {
    hear(nodeId, {})
    Object.assign(remote, change)
    t.is(await reconnection.findClone(), null)
  }
  remote.peer = { nodeId }
  t.is(await reconnection.findClone(), null, 'it is forgotten')
})
