// The rows that a manager writes on its own initiative, such as the progress of an update. Each group of rows is a
// compare-and-set: it is dropped if one of its rows has changed since it was computed. Its writer then sees that change,
// and computes it again.
import { type Clock, sleep } from '../../base/clock.ts'
import { NoMajorityError } from '../../base/errors.ts'
import type { Write } from '../tables/events.ts'
import type { Row } from '../tables/rows.ts'
import type { Agreement } from './agreement.ts'
import { ENTRY_BYTES_MAX } from './messages.ts'
import { type AgreedRows, entryBytes } from './rows.ts'

const RETRY_MS = 1000

type Parts = Readonly<{
  agreement: Pick<Agreement, 'change'>
  rows: Pick<AgreedRows, 'current'>
  clock: Clock
  closing: AbortSignal
  /** Rows were dropped for another reason than a newer row. */
  onError: (error: unknown) => void
}>

type Group = Readonly<{ writes: readonly Write[]; before: readonly (Row | null)[] }>

const idOf = ({ key, table }: Write): string => `${table}/${key}`

export class BackgroundWrites {
  readonly #parts: Parts
  /** By the ID of each of its rows. A newer group replaces those that share a row with it. */
  readonly #groups = new Map<string, Group>()
  #draining: Promise<void> | null = null
  #isRetrying = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  add(writes: readonly Write[]): void {
    const group = { writes, before: writes.map(write => this.#parts.rows.current(write)) }
    for (const write of writes) this.#delete(this.#groups.get(idOf(write)))
    for (const write of writes) this.#groups.set(idOf(write), group)
    if (!this.#isRetrying) void this.flush()
  }

  /** Settles when no group is left, or there is no majority. It never rejects. */
  flush(): Promise<void> {
    // After the caller's turn, so that its groups share an entry.
    return this.#draining ??= Promise.resolve().then(() => this.#drain())
  }

  async #drain(): Promise<void> {
    const { agreement, closing, onError } = this.#parts
    while (!closing.aborted && this.#take().length > 0) {
      let batch: Group[] = []
      try {
        await agreement.change(() => {
          batch = this.#take()
          return { writes: batch.flatMap(({ writes }) => writes) }
        })
      } catch (error) {
        if (error instanceof NoMajorityError) {
          void this.#retry()
          break
        }
        onError(error)
        if (batch.length === 0) this.#groups.clear()
      }
      for (const group of batch) this.#delete(group)
    }
    this.#draining = null
  }

  async #retry(): Promise<void> {
    if (this.#isRetrying) return
    this.#isRetrying = true
    await sleep(this.#parts.clock, RETRY_MS, this.#parts.closing)
    this.#isRetrying = false
    await this.flush()
  }

  /** The groups for the next entry. Those that are outdated are dropped. */
  #take(): Group[] {
    const batch: Group[] = []
    let bytes = 0
    for (const group of new Set(this.#groups.values())) {
      if (group.writes.some((write, n) => this.#parts.rows.current(write) !== group.before[n])) this.#delete(group)
      else {
        bytes += entryBytes(group.writes)
        if (batch.length > 0 && bytes > ENTRY_BYTES_MAX / 2) break
        batch.push(group)
      }
    }
    return batch
  }

  #delete(group: Group | undefined): void {
    for (const write of group?.writes ?? [])
      if (this.#groups.get(idOf(write)) === group) this.#groups.delete(idOf(write))
  }
}
