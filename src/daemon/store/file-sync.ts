// Syncs one file on the thread pool. Writes that happen during a sync share the next one.
import { dirname } from 'node:path'
import type { Clock } from '../../base/clock.ts'
import { syncPath } from '../../base/durable-files.ts'
import { Latency } from '../../base/latency.ts'
import { unwritable } from '../../base/storage-error.ts'

export class FileSync {
  readonly latency: Latency
  readonly #path: string
  readonly #clock: Clock
  #isWritten = false
  /** The file may be new, so the first sync includes its directory. */
  #isNameSynced = false
  #running: Promise<void> | undefined
  #next: Promise<void> | undefined

  constructor(path: string, clock: Clock) {
    this.#path = path
    this.#clock = clock
    this.latency = new Latency(clock)
  }

  noteWrite(): void {
    this.#isWritten = true
  }

  /** Resolves when the writes so far are on disk. @throws StorageError */
  sync(): Promise<void> {
    if (!this.#isWritten) return this.#running ?? Promise.resolve()
    // Even on an idle disk it waits for the caller's turn to end, which may write more.
    return this.#next ??= Promise.allSettled([this.#running]).then(() => {
      this.#next = undefined
      this.#isWritten = false
      return this.#running = this.#run()
    })
  }

  async #run(): Promise<void> {
    const startMs = this.#clock.nowMs()
    try {
      await Promise.all([syncPath(this.#path, 'data'), this.#isNameSynced || syncPath(dirname(this.#path))])
      this.#isNameSynced = true
      this.latency.add(startMs)
    } catch (error) {
      this.#isWritten = true
      throw unwritable(this.#path, error)
    }
  }
}
