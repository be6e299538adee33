// Writes the rows of the cluster's tables to disk. The tables keep working while the disk fails: the rows then wait
// here, each only once, and other members have them too.
import { dirname } from 'node:path'
import { ConflictError } from '../../base/errors.ts'
import type { Latency } from '../../base/latency.ts'
import { unwritable } from '../../base/storage-error.ts'
import type { Persist, StoredRow } from '../../cluster/tables/events.ts'
import type { Disk } from './disk.ts'
import { freeBytes, makeRoom } from './reserve.ts'
import { Saver, type SaverParts } from './saver.ts'
import type { Store } from './store.ts'
import { WalSync } from './wal-sync.ts'

/** Commands that change the cluster leave this much free space for background writes. */
export const ROOM_MIN_OCTETS = 262_144

type Saved = Pick<Store, 'checkpoint' | 'epoch' | 'restored' | 'save' | 'syncFailure'>
type Parts = Omit<SaverParts, 'write'> & Readonly<{
  disk: Disk
  /** After each attempt to write. `error` is null if it has succeeded. */
  onWrite?: (error: unknown) => void
}>
type Removed = Persist['removed'][number]

/** The changes of one transaction. */
class Batch {
  /** Both are by table and key, and a key is in only one of them. */
  readonly #rows = new Map<string, StoredRow>()
  readonly #removed = new Map<string, Removed>()
  #meta: Persist['meta'] | null = null
  votes: unknown

  get change(): Persist | null {
    return this.#meta && { rows: [...this.#rows.values()], removed: [...this.#removed.values()], meta: this.#meta }
  }

  add({ meta, removed, rows }: Persist, votes?: unknown): void {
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
    this.votes = votes ?? this.votes
  }
}

export class StoreKeeper {
  readonly epoch: Store['epoch']
  readonly restored: Store['restored']
  readonly #path: string
  readonly #disk: Disk
  readonly #saver: Saver
  readonly #log: WalSync
  /** What the disk has refused so far. */
  #unwritten = new Batch()
  /** Why it did so last. */
  #refusal: unknown
  /** The last batch that waits behind jobs of the disk, such as a checkpoint. */
  #queued: Readonly<{ batch: Batch; job: Promise<void> | null }> | null = null
  /** During saveVotes(), until they are written or queued. */
  #votes: unknown
  #isClosed = false

  constructor(store: Saved, parts: Parts) {
    this.epoch = store.epoch
    this.restored = store.restored
    this.#path = parts.path
    this.#disk = parts.disk
    this.#saver = new Saver({ ...parts, write: () => this.#write(store, parts.onWrite) })
    this.#log = new WalSync({ ...parts, checkpoint: () => store.checkpoint(), schedule: job => parts.disk.run(job),
      onChange: () => this.#saver.saveNow() }, store.syncFailure)
  }

  get syncLatency(): Latency {
    return this.#log.latency
  }

  /**
   * Resolves when all rows and votes so far would survive a power failure. Nothing waits for rows of other nodes, which
   * the kernel writes in its own time. Refused rows are not retried here, because they may be many and each own row
   * causes a sync.
   * @throws StorageError, also while refused rows wait; ConflictError
   */
  async sync(): Promise<void> {
    try {
      if (this.#queued !== null) await this.#queued.job
      if (this.#unwritten.votes !== undefined && !this.#isClosed) this.#saver.save()
      const [isRefused, refusal] = [this.#saver.isWaiting, this.#refusal]
      await this.#log.sync()
      if (isRefused) throw refusal
    } catch (error) {
      if (!this.#isClosed) throw error
    }
    if (this.#isClosed) throw new ConflictError('the daemon is stopping')
  }

  /**
   * As sync(), for a job of the disk: it covers the rows from before that job.
   * @throws StorageError, also while refused rows wait, unless they wait for the keys
   */
  async syncInJob(): Promise<void> {
    if (this.#disk.keysFailure === null) this.retry()
    await this.#log.sync()
    if (this.#saver.isWaiting && this.#disk.keysFailure === null) throw this.#refusal
  }

  save(change: Persist): void {
    if (this.#disk.lastJob === null) return this.#saveNow(change)
    const batch = this.#queued?.job === this.#disk.lastJob ? this.#queued.batch : this.#queueBatch()
    batch.add(change, this.#votes)
    this.#votes = undefined
  }

  /**
   * Stores votes in one transaction with the rows that wait. If that is queued, sync() reports its failure.
   * @param flush makes the tables call save()
   * @throws StorageError
   */
  saveVotes(votes: unknown, flush: () => void): void {
    if (this.#saver.isWaiting) this.#saver.save()
    this.#votes = votes
    try {
      flush()
      if (this.#saver.isWaiting) this.#saver.save()
      if (this.#votes !== undefined) throw new ConflictError('the daemon is stopping')
    } finally {
      this.#votes = undefined
    }
  }

  /** Writes the refused rows again, without waiting for the next retry. */
  retry(): void {
    if (this.#saver.isWaiting) this.#saver.saveNow()
  }

  /** @throws StorageError if a row written now would not reach the disk */
  check(): void {
    if (this.#saver.isWaiting) this.#saver.save()
    if (freeBytes(dirname(this.#path)) < ROOM_MIN_OCTETS) throw unwritable(this.#path, undefined, 'ENOSPC')
  }

  /** On a full disk, frees enough of the reserve for the rows that wait, and for a removal. */
  makeRoom(): void {
    makeRoom(dirname(this.#path), () => this.retry())
  }

  /** Afterwards the store is not in use. */
  async close(): Promise<void> {
    this.#log.close()
    await this.#disk.lastJob
    this.#saver.close()
    this.#isClosed = true
  }

  #queueBatch(): Batch {
    const batch = new Batch()
    void this.#disk.run(() => {
      if (this.#queued?.batch === batch) this.#queued = null
      this.#saveNow(batch.change!, batch.votes)
    })
    this.#queued = { batch, job: this.#disk.lastJob }
    return batch
  }

  #saveNow(change: Persist, votes?: unknown): void {
    this.#unwritten.add(change, votes)
    this.#saver.saveSurely()
  }

  #write(store: Saved, onWrite: Parts['onWrite']): void {
    const { change, votes } = this.#unwritten
    try {
      this.#log.check()
      if (change === null) return onWrite?.(null)
      if (this.#disk.keysFailure !== null) throw this.#disk.keysFailure
      store.save(change, this.#votes ?? votes)
    } catch (error) {
      this.#refusal = error
      onWrite?.(error)
      throw error
    }
    this.#votes = undefined
    this.#unwritten = new Batch()
    this.#log.noteWrite()
    onWrite?.(null)
  }
}

function idOf({ key, table }: Removed): string {
  return `${table}\n${key}`
}
