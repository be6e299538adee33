// Both databases with syncs that are slow or fail, and what a power failure leaves of them.
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { DatabaseSync } from 'node:sqlite'
import { setImmediate as nextTurn } from 'node:timers/promises'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import { failNextSync, holdSyncs, syncs } from '../../base/syncs.test-kit.ts'
import { Disk } from './disk.ts'
import { SAVE_AGAIN_MS } from './saver.ts'
import { StateFile } from './state-file.ts'
import { StoreKeeper } from './store-keeper.ts'
import { startStore } from './store.ts'
import { CHECKPOINT_BYTES } from './wal-sync.ts'

const log = pino({ level: 'silent' })
const LARGE = 'x'.repeat(CHECKPOINT_BYTES)
const META = { epoch: 1, hlcMs: 1, hlcCounter: 0, runMs: 1, wallMs: 1, awayMs: 0, contactMs: 0 }

function directoryOf(t) {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-wal-`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  return directory
}

/** Each stores a list of values, and `sql` reads it. */
const STORES = {
  'state.db': async (t, directory, clock) => {
    const file = new StateFile({ directory, clock, log })
    file.start()
    t.teardown(() => file.disk.settled().then(() => file.stop()))
    return { file, disk: file.disk, unsaved: file.unsaved, sql: `SELECT json ->> '$' ->> 0 AS n FROM records`,
      put: (...values) => file.disk.durably(() => file.commit('settings', 'siteId', JSON.stringify(values))) }
  },
  'cluster.db': async (t, directory, clock) => {
    const [path, disk, unsaved] = [`${directory}/cluster.db`, new Disk(), new Map()]
    const store = await startStore(path, 0)
    const keeper = new StoreKeeper(store, { path, disk, unsaved, clock, log })
    t.teardown(() => keeper.close().then(() => store.closeInBackground()))
    const put = async (...values) => {
      keeper.saveVotes(values, () => keeper.save({ meta: META, rows: [], removed: [] }))
      await keeper.sync()
    }
    return { disk, unsaved, put, store, sql: `SELECT CAST(octets AS TEXT) ->> 0 AS n FROM pieces WHERE name = 'votes'` }
  },
}

async function open(t, name) {
  syncs.background = () => null
  const [directory, scratch, clock] = [directoryOf(t), directoryOf(t), new FakeClock()]
  const opened = await STORES[name](t, directory, clock)
  await opened.put(1)
  syncs.blocking.length = 0
  const read = file => readFileSync(`${directory}/${file}`)
  /** What a daemon finds in such files. */
  const stored = (main = read(name), wal = read(`${name}-wal`)) => {
    writeFileSync(`${scratch}/copy`, main)
    writeFileSync(`${scratch}/copy-wal`, wal)
    using copy = new DatabaseSync(`${scratch}/copy`)
    copy.exec('PRAGMA synchronous = OFF')
    t.like(copy.prepare('PRAGMA integrity_check').get(), { integrity_check: 'ok' })
    return copy.prepare(opened.sql).get().n
  }
  return { ...opened, clock, read, stored, path: `${directory}/${name}` }
}

for (const name of Object.keys(STORES)) {
  const wal = `${name}-wal`

  test.serial(`${name}: a power failure at any sync of a checkpoint loses no acknowledged change`, async t => {
    const { path, put, read, stored } = await open(t, name)
    const synced = { [name]: read(name), [wal]: read(wal) }
    let acknowledged = 1
    const cutPower = () => {
      const [before, now] = [synced[name], read(name)]
      const torn = Buffer.concat([now.subarray(0, 8192), before.subarray(8192)])
      for (const main of before.equals(now) ? [now] : [before, now, torn]) {
        for (const content of [synced[wal], read(wal)]) t.true(stored(main, content) >= acknowledged)
      }
    }
    syncs.background = async file => {
      if (!(file in synced)) return
      const content = read(file)
      if (file === wal && content.length > 0 && synced[wal].length > 0) {
        t.deepEqual(content.subarray(0, 32), synced[wal].subarray(0, 32), 'only a log that is empty on disk is reused')
      }
      await nextTurn()
      cutPower()
      synced[file] = content
    }
    for (const n of [2, 3, 4]) {
      await put(n, n === 2 ? LARGE : '')
      acknowledged = n
      cutPower()
    }
    syncs.background = () => null
    t.true(statSync(`${path}-wal`).size < CHECKPOINT_BYTES)
    t.deepEqual(syncs.blocking, [])
  })

  test.serial(`${name}: a change during a checkpoint is acknowledged after it`, async t => {
    const { put, stored, unsaved } = await open(t, name)
    const { reached, release } = holdSyncs(t, /\.db$/)
    const first = put(2, LARGE)
    await reached
    const second = put(3).then(() => stored())
    await nextTurn()
    t.deepEqual([stored(), unsaved.size], [2, 0])
    release()
    await first
    t.is(await second, 3)
  })

  test.serial(`${name}: a failed sync fails its change, and a checkpoint repairs the log`, async t => {
    const { disk, put, read, stored, unsaved } = await open(t, name)
    failNextSync(wal)
    await t.throwsAsync(put(2), { message: /^input\/output error: cannot write/ })
    await disk.settled()
    t.deepEqual([stored(read(name), ''), unsaved.size], [2, 0])
    await put(3)
  })

  test.serial(`${name}: after a failed sync of the file, the log stays until the file is written again`, async t => {
    const { clock, disk, path, put, read, stored } = await open(t, name)
    const before = read(name)
    syncs.background = file => {
      if (file !== name) return
      writeFileSync(path, before) // the kernel drops the pages
      throw Object.assign(new Error('EIO'), { code: 'EIO' })
    }
    await Promise.allSettled([put(2, LARGE)])
    await disk.settled()
    t.is(stored(), 2)
    await t.throwsAsync(put(3), { code: 'TM_STORE' })
    await disk.settled()
    await nextTurn()
    syncs.background = () => null
    clock.advance(SAVE_AGAIN_MS)
    await disk.settled()
    t.is(stored(read(name), ''), 2)
    await put(4)
    t.is(stored(), 4)
  })
}

test.serial('rows and votes are written after the jobs before them, and before later ones', async t => {
  const { disk, put, stored } = await open(t, 'cluster.db')
  const job = () => disk.run(() => nextTurn().then(() => stored()))
  const [first, , , second] = await Promise.all([job(), put(2), put(3), job(), put(4)])
  t.deepEqual([first, second, stored()], [1, 3, 4])
})

test.serial('a queued vote that the disk refuses is not reported as synced', async t => {
  const { disk, put, store } = await open(t, 'cluster.db')
  void disk.run(() =>
    store.save = () => {
      throw new Error('disk full')
    }
  )
  await t.throwsAsync(put(2), { message: 'disk full' })
})

test.serial('after a request that has waited for a checkpoint, a change of a task again needs no sync', async t => {
  const { disk, file, put } = await open(t, 'state.db')
  const { reached, release } = holdSyncs(t, /\.db$/)
  const first = put(2, LARGE)
  await reached
  const second = put(3)
  release()
  await Promise.all([first, second])
  await disk.settled()
  const synced = []
  syncs.background = name => void synced.push(name)
  await disk.durably(() => file.note('tasks', 'web', {}))
  t.deepEqual(synced, [])
})

test.serial('a request that has waited for a checkpoint fails with it', async t => {
  const { clock, disk, put } = await open(t, 'state.db')
  const [reached, checkpoint] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  syncs.background = name => name === 'state.db' ? (reached.resolve(), checkpoint.promise) : null
  const first = Promise.allSettled([put(2, LARGE)])
  await reached.promise
  const second = t.throwsAsync(put(3), { message: /input\/output error/ })
  checkpoint.reject(Object.assign(new Error('EIO'), { code: 'EIO' }))
  await Promise.all([first, second])
  syncs.background = () => null
  clock.advance(SAVE_AGAIN_MS)
  await disk.settled()
})
