// Finds out that the disk has stopped working, and that it works again. Such a node cannot publish its rows, so it must
// not keep work that another node could do.
//
// The limit applies to each sync, so a queue of slow syncs never reaches it. Time is counted in ticks of a timer, each of
// which is a turn of the event loop in which the sync could have ended. So a process that is paused, or short of CPU
// time, does not blame its disk.
import type { Cancel, Clock } from '../../base/clock.ts'
import { watchSyncs } from '../../base/durable-files.ts'
import { messageOf } from '../../base/errors.ts'
import type { DiskFault } from '../../overlay/gossip.ts'

/** Less than the time for which other nodes keep the rows of a node that has restarted: see KEPT_GRACE_MS. */
export const DISK_LIMIT_SECONDS = 20
const TICK_MS = 1000

/** `reason` has the cause, a semicolon and the fix. */
export type DiskProblem = Readonly<{ fault: DiskFault; reason: string }>

type Operation = 'write' | 'sync'

type Parts = Readonly<{
  directory: string
  clock: Clock
  limitSeconds: number
  /** Writes and syncs something. */
  probe: () => Promise<void>
  onChange: (problem: DiskProblem | null) => void
}>

export class DiskWatch {
  readonly #parts: Parts
  readonly #running = new Set<{ readonly path: string; ticks: number }>()
  readonly #unwatch: () => void
  /** Since the first of a series of failures, the oldest first. A write can succeed while every sync fails. */
  readonly #failures = new Map<Operation, { reason: string; ticks: number }>()
  #problem: DiskProblem | null = null
  /** A probe counts only if no limit was reached while it ran. */
  #probe: { isValid: boolean } | null = null
  #cancelTicks: Cancel | null = null
  #isClosed = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#unwatch = watchSyncs(parts.directory, path => {
      const sync = { path, ticks: 0 }
      this.#running.add(sync)
      this.#startTicks()
      return () => this.#running.delete(sync)
    })
  }

  get problem(): DiskProblem | null {
    return this.#problem
  }

  /** For a caller that repeats a failed save until it succeeds. */
  async follow(saving: Promise<void>): Promise<void> {
    try {
      await saving
      this.note('sync', null)
    } catch (error) {
      this.note('sync', error)
      throw error
    }
  }

  /** The outcome of an operation that is repeated until it succeeds. @param error null if it did */
  note(operation: Operation, error: unknown): void {
    if (error === null) return void this.#failures.delete(operation)
    this.#failures.set(operation, { reason: messageOf(error), ticks: this.#failures.get(operation)?.ticks ?? 0 })
    this.#startTicks()
  }

  close(): void {
    this.#isClosed = true
    this.#unwatch()
    this.#cancelTicks?.()
  }

  #startTicks(): void {
    if (!this.#isClosed) this.#cancelTicks ??= this.#parts.clock.every(TICK_MS, () => this.#tick())
  }

  #tick(): void {
    for (const sync of this.#running) sync.ticks += 1
    for (const failure of this.#failures.values()) failure.ticks += 1
    const found = this.#find()
    if (found !== null) {
      if (this.#probe !== null) this.#probe.isValid = false
      this.#set(found)
    } else if (this.#problem !== null) {
      if (this.#probe === null) void this.#tryDisk()
    } else if (this.#running.size === 0 && this.#failures.size === 0) {
      this.#cancelTicks!()
      this.#cancelTicks = null
    }
  }

  #find(): DiskProblem | null {
    const { limitSeconds } = this.#parts
    const [oldest] = this.#running
    if (oldest !== undefined && oldest.ticks > limitSeconds) {
      return { fault: 'hung', reason: `a sync of ${oldest.path} has taken more than ${limitSeconds} s; check that `
        + 'storage, and the kernel log: dmesg' }
    }
    const [failure] = this.#failures.values()
    return failure !== undefined && failure.ticks > limitSeconds ? { fault: 'failing', reason: failure.reason } : null
  }

  async #tryDisk(): Promise<void> {
    const probe = this.#probe = { isValid: true }
    try {
      await this.#parts.probe()
      if (probe.isValid) this.#set(null)
    } catch (error) {
      this.#set({ fault: 'failing', reason: messageOf(error) })
    }
    this.#probe = null
  }

  #set(problem: DiskProblem | null): void {
    const before = this.#problem
    this.#problem = problem
    if (problem?.fault !== before?.fault && !this.#isClosed) this.#parts.onChange(problem)
  }
}
