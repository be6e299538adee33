// What a checkpoint costs, and what it writes again after a failed sync.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import test, { type ExecutionContext } from 'ava'
import { syncs } from '../../base/syncs.test-kit.ts'
import { createDatabase, Database, removeDatabase } from './sqlite.ts'

const KIND = { applicationId: 1, schema: 'CREATE TABLE t (n INTEGER PRIMARY KEY, v BLOB);', remedy: () => '' }

/** A file of about `rows` pages, and an empty log. */
async function filled(t: ExecutionContext, rows: number) {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-sqlite-`)
  t.teardown(() => rmSync(directory, { recursive: true }))
  syncs.background = () => null
  const database = new Database(`${directory}/t.db`, KIND)
  t.teardown(() => database.close())
  const insert = database.prepare('INSERT OR REPLACE INTO t VALUES (?, randomblob(3000))')
  const put = (first: number, count: number): void => {
    for (let n = first; n < first + count; n++) insert.run(n)
  }
  database.transaction(() => put(0, rows))
  await database.checkpoint()
  return { database, put }
}

test.serial('a checkpoint does not copy the database', async t => {
  const { database, put } = await filled(t, 10)
  database.serialize = () => t.fail('the whole database was read')
  database.transaction(() => put(0, 1))
  t.true(await database.checkpoint())
})

for (const retry of ['checkpoint', 'close'] as const) {
  test.serial(`after failed syncs, ${retry}() restores exactly the committed pages`, async t => {
    const { database, put } = await filled(t, 50)
    const before = readFileSync(database.path)
    for (const first of [10, 10, 45]) database.transaction(() => put(first, 20))
    database.transaction(() => database.prepare('DELETE FROM t WHERE n > 60').run())
    // It exceeds SQLite's cache, so its pages are in the log, behind the committed ones.
    t.throws(() =>
      database.transaction(() => {
        put(0, 1000)
        throw new Error('refused')
      })
    )
    let written: Buffer | undefined
    syncs.background = file => {
      if (file !== 't.db') return null
      written ??= readFileSync(database.path)
      // The kernel drops the pages of both files.
      writeFileSync(database.path, before)
      writeFileSync(`${database.path}-wal`, readFileSync(`${database.path}-wal`).fill(0, 32))
      throw Object.assign(new Error('EIO'), { code: 'EIO' })
    }
    await t.throwsAsync(database.checkpoint())
    await t.throwsAsync(database.checkpoint())
    syncs.background = () => null
    await database[retry]()
    t.false(written!.equals(before))
    t.true(readFileSync(database.path).equals(written!))
  })
}

test.serial('no transaction starts during a checkpoint', async t => {
  const { database, put } = await filled(t, 1)
  database.transaction(() => put(1, 1))
  const checkpoint = database.checkpoint()
  t.throws(() => database.transaction(() => t.fail()), { message: /before its checkpoint has finished/ })
  t.true(await checkpoint)
})

test.serial('a database that cannot be read, created or removed is an error that names it', async t => {
  const { database } = await filled(t, 1)
  t.throws(() => database.all('SELECT * FROM missing'), { message: /t\.db/ })
  await t.throwsAsync(createDatabase(`${dirname(database.path)}/missing/t.db`, KIND), { code: 'TM_STORE' })
  t.throws(() => removeDatabase(dirname(database.path)), { code: 'TM_STORE' })
})
