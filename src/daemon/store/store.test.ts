// The store: what was saved is there after a restart, at whatever octet the power went.
import {
  copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import test from 'ava'
import { makeRandom, pick } from '../../base/prng.ts'
import { loadIdentity } from '../../cluster/identity/files.ts'
import { checkOwner, makeTrust, verifyRow } from '../../cluster/identity/signature.ts'
import { encodeService } from '../../cluster/services/service-codec.ts'
import type { Persist, ReplicaMeta, StoredRow } from '../../cluster/tables/events.ts'
import { EPOCH_MAX, NO_OCTETS } from '../../cluster/tables/rows.ts'
import { Revocations } from '../orchestrator/membership/revocations.ts'
import { ClusterRecords, recordOf } from './records/records.ts'
import { removedKey } from './records/shapes.ts'
import { releaseFolder } from './release.test-kit.ts'
import { openStore, type Store } from './store.ts'

const META: ReplicaMeta = {
  epoch: 5, hlcMs: 1_767_225_600_000, hlcCounter: 3, runMs: 1000, wallMs: 1_767_225_600_100,
  awayMs: 0, contactMs: 0,
}
const WALL_MS = 1_767_225_600_000
/** When the release was stopped whose store is read here. */
const RELEASE_MS = Date.UTC(2026, 11, 21, 5, 17)

function stored(key: string, text: string | null, bornRunMs = -1): StoredRow {
  const value = text === null ? null : new TextEncoder().encode(text)
  const stamp = { ms: 1_767_225_600_000, counter: 1, node: 'id0001', epoch: 4 }
  return { row: { table: 'specs', key, value, proof: NO_OCTETS, stamp }, bornRunMs }
}

function change(rows: readonly StoredRow[], removed: string[] = [], meta = META): Persist {
  return { rows, removed: removed.map(key => ({ table: 'specs', key })), meta }
}

function contents(store: Store): Record<string, string | null> {
  const entries = [...store.restored?.rows ?? []].map(({ row }) =>
    [row.key, row.value === null ? null : new TextDecoder().decode(row.value)] as const)
  return Object.fromEntries(entries.sort(([a], [b]) => a < b ? -1 : 1))
}

function directory(t: { teardown: (run: () => void) => void }): string {
  const path = mkdtempSync(join(tmpdir(), 'tapmesh-store-'))
  t.teardown(() => rmSync(path, { recursive: true }))
  return path
}

test('what was saved is there again', t => {
  const path = join(directory(t), 'state', 'store.db')
  const first = openStore(path, WALL_MS)
  t.is(first.restored, null)
  t.is(first.epoch, WALL_MS / 1000)
  first.save(change([stored('a', '1'), stored('b', '2'), stored('c', null, 77)]))
  first.save(change([stored('a', '3')], ['b'], { ...META, runMs: 2000 }))
  first.close()
  const second = openStore(path, 0)
  t.teardown(() => second.close())
  t.deepEqual(contents(second), { a: '3', c: null })
  t.deepEqual(second.restored?.meta, { ...META, runMs: 2000 })
  t.is([...second.restored!.rows].find(({ row }) => row.key === 'c')?.bornRunMs, 77)
})

test('the rows of a daemon of the release are all there, understood and believed', t => {
  const folder = releaseFolder(t)
  const store = openStore(join(folder, 'cluster.db'), RELEASE_MS)
  t.teardown(() => store.close())
  const trust = makeTrust(loadIdentity(folder)!.authority, () => null)
  const records = new ClusterRecords()
  const { endpoints, leases, networks, nodes, nodeSpecs, ports, requests, rollouts, services, subnets,
    tasks } = records
  const known: Readonly<Record<string, ReadonlyMap<string, { key: string }>>> = {
    endpoint: endpoints, lease: leases, network: networks, node: nodes, 'node-spec': nodeSpecs, ports,
    request: requests, rollout: rollouts, service: services, subnets, task: tasks,
  }
  const gone = new Revocations()
  const counts: Record<string, number> = {}
  for (const { row } of store.restored!.rows) {
    const { key, table, value } = row
    t.is(key.includes('/') ? checkOwner(trust, row) : verifyRow(trust, row), null, `${table} ${key}`)
    if (value === null) continue
    counts[table] = (counts[table] ?? 0) + 1
    records.apply(recordOf({ table, key, new: row, isShown: true }))
    const record = [...known[table]?.values() ?? []].find(one => one.key === key)
    if (key.startsWith(removedKey(''))) gone.follow(key, value)
    const parse = (bytes: Uint8Array) => JSON.parse(new TextDecoder().decode(bytes))
    if (table in known) t.like(table === 'service' ? parse(encodeService(record)) : record, parse(value),
      `${table} ${key}`)
  }
  t.deepEqual(counts, { cluster: 3, endpoint: 6, epochs: 2, lease: 9, network: 2, node: 1, ports: 1,
    request: 1, rollout: 1, service: 2, subnets: 1, task: 4 })
  t.deepEqual(gone.find('node2'), { id: 'j5ei9mk3f9hk63xwj4w25npmk', name: 'node2', role: null })
})

test('the boot epoch grows even if the clock was set back', t => {
  const path = join(directory(t), 'store.db')
  const epochs = [5_000_000, 1_000_000, 0, 9_000_000].map(wallMs => {
    const store = openStore(path, wallMs)
    store.close()
    return store.epoch
  })
  t.deepEqual(epochs, [5000, 5001, 5002, 9000])
  const raised = openStore(path, 0)
  raised.save(change([], [], { ...META, epoch: 9500 }))
  raised.close()
  const last = openStore(path, 0)
  last.close()
  t.is(last.epoch, 9501, 'an epoch that was raised while running counts')
})

test('only the owner of the file reads it, and only one daemon at a time', t => {
  const path = join(directory(t), 'store.db')
  const store = openStore(path, WALL_MS)
  store.save(change([stored('a', '1')]))
  for (const name of [path, `${path}-wal`]) t.is(statSync(name).mode & 0o777, 0o600, name)
  t.throws(() => openStore(path, WALL_MS), { code: 'TM_CONFIG', message: /store.db is in use/ })
  store.close()
})

test('a write that fails is an error, and undoes itself', t => {
  const path = join(directory(t), 'store.db')
  const store = openStore(path, WALL_MS)
  store.save(change([stored('a', '1')]))
  const bad = { row: { ...stored('b', '2').row, key: null as unknown as string }, bornRunMs: -1 }
  t.throws(() => store.save(change([stored('a', '9'), bad])), { instanceOf: Error })
  store.save(change([stored('c', '3')]))
  store.close()
  const again = openStore(path, WALL_MS)
  t.deepEqual(contents(again), { a: '1', c: '3' })
  again.close()
})

const damages: [name: string, damage: (path: string) => void, message: RegExp][] = [
  ['an empty file', path => writeFileSync(path, ''), /not a tapmesh database/],
  ['garbage', path => writeFileSync(path, 'garbage'.repeat(2000)), /not a database/],
  ['half of it', path => truncateSync(path, 4096), /is corrupt/],
  ['one octet of a row', path => flip(path, readFileSync(path).indexOf('the-value')), /"a"/],
  ['one octet of its clocks', path => flip(path, readFileSync(path).indexOf('hlcCounter')), /checksum mismatch/],
  ['another program\'s', path => {
    rmSync(path)
    new DatabaseSync(path).exec('CREATE TABLE other (a)')
  }, /not a tapmesh database/],
  ['one from the future', path => {
    const database = new DatabaseSync(path)
    database.exec('PRAGMA user_version = 99')
    database.close()
  }, /has format 99/],
  ['only its log is there', path => {
    rmSync(path)
    writeFileSync(`${path}-wal`, '')
  }, /the file is missing/],
]
for (const [name, damage, message] of damages) {
  test(`a damaged store is refused by name and left alone: ${name}`, t => {
    const path = join(directory(t), 'store.db')
    const store = openStore(path, WALL_MS)
    store.save(change([stored('a', 'the-value')]))
    store.close()
    damage(path)
    const before = existsSync(path) ? readFileSync(path) : null
    const error = t.throws(() => openStore(path, WALL_MS), { code: 'TM_CONFIG', message })
    t.regex(error?.message ?? '', /store\.db/)
    t.deepEqual(existsSync(path) ? readFileSync(path) : null, before)
  })
}

function flip(path: string, at: number): void {
  const octets = readFileSync(path)
  octets[at]! ^= 1
  writeFileSync(path, octets)
}

/** A store and its log as a power failure leaves them, and what was in it after each commit. */
function torn(t: { teardown: (run: () => void) => void }) {
  const path = join(directory(t), 'store.db')
  const store = openStore(path, WALL_MS)
  const states: { walOctets: number; rows: Record<string, string | null> }[] = []
  const rows: Record<string, string | null> = {}
  const random = makeRandom(7)
  for (let i = 0; i < 12; i += 1) {
    const set = [0, 1, 2].map(j => stored(`k${pick(random, 8)}`, `${i}.${j} ${'x'.repeat(500)}`))
    store.save(change(set))
    for (const { row } of set) rows[row.key] = new TextDecoder().decode(row.value!)
    const sorted = Object.entries(rows).sort(([a], [b]) => a < b ? -1 : 1)
    states.push({ walOctets: statSync(`${path}-wal`).size, rows: Object.fromEntries(sorted) })
  }
  t.teardown(() => store.close())
  return { path, states, wal: readFileSync(`${path}-wal`) }
}

function reopened(t: { teardown: (run: () => void) => void }, path: string, wal: Uint8Array) {
  const copy = join(directory(t), 'store.db')
  copyFileSync(path, copy)
  writeFileSync(`${copy}-wal`, wal)
  const store = openStore(copy, WALL_MS)
  const found = contents(store)
  store.close()
  return found
}

test('a log that ends anywhere gives the last state that was committed before', t => {
  const { path, states, wal } = torn(t)
  const random = makeRandom(8)
  const cuts = [0, 1, 31, 32, 33, wal.length - 1, wal.length]
  for (const { walOctets } of states) cuts.push(walOctets - 1, walOctets, walOctets + 1)
  while (cuts.length < 200) cuts.push(pick(random, wal.length))
  for (const cut of cuts) {
    const expected = states.findLast(({ walOctets }) => walOctets <= cut)?.rows ?? {}
    t.deepEqual(reopened(t, path, wal.subarray(0, cut)), expected, `cut at ${cut}`)
  }
})

test('a log with a wrong octet anywhere gives a state that was committed before', t => {
  const { path, states, wal } = torn(t)
  const random = makeRandom(9)
  for (let i = 0; i < 200; i += 1) {
    const at = pick(random, wal.length)
    const broken = Uint8Array.from(wal)
    broken[at]! ^= 1 << pick(random, 8)
    const known = [{}, ...states.filter(({ walOctets }) => walOctets <= at).map(s => s.rows)]
    t.deepEqual(reopened(t, path, broken), known.at(-1), `octet ${at}`)
  }
})

test('the file has a format that older releases refuse exactly while it holds rows above feature level 3', t => {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-store-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const path = join(directory, 'cluster.db')
  const service = (key: string, text: string | null) => ({ row: { ...stored(key, text).row, table: 'service' }, bornRunMs: 0 })
  const formatAfter = (persist: Partial<Persist>) => {
    const store = openStore(path, WALL_MS)
    store.save({ ...change([]), ...persist })
    store.close()
    using database = new DatabaseSync(path)
    return database.prepare('PRAGMA user_version').get()!['user_version']
  }
  const [OLD, NEW] = ['{"spec":{"labels":{"service":"a"}}}', '{"service":{}}']
  t.is(formatAfter({ rows: [service('a', OLD), stored('a', NEW)] }), 1)
  t.is(formatAfter({ rows: ['a', 'b', 'c'].map(key => service(key, NEW)) }), 2)
  const ofLevel = (level: number): string => JSON.stringify({ service: { task: { identity: { level } } } })
  t.is(formatAfter({ rows: [service('a', ofLevel(8))] }), 5)
  t.is(formatAfter({ rows: [service('a', ofLevel(7))] }), 3)
  t.is(formatAfter({ rows: [service('a', ofLevel(5))] }), 3)
  t.is(formatAfter({ rows: [service('b', ofLevel(4))] }), 3)
  t.is(formatAfter({ rows: [service('a', OLD), service('b', null)] }), 2)
  t.is(formatAfter({ removed: [{ table: 'service', key: 'c' }] }), 1)
  const policy = (peer: object) => {
    const spec = { name: 'p', targets: [{}], egress: [{ peers: [peer], ports: [] }] }
    const { row } = stored('p', JSON.stringify({ spec, version: 1, createdAt: 1, updatedAt: 1 }))
    return { row: { ...row, table: 'policy' }, bornRunMs: 0 }
  }
  t.is(formatAfter({ rows: [policy({ fqdn: 'example.com' })] }), 2)
  t.is(formatAfter({ rows: [service('p', OLD)] }), 2)
  t.is(formatAfter({ rows: [policy({ service: 'fqdn' })] }), 1)
})

test('a store knows whether it is the file that was last written', t => {
  const folder = directory(t)
  const path = join(folder, 'store.db')
  const opened = (file: string) => {
    const store = openStore(file, WALL_MS)
    store.close()
    return [store.isCopy, store.recordsBirth]
  }
  t.deepEqual(opened(path), [false, false])
  const store = openStore(path, WALL_MS)
  store.save(change([]), { vote: 1 })
  store.save(change([]))
  store.close()
  t.deepEqual(opened(path), [false, true])
  // Birth times are as coarse as the kernel's tick.
  const copy = join(folder, 'copy.db')
  const { birthtimeMs } = statSync(path)
  do {
    rmSync(copy, { force: true })
    copyFileSync(path, copy)
  } while (birthtimeMs > 0 && statSync(copy).birthtimeMs === birthtimeMs)
  const copied = openStore(copy, WALL_MS)
  copied.close()
  t.deepEqual([copied.isCopy, copied.votes], [birthtimeMs > 0, { vote: 1 }])
})

test('rows with positions need format 4 for as long as there are any', t => {
  const path = join(directory(t), 'store.db')
  const formatAfter = (...marks: boolean[]) => {
    const store = openStore(path, WALL_MS)
    for (const hasMarks of marks) store.save(change([], [], { ...META, hasMarks }))
    store.close()
    using database = new DatabaseSync(path)
    return database.prepare('PRAGMA user_version').get()!['user_version']
  }
  t.deepEqual([formatAfter(true), formatAfter(false), formatAfter(true, false)], [4, 1, 1])
})

test('the last boot epoch is used, and then the store is refused', t => {
  const path = join(directory(t), 'store.db')
  const store = openStore(path, Date.UTC(2200, 0))
  store.close()
  t.is(store.epoch, EPOCH_MAX)
  for (let n = 0; n < 2; n += 1) t.throws(() => openStore(path, WALL_MS), { message: /boot epochs are exhausted/ })
})
