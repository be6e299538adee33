// Rows that wait for the disk: the last version of each, in one transaction.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import type { Persist, ReplicaMeta, StoredRow } from '../../cluster/tables/events.ts'
import { NO_OCTETS } from '../../cluster/tables/rows.ts'
import { temporaryDirectory } from './directory.test-kit.ts'
import { Disk } from './disk.ts'
import { SAVE_AGAIN_MS } from './saver.ts'
import { StoreKeeper } from './store-keeper.ts'
import { startStore } from './store.ts'

const meta: ReplicaMeta = {
  epoch: 1, hlcMs: 1, hlcCounter: 0, runMs: 1, wallMs: 1, awayMs: 0, contactMs: 0,
}

function stored(key: string, counter: number): StoredRow {
  const stamp = { ms: 1, counter, node: 'n', epoch: 1 }
  return { row: { table: 'specs', key, value: NO_OCTETS, proof: NO_OCTETS, stamp }, bornRunMs: -1 }
}

function change(rows: StoredRow[], removed: string[], hlcMs: number): Persist {
  return { rows, removed: removed.map(key => ({ table: 'specs', key })), meta: { ...meta, hlcMs } }
}

test('rows that the disk refused are later written together, with the last version of each', t => {
  const saved: Persist[] = []
  let isFull = true
  const save = (one: Persist) => {
    if (isFull) throw new Error('disk full')
    saved.push(one)
  }
  const keeper = new StoreKeeper({ epoch: 1, restored: null, save }, {
    path: `${tmpdir()}/store.db`, disk: new Disk(), unsaved: new Map(), clock: new FakeClock(),
    log: pino({ level: 'silent' }),
  })
  keeper.save(change([stored('a', 1), stored('b', 1), stored('c', 1)], [], 5))
  keeper.save(change([stored('a', 2)], ['b'], 6))
  keeper.save(change([], ['c'], 7))
  keeper.save(change([stored('c', 3)], ['d'], 8))
  t.throws(() => keeper.check(), { message: 'disk full' }, 'nobody may add to it')
  isFull = false
  keeper.check()
  keeper.save(change([stored('e', 1)], [], 9))
  t.deepEqual(saved, [
    change([stored('a', 2), stored('c', 3)], ['b', 'd'], 8), change([stored('e', 1)], [], 9),
  ])
})

for (const isQueued of [false, true]) {
  test(`sync() fails until the disk accepts a row that it refused${isQueued ? ' after another job' : ''}`, async t => {
    const directory = mkdtempSync(`${tmpdir()}/tapmesh-keeper-`)
    const [path, disk, clock] = [`${directory}/cluster.db`, new Disk(), new FakeClock()]
    const store = await startStore(path, 0)
    t.teardown(() => store.closeInBackground().then(() => rmSync(directory, { recursive: true })))
    const saved: string[] = []
    let [isFull, attempts] = [true, 0]
    const save = (one: Persist) => {
      attempts += 1
      if (isFull) throw new Error('disk full')
      store.save(one)
      saved.push(...one.rows.map(({ row }) => row.key))
    }
    const keeper = new StoreKeeper({ epoch: 1, restored: null, save },
      { path, disk, unsaved: new Map(), clock, log: pino({ level: 'silent' }) })

    if (isQueued) void disk.run(() => {})
    for (const key of ['a', 'b']) {
      keeper.save(change([stored(key, 1)], [], 5))
      await t.throwsAsync(keeper.sync(), { message: 'disk full' })
    }
    t.is(attempts, 1, 'the waiting rows are not written again for each new one')

    isFull = false
    if (isQueued) keeper.retry()
    else clock.advance(SAVE_AGAIN_MS)
    await keeper.sync()
    t.deepEqual(saved, ['a', 'b'])
  })
}

const isWaiting = (promise: Promise<unknown>) => Promise.race([promise.then(() => false), nextTurn(true)])

/** A keeper whose store lists its transactions as "KEYS VOTES". */
function listing(t) {
  const [path, disk, written] = [`${temporaryDirectory(t)}/cluster.db`, new Disk(), []]
  writeFileSync(`${path}-wal`, '')
  const store = { isFull: false, save({ rows }: Persist, votes = '') {
    if (store.isFull) throw new Error('disk full')
    written.push(`${rows.map(({ row }) => row.key).join('')} ${votes}`.trim())
  } }
  const keeper = new StoreKeeper(store, { path, disk, unsaved: new Map(), clock: new FakeClock(),
    log: pino({ level: 'silent' }) })
  const save = (key: string): void => keeper.save(change([stored(key, 1)], [], 1))
  return { disk, keeper, save, store, written }
}

test('votes are written once, with the rows of their flush', async t => {
  const { disk, keeper, save, written } = listing(t)
  keeper.saveVotes('v1', () => save('a'))
  save('b')
  const job = Promise.withResolvers<void>()
  void disk.run(() => job.promise)
  keeper.saveVotes('v2', () => save('c'))
  save('d')
  const synced = keeper.sync()
  t.true(await isWaiting(synced))
  job.resolve()
  await synced
  t.throws(() => keeper.saveVotes('v3', () => {}), { message: 'the daemon is stopping' })
  save('e')
  t.deepEqual(written, ['a v1', 'b', 'cd v2', 'e'])
})

test('a vote that the disk has refused is not written later, and the next one retries the rows at once', t => {
  const { keeper, save, store, written } = listing(t)
  store.isFull = true
  t.throws(() => keeper.saveVotes('v1', () => save('a')), { message: 'disk full' })
  t.throws(() => keeper.saveVotes('v2', () => t.fail()), { message: 'disk full' })
  store.isFull = false
  keeper.saveVotes('v3', () => save('b'))
  t.deepEqual(written, ['a', 'b v3'])
})

test('rows wait for new keys, which do not wait for them', async t => {
  const { disk, keeper, save, store, written } = listing(t)
  disk.keysFailure = new Error('no keys')
  save('a')
  await t.throwsAsync(keeper.sync(), { message: 'no keys' })
  await keeper.syncInJob()
  disk.keysFailure = null
  store.isFull = true
  await t.throwsAsync(keeper.syncInJob(), { message: 'disk full' })
  store.isFull = false
  await keeper.syncInJob()
  t.deepEqual([written, keeper.syncLatency.count], [['a'], 1])
})

test('closing writes the queued and refused rows, and no sync succeeds afterwards', async t => {
  const { disk, keeper, save, store, written } = listing(t)
  store.isFull = true
  save('a')
  void disk.run(() => nextTurn().then(() => store.isFull = false))
  save('b')
  await keeper.close()
  save('c')
  t.deepEqual(written, ['ab'])
  await t.throwsAsync(keeper.sync(), { message: 'the daemon is stopping' })
})
