// Why tasks have no way out, for `status`, and once in the log.
import { messageOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { LogOnce } from '../../../base/log-once.ts'

/** What can be wrong, each with one reason at a time. */
export type FaultPart = 'subnet' | 'host' | 'devices'

export class WayOutFaults {
  readonly #log: Log
  readonly #subject: string
  readonly #now = new Map<FaultPart, string>()
  readonly #once = new LogOnce()

  constructor(log: Log, subject = 'egress') {
    this.#subject = subject
    this.#log = log
  }

  /** The first of the reasons, null when nothing is wrong. */
  get reason(): string | null {
    return this.#now.values().next().value ?? null
  }

  has(part: FaultPart): boolean {
    return this.#now.has(part)
  }

  tell(part: FaultPart, error: unknown): void {
    const reason = messageOf(error)
    this.#now.set(part, reason)
    if (this.#once.isNew(part, reason)) this.#log.warn({ reason }, `${this.#subject} is unavailable for tasks`)
  }

  heal(part: FaultPart): void {
    this.#now.delete(part)
    if (this.#once.forget(part)) this.#log.info(`${this.#subject} restored`)
  }

  /** What is tried anew for each task is forgotten first; what was said of it stays said. */
  retry(part: FaultPart): void {
    if (!this.#now.delete(part)) this.#once.forget(part)
  }
}
