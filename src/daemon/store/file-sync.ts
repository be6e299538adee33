// Syncs one file on the thread pool. Writes that happen during a sync share the next one.
import { closeSync, fdatasync, openSync } from 'node:fs'
import type { Clock } from '../../base/clock.ts'
import { Latency } from '../../base/latency.ts'
import { unwritable } from '../../base/storage-error.ts'

export class FileSync {
  readonly latency: Latency
  readonly #path: string
  readonly #clock: Clock
  #isWritten = false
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
      const fd = openSync(this.#path, 'r')
      await new Promise<void>((resolve, reject) => fdatasync(fd, error => error === null ? resolve() : reject(error)))
        .finally(() => closeSync(fd))
      this.latency.add(startMs)
    } catch (error) {
      this.#isWritten = true
      throw unwritable(this.#path, error)
    }
  }
}
