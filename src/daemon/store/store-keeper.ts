// Rows of the cluster's tables on their way to disk. The tables go on when the disk does not take
// them: then they wait here, each row once, and other members have them, too.
import { statfsSync } from 'node:fs'
import { dirname } from 'node:path'
import { ConflictError } from '../../base/errors.ts'
import type { Latency } from '../../base/latency.ts'
import { unwritable } from '../../base/storage-error.ts'
import type { Persist, StoredRow } from '../../cluster/tables/events.ts'
import { FileSync } from './file-sync.ts'
import { Saver, type SaverParts } from './saver.ts'
import type { Store } from './store.ts'

/** Commands that change the cluster leave this much to what must be written without being asked. */
export const ROOM_MIN_OCTETS = 262_144

type Saved = Pick<Store, 'checkpoint' | 'epoch' | 'restored' | 'save'>
type Removed = Persist['removed'][number]

export class StoreKeeper {
  readonly epoch: Store['epoch']
  readonly restored: Store['restored']
  readonly #path: string
  readonly #saver: Saver
  /** Both by table and key: one key is in one of them. */
  readonly #rows = new Map<string, StoredRow>()
  readonly #removed = new Map<string, Removed>()
  #meta: Persist['meta'] | null = null
  #votes: unknown
  readonly #log: FileSync
  /** Linux forgets what a failed sync did not write, so the log has a gap that only a checkpoint closes. */
  #hasSyncFailed = false
  #isClosed = false

  constructor(store: Saved, parts: Omit<SaverParts, 'write'>) {
    this.epoch = store.epoch
    this.restored = store.restored
    this.#path = parts.path
    this.#saver = new Saver({ ...parts, write: () => this.#write(store) })
    this.#log = new FileSync(`${parts.path}-wal`, parts.clock)
  }

  get syncLatency(): Latency {
    return this.#log.latency
  }

  /**
   * Resolves when the transactions so far would survive a power failure. Nobody waits for rows of other nodes, which the
   * kernel writes in its own time.
   * @throws StorageError, ConflictError
   */
  async sync(): Promise<void> {
    try {
      if (this.#hasSyncFailed && !this.#isClosed) this.#saver.save()
      await this.#log.sync()
    } catch (error) {
      this.#hasSyncFailed = true
      this.#saver.saveSurely()
      if (!this.#isClosed) throw error
    }
    if (this.#isClosed) throw new ConflictError('the daemon is stopping')
  }

  save({ meta, removed, rows }: Persist): void {
    for (const stored of rows) {
      const id = idOf(stored.row)
      this.#rows.set(id, stored)
      this.#removed.delete(id)
    }
    for (const one of removed) {
      const id = idOf(one)
      this.#removed.set(id, one)
      this.#rows.delete(id)
    }
    this.#meta = meta
    this.#saver.saveSurely()
  }

  /**
   * Stores votes in one transaction with the rows that wait.
   * @param flush makes the tables call save()
   * @throws StorageError
   */
  saveVotes(votes: unknown, flush: () => void): void {
    this.#votes = votes
    try {
      flush()
      if (this.#saver.isWaiting) this.#saver.save()
      if (this.#votes !== undefined) throw new ConflictError('the daemon is stopping')
    } finally {
      this.#votes = undefined
    }
  }

  /** @throws StorageError when a row that is written now would not come to disk */
  check(): void {
    if (this.#saver.isWaiting) this.#saver.save()
    const { bfree, blocks, bsize } = statfsSync(dirname(this.#path))
    if (blocks === 0 || bfree * bsize >= ROOM_MIN_OCTETS) return // some file systems do not count
    throw unwritable(this.#path, undefined, 'ENOSPC')
  }

  close(): void {
    this.#saver.close()
    this.#isClosed = true
  }

  #write(store: Saved): void {
    if (this.#hasSyncFailed) store.checkpoint()
    this.#hasSyncFailed = false
    if (this.#meta === null) return
    store.save({
      rows: [...this.#rows.values()], removed: [...this.#removed.values()], meta: this.#meta,
    }, this.#votes)
    this.#votes = undefined
    this.#rows.clear()
    this.#removed.clear()
    this.#meta = null
    this.#log.noteWrite()
  }
}

function idOf({ key, table }: Removed): string {
  return `${table}\n${key}`
}
