// Managers that copy content from one another, and a worker that requests it, over real connections on loopback. The
// rows are in memory.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { systemClock } from '../../../base/clock.ts'
import { FakeClock } from '../../../base/fake-clock.test-kit.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { createIdentity } from '../../../cluster/identity/files.ts'
import {
  clientOf, makeCluster, makeMember, NOW_MS, startedFor, until,
} from '../../../cluster/identity/join.test-kit.ts'
import type { Target } from '../../../cluster/mesh/address.ts'
import { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { contentId } from '../../../cluster/secrets/content-id.ts'
import { loginSecretName, SCOPE_LABEL } from '../../../cluster/secrets/registry-logins.ts'
import { filesOf } from '../../../cluster/secrets/rows.ts'
import { serviceIdOf, TABLE_SERVICE, TABLE_TASK } from '../../../cluster/services/rows.ts'
import { firstVersion } from '../../../cluster/services/versions.ts'
import { specOf } from '../../../cluster/services/services.test-kit.ts'
import { Disk } from '../../store/disk.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow } from '../../store/records/shapes.ts'
import { replicaIn } from '../../store/replica/replica.test-kit.ts'
import { KEPT_LOG_DELAY_MS, SecretKeeper, SURPLUS_MS } from './keeper.ts'
import { Vault } from './vault.ts'

const CONTENT = Buffer.from('correct horse')
const first = await makeCluster()
const second = await makeMember(first, { nodeId: 'm'.repeat(25), nodeName: 'node-3', role: 'manager' })
const worker = await makeMember(first)

/** A node with its keeper. All nodes of a test share `records`, and the addresses in `managers`. */
async function nodeOf(t: ExecutionContext, identity: Identity, records: ClusterRecords, managers: { id: string; address: Target }[]) {
  const state = mkdtempSync(join(tmpdir(), 'tapmesh-keeper-'))
  await createIdentity(state, identity)
  const { nodeId, role } = identity.certificate
  const link = { identity, nodeId, records, isManager: role === 'manager', replica: replicaIn(),
    managers: () => managers, rpc: clientOf(identity, [], { managers: () => managers }) } as unknown as ClusterLink
  const handlers = new RpcHandlers()
  const disk = new Disk()
  const parts = { state: { disk }, config: { paths: { state } }, log: pino({ level: 'silent' }) }
  const clock = Object.assign(new FakeClock(NOW_MS), { after: systemClock.after })
  const ending = new AbortController()
  const keeper = new SecretKeeper(withLoops({ ...parts, clock }), link, ending.signal)
  handlers.register('content', keeper.give)
  t.teardown(async () => {
    ending.abort()
    await disk.settled()
    rmSync(state, { recursive: true, force: true })
  })
  return { ending, handlers, keeper, link, state }
}

/** A manager that has the secret "key" with its row, and serves other nodes. */
async function bench(t: ExecutionContext) {
  const records = new ClusterRecords()
  const managers: { id: string; address: Target }[] = []
  const put = (table: string, key: string, value: object) =>
    records.apply({ table, key, value: encodeRow({ ...value }), hidden: false, stamp: 1n, writer: 'a' })
  const maker = await nodeOf(t, first, records, managers)
  const digest = await maker.keeper.put('secret', 'key', CONTENT)
  put('secret', contentId('secret', 'key'), { name: 'key', digest, octets: CONTENT.length, labels: {}, createdAt: 0 })
  const member = await startedFor(t, first, { handlers: maker.handlers })
  managers.push({ id: first.certificate.nodeId, address: member.target as Target })
  return { ...maker, digest, managers, member, put, records }
}

test('another manager gets a copy by itself, and the first one knows', async t => {
  const { digest, keeper, managers, member, records } = await bench(t)
  const copied = keeper.isCopied('secret', 'key', digest, 30_000)
  const other = await nodeOf(t, second, records, managers)
  other.keeper.follow()
  t.true(await copied)
  await until(() => member.server.counters.answered === 1)
  managers.length = 0
  t.true(await until(() => other.keeper.retain('secret', 'key', digest)))
  t.deepEqual(Buffer.from(await other.keeper.content('secret', 'key')), CONTENT)
})

test('a worker gets it when it has a task that uses it', async t => {
  const { managers, put, records } = await bench(t)
  const node = await nodeOf(t, worker, records, managers)
  const web = serviceIdOf('web')
  const spec = { ...specOf('web', 1), secrets: [{ name: 'key', target: 'own' }] }
  put(TABLE_SERVICE, web, firstVersion(spec, 0))
  put(TABLE_TASK, `${worker.certificate.nodeId}/task1`, { service: web, slot: '1', generation: 1, desired: 'running',
    state: 'preparing', error: '', exitCode: null, container: null, createdAt: 0, stateAt: 0 })
  const [file, same] = await Promise.all([1, 2].map(() => node.keeper.filled(filesOf(spec))))
  t.like(file![0], { target: '/run/secrets/own', mode: 0o444 })
  t.deepEqual([file![0]!.content, same![0]!.content].map(one => Buffer.from(one)), [CONTENT, CONTENT])
})

for (const [what, row] of [['removed', null], ['replaced', { digest: '0'.repeat(64) }]] as const) {
  test(`a service keeps the content of a secret that another manager has ${what}`, async t => {
    const { digest, handlers, keeper, link, managers, put, records, state } = await bench(t)
    const [id, web] = [contentId('secret', 'key'), serviceIdOf('web')]
    const spec = { ...specOf('web', 1), secrets: [{ name: 'key' }] }
    put(TABLE_SERVICE, web, { ...firstVersion(spec, 0), pins: { [id]: { digest, templateDriver: 'golang' } } })
    put(TABLE_TASK, `${worker.certificate.nodeId}/task1`, { service: web, slot: '1', generation: 1, desired: 'running',
      state: 'preparing', error: '', exitCode: null, container: null, createdAt: 0, stateAt: 0 })
    records.apply({ table: 'secret', key: id, hidden: false, stamp: 2n, writer: 'b',
      value: row && encodeRow({ ...records.contents.secret.get(id), stamp: undefined, ...row }) })
    const clock = new FakeClock(NOW_MS)
    const logged: string[] = []
    const later = new SecretKeeper({ config: { paths: { state } },
      ...withLoops({ clock, log: pino({}, { write: line => logged.push(line) }) }) }, link, new AbortController().signal)
    later.follow()
    clock.advance(KEPT_LOG_DELAY_MS - 1)
    t.false(logged.some(line => line.includes('in use')), 'the removal of the service may be on its way')
    clock.advance(2 * SURPLUS_MS)
    t.is(logged.filter(line => line.includes('in use was removed or replaced')).length, 1)

    const node = await nodeOf(t, worker, records, managers)
    const [file] = await node.keeper.filled(filesOf(spec), web)
    t.deepEqual([Buffer.from(file!.content), file!.isTemplate], [CONTENT, true])
    const other = await nodeOf(t, second, records, managers)
    other.keeper.follow()
    t.true(await keeper.isCopied('secret', 'key', digest, 30_000))

    put(TABLE_SERVICE, web, firstVersion(specOf('web', 1), 0))
    t.like(await handlers.get('content')!({ kind: 'secret', name: 'key', digest }, { member: second.certificate }),
      { reason: 'no-content' })
  })
}

test('a keeper stores nothing after the end of its membership', async t => {
  const { ending, keeper, state } = await bench(t)
  const storing = keeper.put('secret', 'late', CONTENT)
  ending.abort()
  await t.throwsAsync(storing, { message: /no longer a manager/ })
  t.is(new Vault(state).entries.size, 1)
})

test('content that cannot be fetched is named in the error', async t => {
  const { managers, records } = await bench(t)
  const node = await nodeOf(t, worker, records, managers)
  await t.throwsAsync(node.keeper.content('config', 'key'), { message: 'config "key" no longer exists' })
  managers.length = 0
  await t.throwsAsync(node.keeper.content('secret', 'key'),
    { message: /^cannot fetch secret "key" from any manager: .*no known managers/ })
})

test('a secret that is removed while its copy is being fetched is not written to disk', async t => {
  const { handlers, managers, records } = await bench(t)
  const other = await nodeOf(t, second, records, managers)
  const last = contentId('config', 'last')
  records.apply({ table: 'config', key: last, hidden: false, stamp: 1n, writer: 'a',
    value: encodeRow({ name: 'last', digest: '0'.repeat(64), octets: 1, labels: {}, createdAt: 0 }) })
  let isCopied = false
  const member = await startedFor(t, first)
  member.handlers.register('content', async (request, caller) => {
    const content = await handlers.get('content')!(request, caller)
    records.apply({ table: 'secret', key: contentId('secret', 'key'), value: null, hidden: false, stamp: 2n,
      writer: 'a' })
    isCopied = request.name === 'last' // copies are made one after the other
    return content
  })
  managers[0]!.address = member.target
  other.keeper.follow()
  t.true(await until(() => isCopied))
  t.deepEqual([...new Vault(other.state).entries], [])
})

test('a worker gets a registry login only while it has a task with an image of that registry', async t => {
  const { handlers, keeper, link, put } = await bench(t)
  const name = loginSecretName('a.example')
  const digest = await keeper.put('secret', name, CONTENT)
  put('secret', contentId('secret', name),
    { name, digest, octets: CONTENT.length, labels: { [SCOPE_LABEL]: 'a.example' }, createdAt: 0 })
  const { nodeId } = worker.certificate
  let nowMs = 0
  // Its clock leaps, so that it does not wait for rows before it refuses.
  const impatient = new RpcHandlers()
  impatient.register('content', new SecretKeeper({ config: { paths: { state: '/none' } },
    ...withLoops({ clock: { nowMs: () => (nowMs += 10_000), wallMs: () => 0 } }) }, link, new AbortController().signal).give)
  const ask = async (table: RpcHandlers, secret: string) =>
    table.get('content')!({ kind: 'secret', name: secret }, { member: worker.certificate } as never)
  const service = serviceIdOf('web')
  const runs = (reference: string) =>
    put(TABLE_SERVICE, service, firstVersion({ ...specOf('web', 1), image: { reference } }, 0))
  put(TABLE_TASK, `${nodeId}/${'t'.repeat(25)}`, { service, slot: '1', generation: 1, desired: 'running',
    state: 'preparing', error: '', exitCode: null, container: null, createdAt: 0, stateAt: 0 })
  runs('b.example/app:1')
  t.like(await ask(impatient, name), { reason: 'not-entitled' })
  runs('a.example/app:1')
  t.deepEqual(await ask(handlers, name), { octets: CONTENT })
  t.like(await ask(impatient, 'key'), { reason: 'not-entitled' })
})
