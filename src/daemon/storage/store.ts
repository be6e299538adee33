// What a node must still know after the power was off: the rows of its tables, how far its clocks
// had come, its boot epoch, and named pieces such as keys. SQLite in one file, one transaction per
// change set, on disk when the call returns (decision 0015).
import { accessSync, closeSync, constants, openSync, rmSync, statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { crc32 } from 'node:zlib'
import { z } from 'zod'
import { replaceWith } from '../../base/atomic-files.ts'
import { ConfigError, TapmeshError } from '../../base/errors.ts'
import { errnoName, isThere, StorageError, unwritable } from '../../base/storage-error.ts'
import type { Persist, ReplicaMeta, Restored, StoredRow } from '../../cluster/tables/events.ts'
import { OctetReader, OctetWriter } from '../../cluster/tables/octets.ts'
import { readRow, writeRow } from '../../cluster/tables/row-codec.ts'
import { EPOCH_MAX, type Row } from '../../cluster/tables/rows.ts'
import { makeDirectory } from '../../kernel/directory.ts'

const EPOCH_PIECE = 'boot-epoch'
const REPLICA_PIECE = 'replica'

const replicaMeta = z.object({
  epoch: z.int().min(0).max(EPOCH_MAX),
  hlcMs: z.number().min(0),
  hlcCounter: z.int().min(0).max(0xffff),
  runMs: z.number().min(0),
  wallMs: z.number(),
  awayMs: z.number().min(0),
  contactMs: z.number().min(0),
}) satisfies z.ZodType<ReplicaMeta>

const utf8 = new TextEncoder()

/**
 * The store in the file `path`; a new one when there is none.
 * @param wallMs  for the boot epoch
 * @throws ConfigError when the file is damaged, not ours, of a newer version, or in use. It is left
 *         as it is: a store is never begun anew over what is there.
 * @throws StorageError when it cannot be written at all; a full disk is none of these
 */
export function openStore(path: string, wallMs: number): Store {
  if (!isThere(path)) {
    makeDirectory(dirname(path), 0o700)
    if (isThere(`${path}-wal`)) throw damaged(path, `the file is missing, but ${path}-wal exists`)
    createDatabase(path)
  }
  const database = openDatabase(path)
  try {
    return new Store(path, database, wallMs)
  } catch (error) {
    database.close()
    throw storeError(path, error)
  }
}

export class Store {
  /** This run's boot epoch: never lower than before, and on disk already, unless that is full. */
  readonly epoch: number
  /** What the tables had, or null when they had nothing. */
  readonly restored: Restored | null
  readonly #path: string
  readonly #database: DatabaseSync
  readonly #putRow: StatementSync
  readonly #deleteRow: StatementSync
  readonly #putPiece: StatementSync
  readonly #deletePiece: StatementSync
  readonly #getPiece: StatementSync

  constructor(path: string, database: DatabaseSync, wallMs: number) {
    this.#path = path
    this.#database = database
    this.#putRow = database.prepare('INSERT OR REPLACE INTO rows VALUES (?, ?, ?, ?, ?)')
    this.#deleteRow = database.prepare('DELETE FROM rows WHERE name = ? AND key = ?')
    this.#putPiece = database.prepare('INSERT OR REPLACE INTO pieces VALUES (?, ?, ?)')
    this.#deletePiece = database.prepare('DELETE FROM pieces WHERE name = ?')
    this.#getPiece = database.prepare('SELECT octets, checksum FROM pieces WHERE name = ?')
    const meta = this.#readMeta()
    const rows = this.#readRows()
    this.restored = meta === null ? null : { meta, rows }
    this.epoch = this.#nextEpoch(wallMs, meta)
  }

  /** All of it or nothing, and on disk when this returns. @throws StorageError */
  save({ meta, removed, rows }: Persist): void {
    this.#transaction(() => {
      for (const { bornRunMs, row } of rows) {
        const octets = rowOctets(row)
        const { key, table } = row
        const sum = rowChecksum(table, key, octets, bornRunMs)
        this.#putRow.run(table, key, octets, bornRunMs, sum)
      }
      for (const { key, table } of removed) this.#deleteRow.run(table, key)
      this.#putJson(REPLICA_PIECE, meta)
    })
  }

  /** The piece of that name, or null. @throws ConfigError when it is damaged */
  piece(name: string): Uint8Array | null {
    const found = this.#getPiece.get(name)
    if (found === undefined) return null
    const octets = found['octets'] as Uint8Array
    if (found['checksum'] !== checksum(name, octets)) {
      throw damaged(this.#path, `checksum mismatch in "${name}"`)
    }
    return octets
  }

  /** Several pieces at once; null takes one away. @throws StorageError */
  savePieces(pieces: Readonly<Record<string, Uint8Array | null>>): void {
    this.#transaction(() => {
      for (const [name, octets] of Object.entries(pieces)) {
        if (octets === null) this.#deletePiece.run(name)
        else this.#putPiece.run(name, octets, checksum(name, octets))
      }
    })
  }

  close(): void {
    this.#database.close()
  }

  #transaction(work: () => void): void {
    try {
      this.#database.exec('BEGIN IMMEDIATE')
      work()
      this.#database.exec('COMMIT')
    } catch (error) {
      if (this.#database.isTransaction) this.#database.exec('ROLLBACK')
      throw storeError(this.#path, error, (path, what) =>
        new StorageError(`cannot write the store ${path}: ${what}`, path, null, error))
    }
  }

  #putJson(name: string, value: unknown): void {
    const octets = utf8.encode(JSON.stringify(value))
    this.#putPiece.run(name, octets, checksum(name, octets))
  }

  #readMeta(): ReplicaMeta | null {
    const octets = this.piece(REPLICA_PIECE)
    if (octets === null) return null
    const result = replicaMeta.safeParse(JSON.parse(new TextDecoder().decode(octets)))
    if (!result.success) throw damaged(this.#path, 'invalid replica state')
    return result.data
  }

  #readRows(): StoredRow[] {
    const rows: StoredRow[] = []
    const all = this.#database.prepare('SELECT name, key, row, born_run_ms, checksum FROM rows')
    for (const found of all.iterate()) {
      const { name, key, row: octets, born_run_ms: bornRunMs, checksum: sum } = found as {
        name: string; key: string; row: Uint8Array; born_run_ms: number; checksum: number
      }
      const row = parseRow(name, octets)
      if (row?.key !== key || sum !== rowChecksum(name, key, octets, bornRunMs)) {
        throw damaged(this.#path, `invalid row "${key}" in table "${name}"`)
      }
      rows.push({ row, bornRunMs })
    }
    return rows
  }

  /** Unix seconds, but more than ever before (a clock may have been set back). */
  #nextEpoch(wallMs: number, meta: ReplicaMeta | null): number {
    const stored = this.piece(EPOCH_PIECE)
    const before = stored === null ? 0 : Number(new TextDecoder().decode(stored))
    if (!Number.isInteger(before)) throw damaged(this.#path, 'invalid boot epoch')
    const last = Math.max(before, meta?.epoch ?? 0)
    const seconds = Math.min(Math.max(Math.floor(wallMs / 1000), 1), EPOCH_MAX)
    const epoch = Math.max(last + 1, seconds)
    if (epoch > EPOCH_MAX) {
      throw new ConfigError(`${this.#path}: boot epochs are exhausted because the system clock was once `
        + 'set to a year after 2105; move the store aside and rejoin the cluster')
    }
    try {
      this.savePieces({ [EPOCH_PIECE]: utf8.encode(String(epoch)) })
    } catch (error) {
      // It comes to disk with the next rows; until then the clock sees to it that it grows.
      if (!(error instanceof StorageError)) throw error
    }
    return epoch
  }
}

function rowOctets(row: Row): Uint8Array {
  const writer = new OctetWriter()
  writeRow(writer, row, 0)
  return writer.done()
}

function parseRow(table: string, octets: Uint8Array): Row | null {
  const reader = new OctetReader(octets)
  const { row } = readRow(reader, table, reader.u8())
  return reader.isGood && reader.left === 0 ? row : null
}

function checksum(name: string, octets: Uint8Array): number {
  return crc32(octets, crc32(name))
}

function rowChecksum(table: string, key: string, octets: Uint8Array, bornRunMs: number): number {
  return checksum(`${table}\n${key}\n${bornRunMs}\n`, octets)
}

// ---- the file: made whole or not at all, refused with a way out when it is damaged ----

/** Primary result codes of SQLite, and what it was that the system refused. */
const SQLITE_BUSY = 5
const DAMAGED = [11, 26]
const REFUSED: Readonly<Record<number, string>> = {
  3: 'EACCES', 7: 'ENOMEM', 8: 'EROFS', 10: 'EIO', 13: 'ENOSPC', 14: 'EACCES',
}
/** A file that ends too early (an extended code of 10). */
const SQLITE_IOERR_SHORT_READ = 522
/** "TMSH", so that no other program's file is taken for ours (PRAGMA application_id). */
const APPLICATION_ID = 0x544d5348
const FORMAT = 1
const SCHEMA = `
  CREATE TABLE rows (
    name TEXT NOT NULL, key TEXT NOT NULL, row BLOB NOT NULL, born_run_ms REAL NOT NULL,
    checksum INTEGER NOT NULL, PRIMARY KEY (name, key)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE pieces (
    name TEXT NOT NULL PRIMARY KEY, octets BLOB NOT NULL, checksum INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID;
  PRAGMA application_id = ${APPLICATION_ID};
  PRAGMA user_version = ${FORMAT};`

/**
 * Made under another name and renamed, so that a store that is there is a whole one.
 * @throws StorageError the disk refuses
 */
function createDatabase(path: string): void {
  try {
    replaceWith(path, makeDatabase)
  } catch (error) {
    throw storeError(path, error)
  }
}

function makeDatabase(path: string): void {
  for (const ending of ['wal', 'journal']) rmSync(`${path}-${ending}`, { force: true })
  // SQLite gives its other files the mode of this one.
  closeSync(openSync(path, 'wx', 0o600))
  const database = new DatabaseSync(path)
  try {
    database.exec('PRAGMA synchronous = EXTRA')
    database.exec(`BEGIN; ${SCHEMA} COMMIT`)
  } finally {
    database.close()
  }
}

/**
 * WAL, because a commit is one append and one fsync, and a torn one is recognised by its checksum;
 * FULL, because only then is it on disk at once; EXCLUSIVE keeps a second daemon out and needs no
 * shared memory (SQLite, "Write-Ahead Logging" sections 2 and 8).
 */
function openDatabase(path: string): DatabaseSync {
  let database: DatabaseSync | undefined
  try {
    database = new DatabaseSync(path)
    database.exec('PRAGMA locking_mode = EXCLUSIVE')
    database.exec('PRAGMA cell_size_check = ON')
    checkFormat(path, database)
    const mode = database.prepare('PRAGMA journal_mode = WAL').get()?.['journal_mode']
    if (mode !== 'wal') throw damaged(path, `unexpected journal mode ${String(mode)}`)
    database.exec('PRAGMA synchronous = FULL')
    // The first write takes the lock, which is kept from then on.
    database.exec('BEGIN IMMEDIATE; COMMIT')
    const faults = database.prepare('PRAGMA quick_check(3)').all()
    const what = faults.map(fault => fault['quick_check']).join('; ')
    if (what !== 'ok') throw damaged(path, what)
    return database
  } catch (error) {
    database?.close()
    throw storeError(path, error)
  }
}

/**
 * What a call on the store threw: whether the disk refuses, another process has it, or neither.
 * @param otherwise for what is none of SQLite's refusals
 */
function storeError(path: string, error: unknown, 
  otherwise: (path: string, what: string, cause: unknown) => TapmeshError = damaged,
): TapmeshError {
  if (error instanceof TapmeshError) return error
  const { errcode = 0, message } = error as Error & { errcode?: number }
  const code = errcode & 0xff
  if (code === SQLITE_BUSY) {
    return new ConfigError(`the store ${path} is in use by another process; is another daemon running?`,
      { path }, error)
  }
  if (DAMAGED.includes(code) || errcode === SQLITE_IOERR_SHORT_READ) {
    return damaged(path, message, error)
  }
  const refused = errnoName(error) ?? (REFUSED[code] === undefined ? null
    : refusalOf(path) ?? REFUSED[code])
  return refused === null ? otherwise(path, message, error) : unwritable(path, error, refused)
}

/** SQLite keeps to itself what the system said; here it is asked once more. */
function refusalOf(path: string): string | null {
  const directory = dirname(path)
  try {
    accessSync(directory, constants.W_OK)
    closeSync(openSync(path, 'r+'))
    return statfsSync(directory).bfree === 0 ? 'ENOSPC' : null
  } catch (error) {
    return errnoName(error)
  }
}

function checkFormat(path: string, database: DatabaseSync): void {
  const id = database.prepare('PRAGMA application_id').get()?.['application_id']
  if (id !== APPLICATION_ID) throw damaged(path, 'not a tapmesh database')
  const format = Number(database.prepare('PRAGMA user_version').get()?.['user_version'])
  if (format === FORMAT) return
  throw new ConfigError(`the store ${path} has format ${format}, but this version supports format ${FORMAT}; use `
    + 'the version of tapmesh that wrote it', { path, format })
}

/** What to throw when the store cannot be used: it says which file, why, and what to do. */
function damaged(path: string, what: string, cause?: unknown): ConfigError {
  return new ConfigError(`the store ${path} is corrupt (${what}); restore it from a backup, or move `
    + `it and ${path}-wal aside and rejoin the cluster to fetch the shared state from other nodes`,
  { path }, cause)
}
