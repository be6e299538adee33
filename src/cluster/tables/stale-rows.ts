// Rows that the cluster may no longer have. They are not sent to anybody, but readers still see them: hiding a service
// until it is fetched again would stop its tasks. A row stays if a peer sends it, and is dropped once its table equals
// that of a complete peer without it. Time alone drops none.
//
// If no node has a complete copy, all keep their rows. The first node to notice that counts as complete from then on,
// although its copy may be the oldest. So it sets KEEP_STALE in its messages to each peer, until that peer is complete.
import type { TablesCounters } from './counters.ts'
import type { Entry } from './merkle-tree.ts'
import type { Replica } from './replica.ts'
import type { Row } from './rows.ts'

export class StaleRows {
  /** The names of the peers that get KEEP_STALE. */
  settlingPeers = new Set<string>()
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

  /** Keeps the rows of these tables, except the void ones. */
  keep(isSettled: (table: string) => boolean, isVoid: (row: Row) => boolean, runMs: number): void {
    this.drop((table, row) => isSettled(table) && isVoid(row))
    for (const [entry, { table }] of this.#rows) if (isSettled(table)) this.confirm(entry, runMs)
  }

  drop(isSettled: (table: string, row: Row) => boolean): void {
    for (const [entry, row] of this.#rows) {
      if (!isSettled(row.table, row)) continue
      this.#rows.delete(entry)
      if (entry.row !== row || this.#replica.get(row.table, row.key) !== entry) continue
      this.#replica.drop(entry)
      this.#counters.staleDropped += 1
    }
  }
}
