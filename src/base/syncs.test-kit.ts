// Observes, delays and fails the disk syncs of this process.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { ExecutionContext } from 'ava'

export const syncs = {
  /** The files that were synced on the calling thread. */
  blocking: [] as string[],
  /** Replaces each sync on the thread pool. */
  background: (_name: string): unknown => null,
}

const nameOf = (fd: number): string => basename(fs.readlinkSync(`/proc/self/fd/${fd}`))

function sync(fd: number, done: (error: unknown) => void): void {
  Promise.try(syncs.background, nameOf(fd)).then(() => setImmediate(done, null), done)
}
const block = (fd: number): void => void syncs.blocking.push(nameOf(fd))
Object.assign(fs, { fsync: sync, fdatasync: sync, fsyncSync: block, fdatasyncSync: block })
syncBuiltinESMExports()

// SQLite's syncs cannot be intercepted, but it makes none with `synchronous = OFF`.
for (const method of ['exec', 'prepare'] as const) {
  const original = DatabaseSync.prototype[method]
  DatabaseSync.prototype[method] = function(sql: string) {
    const maySync = /^COMMIT|wal_checkpoint/.test(sql) && this.prepare('PRAGMA synchronous').get()!['synchronous'] !== 0
    if (maySync) syncs.blocking.push(basename(this.location()!))
    return original.call(this, sql)
  }
}

/** The syncs of the files with this name do not end until `release`. */
export function holdSyncs(t: ExecutionContext, name: RegExp): { reached: Promise<void>; release(): void } {
  const [reached, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  syncs.background = one => {
    if (!name.test(one)) return null
    reached.resolve()
    return released.promise
  }
  t.teardown(() => released.resolve())
  return { reached: reached.promise, release: released.resolve }
}

export function failNextSync(name: string): void {
  syncs.background = one => {
    if (one !== name) return
    syncs.background = () => null
    throw Object.assign(new Error('EIO'), { code: 'EIO' })
  }
}
