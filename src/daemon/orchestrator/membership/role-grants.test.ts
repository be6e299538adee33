// The single steps of a promotion and a demotion. role-changes.test.ts runs them in random orders.
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { ConflictError } from '../../../base/errors.ts'
import { BACKDATE_MS } from '../../../cluster/identity/ca.ts'
import { NOW_MS } from '../../../cluster/identity/join.test-kit.ts'
import { MANAGER, put, putNode, putRole } from '../../store/records/records.test-kit.ts'
import { NO_MANAGER_MS, RoleChanges } from './role-changes.ts'
import { roleWrite } from './role-decisions.ts'
import { manager, signed, trustPartsOf, worker } from './trust-parts.test-kit.ts'

const NODE2 = { nodeId: 'n2', nodeName: 'node2' }

function setUp(identity = manager) {
  const parts = trustPartsOf(identity)
  const { calls, clock, cluster, host } = parts
  const later = (what: string) => id => nextTurn().then(() => calls.push(`${what} ${id}`))
  Object.assign(host, { copyContents: later('contents'), state: { disk: { lastJob: null } } })
  cluster.rpc.anyManager = () => Promise.reject(new ConflictError('down'))
  const keys = { fetchFrom: later('keys'), follow: () => calls.push('follow keys'),
    rotateSecrets: roles => ({ table: 'cluster', key: `token of ${roles}`, value: null }) }
  const roles = new RoleChanges(parts, keys, () => calls.push('certificate'))
  const pass = async (ms = 0): Promise<void> => {
    clock.advance(ms)
    for (let n = 0; n < 3; n += 1) await nextTurn()
  }
  return { ...parts, keys, pass, roles, id: identity.certificate.nodeId }
}

/** What a demoted manager with these rows sends. */
async function handoverOf(...rows) {
  const { addNode, cluster, id, pass, records, roles, store } = setUp()
  addNode('n2', MANAGER)
  putRole(records, id, 'worker')
  for (const row of rows) store(row)
  const sent = Promise.withResolvers()
  cluster.rpc.anyManager = use =>
    use({ exporter: new Uint8Array(32), call: (_, request) => new Promise(() => sent.resolve(request.handover)) })
  roles.begin()
  await pass()
  return sent.promise
}

test('a handover covers every row that the node has signed', async t => {
  const row = (signer, ms) => signed(signer, { table: 'cluster', key: String(ms), value: null }, ms)
  t.is((await handoverOf()).signedUntil, NOW_MS + 1)
  t.is((await handoverOf(row(manager, NOW_MS + 5), row(worker, NOW_MS + 9))).signedUntil, NOW_MS + 6)
})

test('a role is granted only by a manager that has the same decision', async t => {
  const { node, records, roles: { grant }, written } = setUp()
  const request = { role: 'manager', handover: null }
  const reasons = async () => [(await grant.prepare(NODE2, request))?.reason, grant.commit(NODE2, request)?.reason]
  t.deepEqual(await reasons(), ['not-entitled', 'not-entitled'])
  putRole(records, 'n2', 'manager')
  t.deepEqual([await reasons(), written], [[undefined, undefined], []])
  node.tables.hasLeft = true
  t.deepEqual(await reasons(), ['not-a-manager', 'not-a-manager'])
})

test('before a demotion is confirmed, the keys and secrets are copied from a node with the same rows', async t => {
  const { calls, keys, records, roles: { grant } } = setUp()
  const prepare = async handover => (await grant.prepare(NODE2, { role: 'worker', handover }))?.text
  const handover = await handoverOf()
  putRole(records, 'n2', 'worker', 1)
  t.regex(await prepare(handover), /do not list the same/)
  putRole(records, 'n2', 'worker')
  const tokens = signed(manager, { table: 'cluster', key: 'secrets', value: Uint8Array.of(1) })
  t.regex(await prepare(await handoverOf(tokens)), /do not list the same/)
  t.deepEqual([await prepare(handover), calls], [undefined, ['keys n2', 'contents n2']])
  keys.fetchFrom = () => Promise.reject(new ConflictError('down'))
  t.is(await prepare(handover), 'cannot copy the keys and secrets of node2: down')
})

test('a confirmation needs the disk, limits the time that it covers, and rotates the token after a self-demotion', t => {
  const { cluster, records, roles: { grant }, written } = setUp()
  const confirm = (writer: string, signedUntil: number) => {
    records.apply({ ...roleWrite('n2', { role: 'worker' }), writer })
    grant.commit(NODE2, { role: 'worker', handover: { signedUntil } })
    return [records.roles.get('n2').retiredAt - NOW_MS, ...written.splice(0).map(({ key }) => key)]
  }
  t.deepEqual(confirm('n1', 0), [0, 'role/n2'])
  t.deepEqual(confirm('n2', NOW_MS + 7), [7, 'token of manager', 'role/n2'])
  t.deepEqual(confirm('n1', Infinity), [BACKDATE_MS, 'role/n2'])
  cluster.checkDisk = () => {
    throw new Error('disk full')
  }
  t.throws(() => confirm('n1', 0), { message: 'disk full' })
})

test('a promoted node takes its certificate, waits for its disk, and copies from the managers that are up', async t => {
  const { addNode, calls, cluster, host, id, identity, pass, records, roles } = setUp(worker)
  for (const [n, fields] of [MANAGER, { ...MANAGER, hidden: true }, { ...MANAGER, isCopying: true }, {}].entries()) {
    addNode(`n${n + 2}`, fields)
  }
  putRole(records, id, 'manager')
  const certificate = { ...worker.certificate, ...MANAGER }
  cluster.rpc.anyManager = async () => ({ certificate })
  const job = Promise.withResolvers()
  host.state.disk.lastJob = job.promise
  roles.follow()
  await pass()
  t.deepEqual(calls, [], 'not before begin()')
  roles.begin()
  await pass()
  t.deepEqual([calls.splice(0), identity.current.certificate], [['certificate', 'follow keys'], certificate])
  job.resolve()
  await pass()
  t.deepEqual(calls, ['publish true', 'contents n2', 'publish false'])
})

test('a promotion does not complete while all managers with the secrets are down', async t => {
  const { addNode, calls, id, pass, records, roles } = setUp()
  putNode(records, id, { name: 'self', ...MANAGER, isCopying: true })
  putRole(records, id, 'manager')
  addNode('n2', { ...MANAGER, hidden: true })
  roles.begin()
  await pass()
  t.deepEqual(calls, [])
  put(records, 'node', 'n2/self', null)
  await pass(100)
  t.deepEqual(calls, ['publish false'])
})

for (const what of ['stops', 'is promoted again', 'is briefly promoted again']) {
  test(`a demoted manager keeps its keys if it ${what} during the request`, async t => {
    const { addNode, calls, closer, cluster, id, pass, records, roles } = setUp()
    addNode('n2', MANAGER)
    putRole(records, id, 'worker')
    cluster.rpc.anyManager = async () => {
      if (what === 'stops') closer.abort()
      else putRole(records, id, 'manager')
      if (what.includes('briefly')) putRole(records, id, 'worker')
      return {}
    }
    roles.begin()
    await pass()
    t.deepEqual(calls, [])
  })
}

test('the last manager cancels its demotion after a wait, and only if it trusts its rows', async t => {
  for (const state of ['current', 'unconfirmed']) {
    const { cluster, id, pass, records, roles } = setUp()
    cluster.replica.state = state
    putRole(records, id, 'worker')
    put(records, 'node-spec', id, { availability: 'drain', labels: { a: 'b' }, version: 3 })
    roles.begin()
    await pass()
    await pass(NO_MANAGER_MS - 200)
    t.is(records.roles.get(id).role, 'worker')
    await pass(200)
    t.is(records.roles.get(id).role, state === 'current' ? 'manager' : 'worker')
    t.like(records.nodeSpecs.get(id), { availability: 'drain', labels: { a: 'b' },
      version: state === 'current' ? 4 : 3 })
  }
})

test('only the decisions about revoked nodes are swept', t => {
  const { records, revocations, roles } = setUp()
  for (const id of ['n2', 'n3']) putRole(records, id, 'worker')
  revocations.has = id => id === 'n2'
  roles.sweep()
  t.deepEqual([...records.roles.keys()], ['n3'])
})
