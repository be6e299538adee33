// SQLite reports a read that fails with EIO as a malformed database.
// alone: it replaces a function of node:fs
import fs, { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import test from 'ava'
import { Database } from './sqlite.ts'

const MALFORMED = Object.assign(new Error('database disk image is malformed'), { errcode: 11 })

test('a database counts as corrupt only if its file system has no I/O errors', t => {
  const directory = mkdtempSync(`${tmpdir()}/tapmesh-unreadable-`)
  const database = new Database(`${directory}/a.db`, { applicationId: 1, schema: '', remedy: () => 'move it aside' })
  const { writeFileSync } = fs
  t.teardown(() => {
    fs.writeFileSync = writeFileSync
    syncBuiltinESMExports()
    database.close()
    rmSync(directory, { recursive: true })
  })
  const messageWith = (code: string): string => {
    fs.writeFileSync = () => {
      throw Object.assign(new Error(code), { code })
    }
    syncBuiltinESMExports()
    return database.explain(MALFORMED).message
  }
  t.regex(database.explain(MALFORMED).message, /is corrupt .* move it aside$/)
  t.regex(messageWith('ENOSPC'), /is corrupt/)
  t.regex(messageWith('EIO'), /^input\/output error: .*dmesg$/)
})
