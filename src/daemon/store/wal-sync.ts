// Syncs the write-ahead log of a database and schedules its checkpoints. SQLite would do both on the calling thread.
import { statSync } from 'node:fs'
import type { Clock } from '../../base/clock.ts'
import type { Latency } from '../../base/latency.ts'
import { FileSync } from './file-sync.ts'

/** About SQLite's default of 1000 pages. */
export const CHECKPOINT_BYTES = 4 << 20

type Parts = Readonly<{
  /** Of the database. */
  path: string
  clock: Clock
  /** See Database.checkpoint(). */
  checkpoint: () => Promise<boolean>
  /** Runs a checkpoint when the owner can hold back its transactions. */
  schedule: (job: () => Promise<void>) => Promise<void>
  /** A sync has failed, or a checkpoint has ended: the owner should try to write. */
  onChange: () => void
}>

export class WalSync {
  readonly #parts: Parts
  readonly #file: FileSync
  /** Linux forgets what a failed sync did not write, so the log has a gap that only a checkpoint closes. */
  #failure: unknown
  #limitBytes = CHECKPOINT_BYTES
  #isScheduled = false
  #isClosed = false

  /** @param failure of an earlier sync */
  constructor(parts: Parts, failure: unknown = null) {
    this.#failure = failure
    this.#parts = parts
    this.#file = new FileSync(`${parts.path}-wal`, parts.clock)
  }

  get latency(): Latency {
    return this.#file.latency
  }

  /** Call it before each transaction. @throws StorageError until a failed sync is repaired */
  check(): void {
    if (this.#failure === null) return
    this.#schedule()
    throw this.#failure
  }

  /** Call it after each transaction. */
  noteWrite(): void {
    this.#file.noteWrite()
    const bytes = statSync(`${this.#parts.path}-wal`, { throwIfNoEntry: false })?.size ?? 0
    if (bytes >= this.#limitBytes) this.#schedule()
  }

  /** Resolves when the transactions so far would survive a power failure. @throws StorageError */
  async sync(): Promise<void> {
    try {
      await this.#file.sync()
    } catch (error) {
      this.#failure = error
      if (!this.#isClosed) this.#parts.onChange()
    }
    this.check()
  }

  close(): void {
    this.#isClosed = true
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isClosed) return
    this.#isScheduled = true
    // A daemon that is stopping refuses the job.
    void this.#parts.schedule(() => this.#checkpoint()).catch(() => {}).then(() => this.#isScheduled = false)
  }

  async #checkpoint(): Promise<void> {
    if (this.#isClosed) return
    try {
      const isDone = await this.#parts.checkpoint()
      this.#limitBytes = isDone ? CHECKPOINT_BYTES : this.#limitBytes + CHECKPOINT_BYTES
      if (isDone) this.#failure = null
    } catch (error) {
      this.#failure = error
    }
    if (!this.#isClosed) this.#parts.onChange()
  }
}
