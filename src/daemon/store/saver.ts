// Keeps one piece of state on disk, so that it outlives the daemon. Requested changes are refused while the disk fails.
// Changes that have already happened are kept in memory, and saved as soon as the disk recovers.
import { type Alarm, makeAlarm } from '../../base/alarm.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'

/** How often a failed save is retried. */
export const SAVE_AGAIN_MS = 1000

/** A file that could not be saved, and why. */
type Unsaved = Readonly<{ path: string; error: string; sinceMs: number }>

/** Shared by all savers of a daemon, by path. */
export type UnsavedFiles = Map<string, Unsaved>

export type SaverParts = Readonly<{
  /** The file that holds the state. */
  path: string
  /** Writes everything, or throws and leaves the file unchanged. A rejection is retried too. */
  write: () => Promise<void> | void
  unsaved: UnsavedFiles
  clock: Clock
  log: Log
}>

export class Saver {
  readonly #parts: SaverParts
  readonly #alarm: Alarm
  /** Each may have read its content already, so it does not cover a later change. */
  #writesInProgress = 0
  #isClosed = false

  constructor(parts: SaverParts) {
    this.#parts = parts
    this.#alarm = makeAlarm(parts.clock)
  }

  get isWaiting(): boolean {
    return this.#parts.unsaved.has(this.#parts.path)
  }

  /**
   * Saves for a caller that reports a failure.
   * @throws whatever `write` does
   */
  save(): void {
    try {
      const writing = this.#parts.write()
      if (writing instanceof Promise) void this.#follow(writing)
      else this.#saved()
    } catch (error) {
      this.#failed(error as Error)
      throw error
    }
  }

  async #follow(writing: Promise<void>): Promise<void> {
    this.#writesInProgress += 1
    try {
      await writing
      this.#saved()
    } catch (error) {
      this.#failed(error as Error)
    }
    this.#writesInProgress -= 1
  }

  #saved(): void {
    const { path, unsaved } = this.#parts
    if (!unsaved.delete(path)) return
    this.#alarm.clear()
    this.#parts.log.info({ path }, 'state saved after earlier failure')
  }

  /** Saves a change that has already happened: now, or when the disk recovers. */
  saveSurely(): void {
    if (!this.isWaiting || this.#writesInProgress > 0) this.saveNow()
  }

  /** The last attempt; nothing is saved after it. */
  close(): void {
    if (this.isWaiting) this.saveNow()
    this.#isClosed = true
    this.#alarm.clear()
    const { log, path, unsaved } = this.#parts
    const left = unsaved.get(path)
    if (left !== undefined) log.error({ path, reason: left.error }, 'failed to save state; changes are lost')
    unsaved.delete(path)
  }

  /** Does not wait for the next retry. */
  saveNow(): void {
    if (this.#isClosed) return
    try {
      this.save()
    } catch {
      // The failure is logged, and the save is retried.
    }
  }

  #failed(error: Error): void {
    const { clock, log, path, unsaved } = this.#parts
    if (this.#isClosed) return log.error({ path, reason: error.message }, 'failed to save state; changes are lost')
    const before = unsaved.get(path)
    unsaved.set(path, { path, error: error.message, sinceMs: before?.sinceMs ?? clock.wallMs() })
    if (before?.error !== error.message) {
      log.error({ path, err: error }, 'failed to save state; retrying every second')
    }
    this.#alarm.set(SAVE_AGAIN_MS, () => {
      // A write that is still in progress serves as the retry, and sets the alarm again if it fails.
      if (this.#writesInProgress === 0) this.saveNow()
    })
  }
}
