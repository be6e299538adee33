// Members that ask managers for certificates and keys: both ends must be members, of the same
// cluster, and not removed.
import test, { type ExecutionContext } from 'ava'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { MEMBER_LIFE_MS } from '../identity/ca.ts'
import { isPairOf, makeKeyPair } from '../identity/certificates.ts'
import { makeGossipKey, makeGossipKeys, type Identity } from '../identity/identity.ts'
import { keysIn, requestRenewal, type SharedKeys } from '../identity/join-answers.ts'
import {
  clientOf, letIn, makeCluster, makeMember, NOW_MS, startedFor, type TestMember,
} from '../identity/join.test-kit.ts'
import { adopt, nextLamport, replaceKeys, rotate } from '../identity/keyring.ts'
import type { RpcClient } from './client.ts'
import { RpcError } from './error.ts'

const manager = await makeCluster()
const worker = await makeMember(manager)
const second = await makeMember(manager, {
  nodeId: 'm'.repeat(25), nodeName: 'node-3', role: 'manager', address: '192.168.56.13',
})
const own = { address: '192.168.56.12', port: 7946 }

type Calling = Readonly<{ client: RpcClient; identity: Identity; signal?: AbortSignal }>
type Fetched = SharedKeys & { from: string }

function call(identity: Identity, managers: readonly TestMember[],
  { signal, ...change }: Parameters<typeof clientOf>[2] & { signal?: AbortSignal } = {}): Calling {
  return { client: clientOf(identity, managers, change), identity, signal }
}

function renewCertificate({ client, identity, signal }: Calling, { address, port }: typeof own) {
  const { nodeId, nodeName, role } = identity.certificate
  return client.anyManager(line => requestRenewal(line, { nodeId, nodeName, role, address }, port), { signal })
}

function fetchKeys({ client }: Calling, areEnough = (_keys: Fetched) => true): Promise<Fetched> {
  return client.anyManager(async line => {
    const keys = { ...keysIn(await line.call('keys', {}), line), from: line.peer.nodeName }
    if (areEnough(keys)) return keys
    throw new RpcError('no-manager', `${keys.from} has no newer keys yet`)
  })
}

async function refused(
  t: ExecutionContext, asking: Promise<unknown>, reason: string, message: RegExp,
): Promise<void> {
  const error = await t.throwsAsync<RpcError>(asking, { instanceOf: RpcError, message })
  t.is(error?.reason, reason as RpcError['reason'])
}

test('a renewed certificate has a new key and 90 days more', async t => {
  const member = await startedFor(t, manager)
  member.clock.advance(60 * 86_400_000)
  const clock = new FakeClock(member.clock.wallMs())
  const renewed = await renewCertificate(call(worker, [member], { clock }), own)
  const { nodeId, nodeName, role, address, notAfterMs } = renewed.certificate
  const before = worker.certificate
  t.deepEqual([nodeId, nodeName, role, address],
    [before.nodeId, before.nodeName, before.role, before.address])
  t.is(notAfterMs, clock.wallMs() + MEMBER_LIFE_MS)
  t.true(isPairOf(renewed.privateKey, renewed.certificate.publicKey))
  t.false(isPairOf(worker.privateKey, renewed.certificate.publicKey))
  t.like(member.events[0], { type: 'renewed', candidate: { nodeId, isRenewal: true } })
})

test('a node that has moved gets a certificate for its new address', async t => {
  const member = await startedFor(t, manager)
  const moved = { address: '192.168.56.77', port: 7946 }
  t.is((await renewCertificate(call(worker, [member]), moved)).certificate.address, moved.address)
  const wary = await startedFor(t, manager, {
    objection: () => ({ reason: 'not-admitted', text: 'in use by node-9', retryAfterMs: null }),
  })
  await refused(t, renewCertificate(call(worker, [wary]), moved), 'not-admitted', /by node-9/)
})

test('a node that has joined a moment ago, and has moved since, is not taken for another', async t => {
  const member = await startedFor(t, manager)
  const { identity } = await letIn(manager, member.target)
  const moved = { address: '192.168.56.78', port: 7946 }
  const { certificate } = await renewCertificate(call(identity, [member]), moved)
  t.is(certificate.nodeId, identity.certificate.nodeId)
  t.is(certificate.address, moved.address)
})

test('keys: a worker gets the ring, a manager the join secrets, too', async t => {
  const ring = rotate(manager.ring, makeGossipKey(), nextLamport(manager.ring), NOW_MS)
  const member = await startedFor(t, manager)
  member.identity = { ...manager, ring }
  const forWorker = await fetchKeys(call(worker, [member]))
  t.deepEqual(forWorker, { ring, secrets: null, from: 'node-1' })
  const forManager = await fetchKeys(call(second, [member]))
  t.deepEqual(forManager.secrets?.worker, Uint8Array.from(manager.secrets!.worker))
  t.deepEqual(forManager.ring, ring)
})

test('a member that missed rotations understands the others again', async t => {
  let { ring } = manager
  for (let i = 0; i < 9; i += 1) ring = rotate(ring, makeGossipKey(), nextLamport(ring), NOW_MS)
  const member = await startedFor(t, manager)
  member.identity = { ...manager, ring }
  const adopted = adopt(worker.ring, (await fetchKeys(call(worker, [member]))).ring)
  t.deepEqual(adopted.current, ring.current)
})

test('who was removed gets neither certificate nor the keys that came after', async t => {
  const isRemoved = (nodeId: string) => nodeId === worker.certificate.nodeId
  const member = await startedFor(t, manager, { isRemoved })
  member.identity = { ...manager, ring: replaceKeys(manager.ring, makeGossipKeys(), 1, NOW_MS) }
  const message = /^node-2 was removed from the cluster; rejoin with a join token$/
  await refused(t, fetchKeys(call(worker, [member])), 'removed-member', message)
  await refused(t, renewCertificate(call(worker, [member]), own), 'removed-member', message)
})

test('that it was removed a node hears from the first manager that knows it, and from no other', async t => {
  const isRemoved = (nodeId: string) => nodeId === worker.certificate.nodeId
  const stranger = await startedFor(t, await makeCluster(), { isRemoved })
  const aWorker = await startedFor(t, await makeMember(manager, { nodeId: 'v'.repeat(25) }), { isRemoved })
  await refused(t, fetchKeys(call(worker, [stranger, aWorker])), 'no-manager', /no manager could handle/)
  await refused(t, fetchKeys(call(worker, [stranger])), 'wrong-cluster', /a different cluster/)
  const [knowing, unheard] = [await startedFor(t, second, { isRemoved }), await startedFor(t, manager)]
  const error = await t.throwsAsync<RpcError>(
    fetchKeys(call(worker, [stranger, aWorker, knowing, unheard])))
  t.is(error?.reason, 'removed-member')
  t.is(error?.facts['from'], 'node-3')
  t.is(unheard.server.counters.answered, 0)
})

test('who was away for longer than its certificate lasts has to join anew', async t => {
  const member = await startedFor(t, manager)
  member.clock.advance(MEMBER_LIFE_MS + 3_600_000)
  const fresh = await makeMember(manager,
    { ...manager.certificate, role: 'manager' }, member.clock.wallMs())
  member.server.renew(fresh)
  const clock = new FakeClock(member.clock.wallMs())
  await refused(t, fetchKeys(call(worker, [member], { clock })), 'expired-certificate',
    /^the certificate of node-2 expired at 2027-02-19T12:00:00.000Z; rejoin with a join token$/)
})

test('a server that was given a new certificate shows it, to workers and managers', async t => {
  const member = await startedFor(t, manager)
  const renewed = await makeMember(manager, { ...manager.certificate, nodeName: 'node-one' })
  member.server.renew(renewed)
  t.is((await fetchKeys(call(worker, [member]))).from, 'node-one')
})

test('members of another cluster get nothing, and give nothing', async t => {
  const member = await startedFor(t, manager)
  const other = await makeCluster()
  await refused(t, fetchKeys(call(other, [member])), 'wrong-cluster',
    /belongs to a different cluster/)
  // Somebody who pins the right cluster, and shows what is not of it.
  const mixed = { ...other, authority: manager.authority }
  await refused(t, fetchKeys(call(mixed, [member])), 'wrong-cluster',
    /^the certificate was not issued by cluster lab$/)
  t.is(member.dispatcher.counters['wrong-cluster'], 1)
  t.is(member.dispatcher.counters.keys, 0)
})

test('a certificate without its key does not even shake hands', async t => {
  const member = await startedFor(t, manager)
  const thief = { ...worker, privateKey: makeKeyPair().privateKey }
  await t.throwsAsync(fetchKeys(call(thief, [member])))
  t.is(member.server.counters.answered, 0)
})

test('managers are tried in turn; workers, those removed and oneself are passed over', async t => {
  const isRemoved = (nodeId: string) => nodeId === 'x'.repeat(25)
  const gone = await startedFor(t, await makeMember(manager,
    { nodeId: 'x'.repeat(25), nodeName: 'node-9', role: 'manager' }))
  const [self, aWorker, third] = [
    await startedFor(t, second), await startedFor(t, worker), await startedFor(t, manager),
  ]
  const asked = call(second, [self, aWorker, gone, third], { isRemoved })
  t.is((await fetchKeys(asked)).from, 'node-1')
  await refused(t, fetchKeys(call(second, [self, aWorker, gone], { isRemoved })), 'no-manager',
    /is this node's own address; node-2 \(.*\) is a worker; node-9 \(.*\) was removed from the cluster$/)
  await refused(t, fetchKeys(call(second, [])), 'no-manager', /no known managers$/)
  t.is(gone.server.counters.answered, 0)
})

test('a manager with old keys is not the last one asked', async t => {
  const ring = rotate(manager.ring, makeGossipKey(), nextLamport(manager.ring), NOW_MS)
  const [late, fresh] = [await startedFor(t, manager), await startedFor(t, second)]
  fresh.identity = { ...second, ring }
  const seen: string[] = []
  const areEnough = (keys: Fetched) => {
    seen.push(keys.from)
    return keys.ring.current.at(-1)!.lamport > manager.ring.current.at(-1)!.lamport
  }
  t.is((await fetchKeys(call(worker, [late, fresh]), areEnough)).from, 'node-3')
  t.deepEqual(seen, ['node-1', 'node-3'])
  await refused(t, fetchKeys(call(worker, [late]), areEnough), 'no-manager',
    /^node-1 has no newer keys yet$/)
})

test('asking can be cancelled', async t => {
  const member = await startedFor(t, manager, { objection: () => new Promise(() => {}) })
  const abort = new AbortController()
  const asking = renewCertificate(call(worker, [member], { signal: abort.signal }), own)
  setImmediate(() => abort.abort())
  await refused(t, asking, 'cancelled', /was cancelled$/)
})

test('a member that is removed while it renews gets neither a certificate nor the new keys', async t => {
  let isRemoved = false
  const member = await startedFor(t, manager, { isRemoved: () => isRemoved, objection: async () => {
    isRemoved = true
    return null
  } })
  await refused(t, renewCertificate(call(worker, [member]), own), 'removed-member', /was removed/)
})

test('a member that is removed while it waits for a secret does not get it', async t => {
  let isRemoved = false
  const member = await startedFor(t, manager, { isRemoved: () => isRemoved })
  member.handlers.register('content', async () => {
    isRemoved = true
    return { octets: Buffer.from('horse') }
  })
  const asking = clientOf(worker, [member]).anyManager(line => line.call('content', { kind: 'secret', name: 'key' }))
  await refused(t, asking, 'removed-member', /was removed/)
})

test('an unknown node, or another node at its address, is not asked', async t => {
  const member = await startedFor(t, worker)
  await t.throwsAsync(clientOf(manager, []).node('x', async () => t.fail()), { message: /^node x not found/ })
  await refused(t, clientOf(manager, [member]).node('x', async () => t.fail()), 'no-answer',
    /now belongs to node node-2/)
})
