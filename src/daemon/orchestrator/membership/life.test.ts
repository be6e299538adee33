// A membership that has not opened its sockets: which rows it accepts, what it counts, and what it refuses to change.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { ConflictError } from '../../../base/errors.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { createIdentity } from '../../../cluster/identity/files.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { makeCluster, makeMember, NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { EPOCH_SWITCH_MS } from '../../../cluster/identity/keyring.ts'
import { signRow } from '../../../cluster/identity/signature.ts'
import { TABLE_SEALING } from '../../../cluster/sealing/rows.ts'
import { EPOCHS_TABLE } from '../../../cluster/tables/epochs.ts'
import { RESTARTS_TABLE } from '../../../cluster/tables/restarts.ts'
import type { Row } from '../../../cluster/tables/rows.ts'
import { SHARED_TABLES } from '../../store/records/kinds.ts'
import { encodeRow, nodeKey, type NodeRow, TABLE_NODE } from '../../store/records/shapes.ts'
import { NO_UNDERLAY } from '../../../overlay/workers/underlay.ts'
import { Disk } from '../../store/disk.ts'
import { SAVE_AGAIN_MS } from '../../store/saver.ts'
import type { ClusterHost } from './host.ts'
import { clusterView } from './inspect.ts'
import { ClusterLife } from './life.ts'

const manager = await makeCluster()
const worker = await makeMember(manager)

async function lifeOf(t: ExecutionContext, clock = new FakeClock(NOW_MS)): Promise<ClusterLife> {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-life-'))
  await createIdentity(state, manager)
  const log = pino({ level: 'silent' })
  const parts = { state: { pathMtu: null, disk: new Disk(), unsaved: new Map() }, plane: { underlay: NO_UNDERLAY, tunnel: { hearProbes() {} } },
    config: { paths: { state }, mesh: { port: 7946 }, underlay: {}, timers: { failureDetectionMultiplier: 1 } } }
  const host = { ...parts, ...withLoops({ log, clock }), followers: () => [], notify() {} } as unknown as ClusterHost
  const life = new ClusterLife(host, manager, () => {})
  t.teardown(async () => {
    await life.close()
    rmSync(state, { recursive: true })
  })
  return life
}

/** The signer's own node row; null: its deletion. */
function nodeRowOf(signer: Identity, change: Partial<NodeRow> | null): Row {
  const { address, nodeId, nodeName: name, role } = signer.certificate
  const value = change && encodeRow({ name, role, address, version: '', port: 4789, meshPort: 7946, joinedAt: '',
    remoteChecksum: false, labels: {}, ...change })
  const stamp = { ms: NOW_MS, counter: 0, node: nodeId, epoch: 1 }
  const row = { table: TABLE_NODE, key: nodeKey(nodeId), value, stamp }
  return { ...row, proof: signRow(signer, row) }
}

test('a node row must have the name and role of its signer\'s certificate', async t => {
  const { trust } = await lifeOf(t)
  t.is(trust.faultOf(nodeRowOf(worker, { role: 'manager' })), 'wrong-role')
  t.is(trust.faultOf(nodeRowOf(manager, { role: 'worker' })), 'wrong-role')
  t.is(trust.faultOf(nodeRowOf(worker, { name: 'node-1' })), 'wrong-name')
  t.is(trust.faultOf(nodeRowOf(worker, {})), null)
  t.is(trust.faultOf(nodeRowOf(manager, {})), null)
  t.is(trust.faultOf(nodeRowOf(worker, null)), null)
  t.is(trust.faultOf(nodeRowOf(worker, { address: '192.168.56.99' })), null, 'a node moves before it renews')
})

for (const table of ['policy', 'network', 'cluster', 'service', 'rollout', 'node-spec', 'lease', 'secret', 'config']) {
  test(`only a manager can write or remove a ${table} row`, async t => {
    const { trust } = await lifeOf(t)
    const rowOf = (signer: Identity, value: Uint8Array | null): Row => {
      const row = { ...nodeRowOf(signer, null), table, key: `${signer.certificate.nodeId}/a`, value }
      return { ...row, proof: signRow(signer, row) }
    }
    const unsigned = { ...rowOf(manager, encodeRow({})), proof: new Uint8Array() }
    t.deepEqual([rowOf(worker, encodeRow({})), rowOf(worker, null), unsigned, rowOf(manager, encodeRow({}))]
      .map(row => trust.faultOf(row)), ['not-a-manager', 'not-a-manager', 'no-proof', null])
  })
}

test('a row in the name of another node is refused only in the tables that need a signature', async t => {
  const { trust } = await lifeOf(t)
  const forged = { ...nodeRowOf(manager, {}), proof: new Uint8Array() }
  for (const table of [TABLE_NODE, EPOCHS_TABLE, RESTARTS_TABLE, TABLE_SEALING, 'volume']) {
    const row = { ...forged, table }
    t.deepEqual([trust.faultOf(row), trust.faultOf({ ...row, proof: signRow(worker, row) })],
      ['no-proof', 'wrong-signer'], table)
  }
  // The security model lists these as what a compromised worker can forge.
  const unsigned = SHARED_TABLES.map(({ name }) => name).filter(table => trust.faultOf({ ...forged, table }) === null)
  t.deepEqual(unsigned.sort(), ['endpoint', 'ports', 'request', 'subnets', 'task'])
})

test('counters are listed before their first event', async t => {
  t.like(clusterView(await lifeOf(t)).counters, { 'joins.not-entitled': 0, 'tables.refusedByCheck': 0, 'tunnels.refused': 0 })
})

test('a manager that is leaving refuses changes, which it could no longer publish', async t => {
  t.plan(2)
  const clock = new FakeClock(NOW_MS)
  const life = await lifeOf(t, clock)
  const left = life.node.leave(0, async () => {
    for (const change of [() => life.checkManager('update nodes'), () => life.trust.keys.rotate()]) {
      t.throws(change, { instanceOf: ConflictError, message: /^this node is leaving the cluster/ })
    }
  })
  await new Promise(setImmediate)
  clock.advance(0)
  await left
})

test('change() checks the role and the disk for a plan that writes, but not the disk for a removal', async t => {
  const life = await lifeOf(t)
  const plan = () => ({ writes: [{ table: 'node-spec', key: 'n', value: null }] })
  life.replica.trust()
  life.checkDisk = () => {
    throw new Error('full')
  }
  await t.throwsAsync(life.change(plan), { message: 'full' })
  await t.throwsAsync(life.changeKeys(() => t.fail()), { message: 'full' })
  await life.change(plan, { isRemoval: true })
  Object.defineProperty(life, 'isManager', { value: false })
  await life.change(() => ({ writes: [] }))
  await t.throwsAsync(life.change(plan, { what: 'test', isRemoval: true }), { message: /only managers can test;/ })
  await t.throwsAsync(life.changeKeys(() => t.fail(), { what: 'test' }), { message: /only managers can test;/ })
})

test('a manager switches to replaced keys only once their announcement is on disk', async t => {
  const clock = new FakeClock(NOW_MS)
  const life = await lifeOf(t, clock)
  const { keys } = life.trust
  const before = keys.meshKeys().primary
  const save = life.save.bind(life)
  life.save = () => Promise.reject(new Error('EIO'))
  const pass = async (ms: number): Promise<void> => {
    await life.trust.saved()
    await new Promise(setImmediate)
    clock.advance(ms)
  }
  keys.replace()
  for (let n = 0; n < 3; n += 1) await pass(EPOCH_SWITCH_MS)
  t.deepEqual(keys.meshKeys().primary, before)
  const saved = Promise.withResolvers<void>()
  life.save = () => save().then(saved.resolve)
  await pass(SAVE_AGAIN_MS)
  await saved.promise
  await pass(EPOCH_SWITCH_MS)
  t.notDeepEqual(keys.meshKeys().primary, before)
})
