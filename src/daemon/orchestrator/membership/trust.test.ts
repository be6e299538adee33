// What a membership does about nodes that leave or are removed, and about its own keys and certificate, as time passes.
import test from 'ava'
import { AUTHORITY_LIFE_MS } from '../../../cluster/identity/ca.ts'
import { renewalDueMs } from '../../../cluster/identity/certificates.ts'
import { makeMember, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { encodeNotice, EPOCH_GRACE_MS, ROTATE_EVERY_MS } from '../../../cluster/identity/keyring.ts'
import { signRow } from '../../../cluster/identity/signature.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import { encodeOwnerEpoch, epochKey, EPOCHS_TABLE } from '../../../cluster/tables/epochs.ts'
import { encodeMark } from '../../../cluster/tables/rows.ts'
import { until } from '../../../base/until.test-kit.ts'
import { MANAGER, putRole } from '../../store/records/records.test-kit.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { startMember } from './host.test-kit.ts'
import { REMOVAL_MS, REVOCATION_MS } from './revocations.ts'
import { roleWrite } from './role-decisions.ts'
import { manager, signed, worker } from './trust-parts.test-kit.ts'

const ID = worker.certificate.nodeId
const other = await makeMember(manager, { nodeId: ID, ...MANAGER })
/** It sorts before every real ID, so that manager rotates. */
const FIRST_ID = '-1'

const receive = (life, row): void => life.node.step({ type: 'rows', rows: [{ row, ageMs: 0 }] })
const epochRow = (signer, isActive: boolean, ms = NOW_MS) =>
  signed(signer, { table: EPOCHS_TABLE, key: epochKey(ID), value: encodeOwnerEpoch({ epoch: 1, isActive }) }, ms)
const removalOf = life => life.records.removed.get(`removed/${ID}`)

for (const [leaver, lifeMs] of [[worker, REVOCATION_MS], [other, AUTHORITY_LIFE_MS]]) {
  const { role } = leaver.certificate
  test(`a ${role} that announces its departure is revoked after that row, once, and loses its spec`, async t => {
    const { life, pass } = await startMember(t)
    life.write([{ table: 'node-spec', key: ID, value: encodeRow({ availability: 'drain', labels: {} }) }])
    receive(life, epochRow(leaver, true))
    await pass()
    t.deepEqual([removalOf(life), life.records.nodeSpecs.size], [undefined, 1])
    receive(life, epochRow(leaver, false, NOW_MS + 5))
    await pass()
    const removal = removalOf(life)
    t.like(removal, { name: 'node-2', role, at: NOW_MS + 6, until: NOW_MS + 6 + lifeMs, knows: { epoch: 1 } })
    await pass(2000)
    t.deepEqual([removalOf(life), life.records.nodeSpecs.size, life.identity.ring.epoch], [removal, 0, 1])
  })
}

test('another manager records a goodbye only later, and none does without trusted rows', async t => {
  const { addNode, life, pass } = await startMember(t)
  addNode(FIRST_ID, MANAGER)
  receive(life, epochRow(worker, false))
  await pass()
  t.is(removalOf(life), undefined)
  life.replica.may = () => false
  await pass(2000)
  t.is(removalOf(life), undefined)
  delete life.replica.may
  await pass(2000)
  t.not(removalOf(life), undefined)
})

for (const [what, role, decision, lifeMs] of [['worker', 'worker', undefined, REMOVAL_MS],
  ['former manager', 'worker', 'worker', AUTHORITY_LIFE_MS], ['manager', 'manager', undefined, AUTHORITY_LIFE_MS]]) {
  test(`a removed ${what} loses its rows and its keys, and signs nothing more`, async t => {
    const { life, pass } = await startMember(t)
    const removed = []
    life.node.remove = (id, boot) => removed.push([id, boot])
    if (decision !== undefined) life.write([roleWrite(ID, { role: decision, retiredAt: 1 })])
    const node = { id: ID, name: 'node-2', role }
    life.write(life.trust.revocation(node))
    const { epoch } = life.identity.ring
    life.trust.expel(node)
    t.like(removalOf(life), { until: NOW_MS + lifeMs, coversRows: true, knows: null })
    t.deepEqual([removed, life.identity.ring.epoch], [[[ID, NOW_MS / 1000]], epoch + 1])
    t.is(Buffer.from(life.identity.secrets.worker).equals(manager.secrets.worker), role === 'worker')
    t.not(life.trust.faultOf(epochRow(worker, true, NOW_MS + 1000)), null)
    await life.trust.saved()
    await life.save()
    for (const ms of [0, 60_000, 2000]) await pass(ms)
    t.is(life.records.roles.size, 0)
  })
}

function agreed(signer, write, position: number) {
  const row = { ...signed(signer, write), proof: encodeMark({ position, isAgreed: true }) }
  return { ...row, proof: Buffer.concat([row.proof, signRow(signer, row)]) }
}

test('the agreed rows of a manager are valid up to the position of its demotion, and of its removal', async t => {
  const id = 'z'.repeat(ID.length)
  const former = await makeMember(manager, { nodeId: id, ...MANAGER })
  const { life, pass } = await startMember(t, worker)
  const faultsAt = (...positions: number[]) =>
    positions.map(position => life.trust.faultOf(agreed(former, { table: 'service', key: 'a', value: null }, position)))
  receive(life, agreed(manager, roleWrite(id, { role: 'worker', retiredAt: NOW_MS + 1000 }), 5))
  await pass()
  t.deepEqual(faultsAt(4, 6), [null, 'not-a-manager'])
  receive(life, agreed(manager, roleWrite(id, MANAGER), 7))
  receive(life, agreed(manager, life.trust.revocations.write({ id, name: 'former', ...MANAGER }, NOW_MS, null), 9))
  await pass()
  t.deepEqual(faultsAt(8, 10), [null, 'removed-member'])
})

test('the old keys are forgotten without any other event', async t => {
  const { life, pass } = await startMember(t)
  life.trust.keys.replace()
  await life.trust.saved()
  await life.save()
  await pass()
  await pass(EPOCH_GRACE_MS + 2000)
  t.deepEqual(life.identity.ring.former, [])
})

test('only the first manager rotates old keys and deletes expired revocations', async t => {
  for (const isFirst of [true, false]) {
    const { addNode, clock, life, pass } = await startMember(t)
    if (!isFirst) addNode(FIRST_ID, MANAGER)
    life.replica.may = () => true
    life.write([{ table: 'cluster', key: `removed/${ID}`,
      value: encodeRow({ id: ID, name: 'old', at: 1, until: NOW_MS + 1, knows: { epoch: 9, lamport: 1 } }) }])
    await pass()
    clock.leap(ROTATE_EVERY_MS)
    await pass()
    t.deepEqual([life.identity.ring.rotatedAtMs > NOW_MS, life.isRemoved(ID)], [isFirst, !isFirst])
  }
})

test('a failed rotation is reported, and neither it nor a failed fetch prevents the renewal', async t => {
  const { clock, host, life, pass } = await startMember(t)
  let renewals = 0
  life.trust.server.renew = () => renewals += 1
  life.trust.keys.rotateIfDue = () => {
    throw new Error('disk full')
  }
  life.trust.keys.synchronize = () => Promise.reject(new Error('no keys'))
  clock.leap(renewalDueMs(manager.certificate) - NOW_MS)
  await pass()
  await until(() => host.loops.faults().length > 0, 'the fault')
  t.deepEqual([renewals, host.loops.faults()[0].error.message], [1, 'disk full'])
})

test('newer keys are requested as soon as they are announced, and a renewal that fails is logged once', async t => {
  const { addNode, clock, life, logged, pass } = await startMember(t, worker)
  addNode('n2', MANAGER)
  let requests = 0
  life.rpc.anyManager = () => (requests += 1, Promise.reject(new RpcError('unreachable', 'down')))
  receive(life,
    signed(manager, { table: 'cluster', key: 'keyring', value: encodeNotice({ ...manager.ring, epoch: 2 }) }))
  await pass()
  const warnings = (): number => logged.filter(text => text === 'failed to renew the node certificate').length
  t.deepEqual([requests, warnings()], [1, 0])
  clock.leap(renewalDueMs(worker.certificate) - NOW_MS)
  for (let n = 0; n < 2; n += 1) await pass(10_000)
  t.is(warnings(), 1)
})

for (const isDeposed of [false, true]) {
  test(`a manager's refusal as removed ${isDeposed ? 'does not count if it is deposed' : 'ends the membership'}`, async t => {
    const { addNode, cluster, life, pass } = await startMember(t, worker)
    for (const id of ['n2', 'n3']) addNode(id, { ...MANAGER, hidden: true })
    putRole(life.records, isDeposed ? 'n2' : 'n3', 'worker')
    life.rpc.anyManager = () => Promise.reject(new RpcError('removed-member', 'removed', { from: 'node2' }))
    await pass(2000)
    await cluster.move()
    t.is(cluster.last()?.by, isDeposed ? undefined : 'node2')
  })
}

test('a node that reads its own revocation leaves, and names the manager', async t => {
  const { addNode, cluster, life, logged } = await startMember(t, worker)
  addNode('n2', MANAGER)
  addNode(manager.certificate.nodeId, { ...MANAGER, name: 'boss', address: '192.0.2.7', hidden: true })
  receive(life, signed(manager, life.trust.revocations.write({ id: ID, name: 'node-2', role: 'worker' }, NOW_MS, null)))
  await life.trust.isOut
  await cluster.move()
  t.like(cluster.last(), { end: 'removed', by: 'boss', role: 'worker',
    again: 'tapmesh join --token TOKEN 192.0.2.7:7946' })
  t.deepEqual([cluster.isMember, logged.filter(text => text.includes('was removed by')).length], [false, 1])
})

test('a revocation that turns out to be void is forgotten', async t => {
  const { life } = await startMember(t)
  life.write([life.trust.revocations.write({ id: ID, name: 'node-2', role: 'worker' }, NOW_MS, manager.ring)])
  life.trust.follow({ table: 'service', key: `removed/${ID}`, new: null })
  t.true(life.isRemoved(ID))
  life.trust.follow({ table: 'cluster', key: `removed/${ID}`, new: null })
  t.false(life.isRemoved(ID))
})

test('a node acts on a decision about its role as soon as it reads it', async t => {
  const { life, pass } = await startMember(t, worker)
  let requests = 0
  life.rpc.anyManager = () => (requests += 1, Promise.reject(new RpcError('unreachable', 'down')))
  receive(life, signed(manager, roleWrite(ID, MANAGER)))
  await pass()
  t.is(requests, 1)
})

test('revocations are swept once a minute, with a warning only if some were cut from the list', async t => {
  const { life, logged, pass } = await startMember(t)
  let sweeps = 0
  life.trust.revocations.writeEnds = () => (sweeps += 1, [])
  Object.defineProperty(life.trust.revocations, 'cut', { get: () => Number(sweeps > 1) })
  const warnings = (): number => logged.filter(text => text.startsWith('revocation list is full')).length
  await life.save()
  for (const expected of [[1, 0], [2, 1]]) {
    for (let n = 0; n < 31; n += 1) await pass(2000)
    t.deepEqual([sweeps, warnings()], expected)
  }
})
