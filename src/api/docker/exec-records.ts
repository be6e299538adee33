// The exec instances that clients have created. They are kept in memory, and are limited in number and age.
import type { Clock } from '../../base/clock.ts'
import { LimitError, NotFoundError } from '../../base/errors.ts'
import { makeTaskId } from '../../base/ids.ts'

/** At the limit, the oldest instance that has exited is forgotten. */
export const EXECS_MAX = 512
/** How long an instance is kept before its start, and after its exit. */
export const EXEC_KEEP_MS = 300_000

export type ExecRecord<T> = Readonly<{ id: string; value: T }> & {
  state: 'created' | 'running' | 'exited'
  exitCode: number | null
  expiresMs: number
}

export class ExecRecords<T> {
  readonly #clock: Clock
  readonly #records = new Map<string, ExecRecord<T>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** @throws LimitError */
  add(value: T): ExecRecord<T> {
    const nowMs = this.#clock.nowMs()
    for (const { expiresMs, id } of this.#records.values()) if (expiresMs <= nowMs) this.#records.delete(id)
    if (this.#records.size >= EXECS_MAX) {
      const oldest = [...this.#records.values()].find(({ state }) => state === 'exited')
      if (oldest === undefined) {
        throw new LimitError(`this node has reached the limit of ${EXECS_MAX} exec instances that are running or not `
          + 'started yet; try again when some have exited')
      }
      this.#records.delete(oldest.id)
    }
    const record: ExecRecord<T> = { id: makeTaskId(), value, state: 'created', exitCode: null, expiresMs: nowMs + EXEC_KEEP_MS }
    this.#records.set(record.id, record)
    return record
  }

  /** @throws NotFoundError */
  get(id: string): ExecRecord<T> {
    const record = this.#records.get(id)
    if (record !== undefined && record.expiresMs > this.#clock.nowMs()) return record
    throw new NotFoundError(`No such exec instance: ${id}`, { id })
  }

  started(record: ExecRecord<T>): void {
    Object.assign(record, { state: 'running', expiresMs: Infinity })
  }

  exited(record: ExecRecord<T>, exitCode: number | null): void {
    Object.assign(record, { state: 'exited', exitCode, expiresMs: this.#clock.nowMs() + EXEC_KEEP_MS })
  }
}
