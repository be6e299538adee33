// An SQLite file that is created whole or not at all, has one user, and is left as it is when it is corrupt.
import { accessSync, closeSync, constants, fsyncSync, openSync, readFileSync, rmSync, statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { DatabaseSync, type StatementSync } from 'node:sqlite'
import { replaceWith } from '../../base/atomic-files.ts'
import { checkWritable, saveWith, syncDescriptor, syncPath } from '../../base/durable-files.ts'
import { ConfigError, TapmeshError } from '../../base/errors.ts'
import { errnoName, isThere, StorageError, unwritable } from '../../base/storage-error.ts'
import { makeDirectory } from '../../kernel/directory.ts'
import { type WalPages, writePages } from './wal-pages.ts'

/** Primary result codes of SQLite, and what it was that the system refused. */
const SQLITE_BUSY = 5
const DAMAGED = [11, 26]
const REFUSED: Readonly<Record<number, string>> = {
  3: 'EACCES', 7: 'ENOMEM', 8: 'EROFS', 10: 'EIO', 13: 'ENOSPC', 14: 'EACCES',
}
/** A file that ends too early (an extended code of 10). */
const SQLITE_IOERR_SHORT_READ = 522
const FORMAT = 1

export type DatabaseKind = Readonly<{
  /** PRAGMA application_id, so that no other file is mistaken for this one. */
  applicationId: number
  schema: string
  /** The highest PRAGMA user_version that this release reads; default: that of a new file. */
  formatMax?: number
  /** What to do about a corrupt file if there is no backup. */
  remedy: (path: string) => string
}>

export class Database {
  readonly path: string
  readonly #kind: DatabaseKind
  readonly #sqlite: DatabaseSync
  /** For syncs. It stays open, because closing any descriptor of the file would release SQLite's lock. */
  #fd: number | undefined
  #isCheckpointing = false
  /** SQLite takes the log for obsolete, but the file is not on disk yet. A transaction would overwrite the log. */
  #isFileUnsynced = false
  /** After a failed sync, which Linux does not repeat: the pages to write again. */
  #lostPages: WalPages | null = null

  /**
   * Opens the file, or creates it if there is none.
   * @throws ConfigError if it is corrupt, of another kind or format, or in use
   * @throws StorageError if it cannot be written at all; an existing file opens on a full disk
   */
  constructor(path: string, kind: DatabaseKind, { mustExist = false } = {}) {
    this.path = path
    this.#kind = kind
    let sqlite: DatabaseSync | undefined
    try {
      if (!isThere(path)) {
        if (mustExist) throw this.corrupt('the file is missing')
        if (isThere(`${path}-wal`)) throw this.corrupt(`the file is missing, but ${path}-wal exists`)
        makeDirectory(dirname(path), 0o700)
        replaceWith(path, fresh => create(fresh, kind, 'EXTRA'))
      }
      this.#sqlite = sqlite = new DatabaseSync(path)
      this.#configure()
    } catch (error) {
      sqlite?.close()
      throw this.explain(error)
    }
  }

  prepare(sql: string): StatementSync {
    return this.#sqlite.prepare(sql)
  }

  /** @throws ConfigError */
  all(sql: string): Record<string, unknown>[] {
    try {
      return this.prepare(sql).all()
    } catch (error) {
      throw this.explain(error)
    }
  }

  /**
   * All or nothing. It survives the process, and a power failure once the log is synced or the database is closed.
   * @param isBlocking sync it on this thread
   * @throws StorageError
   */
  transaction(work: () => void, { isBlocking = false } = {}): void {
    if (this.#isCheckpointing || this.#isFileUnsynced) {
      throw new StorageError(`cannot write the store ${this.path} before its checkpoint has finished; try again`,
        this.path, null)
    }
    try {
      this.#sqlite.exec(`PRAGMA synchronous = ${isBlocking ? 'FULL' : 'OFF'}; BEGIN IMMEDIATE`)
      work()
      this.#sqlite.exec('COMMIT')
    } catch (error) {
      if (this.#sqlite.isTransaction) this.#sqlite.exec('ROLLBACK')
      throw this.explain(error, what =>
        new StorageError(`cannot write the store ${this.path}: ${what}`, this.path, null, error))
    }
  }

  /** In a transaction, it is written together with the rest. */
  setFormat(format: number): void {
    this.#sqlite.exec(`PRAGMA user_version = ${format}`)
  }

  /** The content of a file with all committed transactions. */
  serialize(): Uint8Array {
    try {
      return this.#sqlite.serialize()
    } catch (error) {
      throw this.explain(error)
    }
  }

  /** No transaction is possible meanwhile. */
  get isCheckpointing(): boolean {
    return this.#isCheckpointing
  }

  /**
   * Moves the log into the file and empties it. SQLite's own three syncs run on the thread pool: of the log before the
   * file changes, of the file before the log is emptied, and of the log before it is reused.
   * @returns false if the file cannot be written, as on a full disk; the log is still valid then
   * @throws StorageError if a sync fails; repeat the checkpoint before the next transaction
   */
  async checkpoint(): Promise<boolean> {
    this.#isCheckpointing = true
    try {
      if (!await this.#copyLog()) return false
      this.all('PRAGMA wal_checkpoint(TRUNCATE)')
      await syncPath(`${this.path}-wal`, 'data')
      return true
    } catch (error) {
      throw unwritable(this.path, error)
    } finally {
      this.#isCheckpointing = false
    }
  }

  /** As close(), which blocks only if the disk has refused this attempt. */
  async closeInBackground(): Promise<void> {
    if (!this.#sqlite.isOpen) return
    this.#isCheckpointing = true
    await this.#copyLog().catch(() => {})
    this.close()
  }

  /** Moves the log into the file, with syncs on this thread. */
  close(): void {
    if (!this.#sqlite.isOpen) return
    if (this.#isFileUnsynced) fsyncSync(this.#rewriteLost()) // if this throws, the log must stay
    this.#sqlite.exec('PRAGMA synchronous = FULL')
    this.#sqlite.close()
    if (this.#fd !== undefined) closeSync(this.#fd)
  }

  async #copyLog(): Promise<boolean> {
    this.#fd ??= openSync(this.path, 'r+')
    await Promise.all([syncPath(`${this.path}-wal`, 'data'), syncPath(dirname(this.path))])
    // After a failed sync it would be too late: the kernel may have dropped the pages, also those of the log.
    const log = this.#lostPages?.log ?? readFileSync(`${this.path}-wal`)
    let frames: number
    try {
      this.#sqlite.exec('PRAGMA synchronous = OFF')
      frames = Number(this.all('PRAGMA wal_checkpoint(PASSIVE)')[0]!['log'])
    } catch {
      return false
    }
    this.#isFileUnsynced = true
    try {
      await syncDescriptor(this.#rewriteLost(), 'data', this.path)
    } catch (error) {
      this.#lostPages ??= { log, frames }
      throw error
    }
    this.#isFileUnsynced = false
    this.#lostPages = null
    return true
  }

  /** @returns the descriptor to sync */
  #rewriteLost(): number {
    if (this.#lostPages !== null) writePages(this.#fd!, this.#lostPages)
    return this.#fd!
  }

  corrupt(what: string, cause?: unknown): ConfigError {
    const { path } = this
    return new ConfigError(`the store ${path} is corrupt (${what}); restore it from a backup, or `
      + this.#kind.remedy(path), { path }, cause)
  }

  /**
   * Translates an error of SQLite or the system.
   * @param otherwise for an error that is neither the disk's refusal nor another process's lock
   */
  explain(error: unknown, otherwise = (what: string): TapmeshError => this.corrupt(what, error)): TapmeshError {
    if (error instanceof TapmeshError) return error
    const { path } = this
    const { errcode = 0, message } = error as Error & { errcode?: number }
    const code = errcode & 0xff
    if (code === SQLITE_BUSY) {
      return new ConfigError(`the store ${path} is in use by another process; is another daemon running?`,
        { path }, error)
    }
    if (DAMAGED.includes(code) || errcode === SQLITE_IOERR_SHORT_READ) {
      return hasIoErrors(dirname(path)) ? unwritable(path, error, 'EIO') : this.corrupt(message, error)
    }
    const refused = errnoName(error) ?? (REFUSED[code] === undefined ? null : refusalOf(path) ?? REFUSED[code])
    return refused === null ? otherwise(message) : unwritable(path, error, refused)
  }

  /**
   * WAL, because a commit is one append and one fsync, and a torn one is recognised by its checksum;
   * EXCLUSIVE keeps a second daemon out and needs no
   * shared memory (SQLite, "Write-Ahead Logging" sections 2 and 8).
   */
  #configure(): void {
    const { path } = this
    const pragma = (text: string): unknown => Object.values(this.prepare(`PRAGMA ${text}`).get() ?? {})[0]
    this.#sqlite.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA cell_size_check = ON')
    if (pragma('application_id') !== this.#kind.applicationId) throw this.corrupt('not a tapmesh database')
    const format = Number(pragma('user_version'))
    const { formatMax = FORMAT } = this.#kind
    if (!(format >= FORMAT && format <= formatMax)) {
      throw new ConfigError(`the store ${path} has format ${format}, but this version supports format ${formatMax}; use `
        + 'the version of tapmesh that wrote it', { path, format })
    }
    const mode = pragma('journal_mode = WAL')
    if (mode !== 'wal') throw this.corrupt(`unexpected journal mode ${String(mode)}`)
    // The first write takes the lock, which is kept from then on.
    this.#sqlite.exec('PRAGMA wal_autocheckpoint = 0; PRAGMA synchronous = FULL; BEGIN IMMEDIATE; COMMIT')
    const faults = this.all('PRAGMA quick_check(3)').map(fault => fault['quick_check']).join('; ')
    if (faults !== 'ok') throw this.corrupt(faults)
  }
}

/**
 * Removes a database that no process has open. There may be none.
 * @throws StorageError
 */
export function removeDatabase(path: string): void {
  try {
    for (const ending of ['-wal', '-journal', '']) rmSync(`${path}${ending}`, { force: true })
  } catch (error) {
    throw unwritable(path, error)
  }
}

/** Creates the file if there is none, so that opening it needs no sync. @throws StorageError */
export async function createDatabase(path: string, kind: DatabaseKind): Promise<void> {
  if (isThere(path) || isThere(`${path}-wal`)) return
  try {
    await saveWith(path, fresh => create(fresh, kind, 'OFF'))
  } catch (error) {
    const { errcode = 0 } = error as { errcode?: number }
    throw unwritable(path, error, errnoName(error) ?? refusalOf(path) ?? REFUSED[errcode & 0xff] ?? null)
  }
}

function create(path: string, { applicationId, schema }: DatabaseKind, synchronous: 'EXTRA' | 'OFF'): void {
  removeDatabase(path)
  // SQLite gives its other files the mode of this one.
  closeSync(openSync(path, 'wx', 0o600))
  const sqlite = new DatabaseSync(path)
  try {
    sqlite.exec(`PRAGMA synchronous = ${synchronous}; BEGIN; ${schema}
      PRAGMA application_id = ${applicationId}; PRAGMA user_version = ${FORMAT}; COMMIT; PRAGMA journal_mode = WAL`)
  } finally {
    sqlite.close()
  }
}

/** SQLite reports a read that fails with EIO as a damaged file, although the file may be intact. */
function hasIoErrors(directory: string): boolean {
  try {
    checkWritable(directory)
    return false
  } catch (error) {
    return errnoName(error) === 'EIO'
  }
}

/** SQLite hides the system's error, so this repeats the access to get it. */
function refusalOf(path: string): string | null {
  const directory = dirname(path)
  try {
    accessSync(directory, constants.W_OK)
    if (isThere(path)) accessSync(path, constants.W_OK) // opening and closing it would release SQLite's lock
    return statfsSync(directory).bfree === 0 ? 'ENOSPC' : null
  } catch (error) {
    return errnoName(error)
  }
}
