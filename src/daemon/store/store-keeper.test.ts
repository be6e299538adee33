// Rows that wait for the disk: the last version of each, in one transaction.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import test from 'ava'
import { pino } from 'pino'
import { FakeClock } from '../../base/fake-clock.test-kit.ts'
import type { Persist, ReplicaMeta, StoredRow } from '../../cluster/tables/events.ts'
import { NO_OCTETS } from '../../cluster/tables/rows.ts'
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
