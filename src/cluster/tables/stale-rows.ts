// Rows that the cluster may no longer have. They are not sent to any peer, but readers still see them: hiding a service
// until it is fetched again would stop its tasks. A row stays if a peer sends it, and is dropped once its table equals
// that of a complete peer without it. Time alone drops none.
import type { TablesCounters } from './counters.ts'
import type { Entry } from './merkle-tree.ts'
import type { Replica } from './replica.ts'
import type { Row } from './rows.ts'

export class StaleRows {
  readonly #replica: Replica
  readonly #counters: TablesCounters
  /** An entry that has got another row since is no longer stale. */
  readonly #rows = new Map<Entry, Row>()

  constructor(replica: Replica, counters: TablesCounters) {
    this.#replica = replica
    this.#counters = counters
  }

  get isEmpty(): boolean {
    return this.#rows.size === 0
  }

  has(entry: Entry): boolean {
    return this.#rows.get(entry) === entry.row
  }

  add(entry: Entry): void {
    this.#rows.set(entry, entry.row)
    this.#replica.hush(entry)
  }

  /** A peer has sent the same row. */
  confirm(entry: Entry, runMs: number): void {
    if (this.#rows.delete(entry) && this.#replica.get(entry.row.table, entry.row.key) === entry)
      this.#replica.fade(entry, runMs)
  }

  confirmWhere(isKept: (row: Row) => boolean, runMs: number): void {
    for (const [entry, row] of this.#rows) if (isKept(row)) this.confirm(entry, runMs)
  }

  drop(isSettled: (table: string) => boolean): void {
    for (const [entry, row] of this.#rows) {
      if (!isSettled(row.table)) continue
      this.#rows.delete(entry)
      if (entry.row !== row || this.#replica.get(row.table, row.key) !== entry) continue
      this.#replica.drop(entry)
      this.#counters.staleDropped += 1
    }
  }
}
