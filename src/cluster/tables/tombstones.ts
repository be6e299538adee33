// The tombstones of a replica by the second in which they expire, so that upkeep visits only those that are due, and in
// the order in which they are cut when there are too many.
import { PriorityQueue } from '../../base/priority-queue.ts'
import type { Entry } from './merkle-tree.ts'
import { compareStamps, type Row } from './rows.ts'

/** A tombstone is kept for at least so long: see expiry.ts. */
export const TOMBSTONE_MS = 24 * 3_600_000

/** By the harm that the return of the row would do. Owners and managers delete the first two kinds again. */
export type Rank = 'owned' | 'derived' | 'object'

/** Recent tombstones of the first two ranks share a turn, so that a flood of one cannot displace all of the other. */
const CUTTING_TURNS = {
  expired: { owned: 0, derived: 1, object: 3 },
  recent: { owned: 2, derived: 2, object: 4 },
} as const

/** `second` is of running time. */
type Filed = { readonly entry: Entry; readonly row: Row; readonly second: number; turn: number }

export class Tombstones {
  /** Those that takeDue() has returned. They stay while a member is missing. */
  readonly expired = new Set<Entry>()
  readonly #rankOf: (row: Row) => Rank
  readonly #filed = new Map<Entry, Filed>()
  readonly #cuttingOrder = new PriorityQueue<Filed>((a, b) =>
    a.turn - b.turn || compareStamps(a.row.stamp, b.row.stamp))
  readonly #bySecond = new Map<number, Set<Entry>>()
  /** Nothing is filed under an earlier second. */
  #firstSecond: number

  constructor(runMs: number, rankOf: (row: Row) => Rank) {
    this.#rankOf = rankOf
    this.#firstSecond = Math.floor(runMs / 1000)
  }

  get size(): number {
    return this.#filed.size
  }

  /** Stamps decide, not ages, so that all nodes keep the same ones. */
  get nextToCut(): Entry | undefined {
    return this.#cuttingOrder.first?.entry
  }

  has(entry: Entry): boolean {
    return this.#filed.has(entry)
  }

  /** Also after its age has changed. */
  add(entry: Entry): void {
    this.delete(entry)
    const second = Math.max(Math.ceil((entry.bornRunMs + TOMBSTONE_MS) / 1000), this.#firstSecond)
    const filed = { entry, row: entry.row, second, turn: CUTTING_TURNS.recent[this.#rankOf(entry.row)] }
    this.#filed.set(entry, filed)
    this.#cuttingOrder.add(filed)
    this.#bySecond.getOrInsertComputed(second, () => new Set()).add(entry)
  }

  delete(entry: Entry): void {
    const filed = this.#filed.get(entry)
    if (filed === undefined) return
    this.#filed.delete(entry)
    this.#cuttingOrder.delete(filed)
    this.expired.delete(entry)
    const entries = this.#bySecond.get(filed.second)
    if (entries?.delete(entry) === true && entries.size === 0) this.#bySecond.delete(filed.second)
  }

  /** Those that have expired since the last call. */
  * takeDue(runMs: number): Generator<Entry> {
    for (; this.#firstSecond * 1000 <= runMs; this.#firstSecond += 1) {
      for (const entry of this.#bySecond.get(this.#firstSecond) ?? []) {
        const filed = this.#filed.get(entry)!
        filed.turn = CUTTING_TURNS.expired[this.#rankOf(entry.row)]
        this.#cuttingOrder.add(filed)
        this.expired.add(entry)
        yield entry
      }
      this.#bySecond.delete(this.#firstSecond)
    }
  }

  /** The running time at which the next one expires, or `untilRunMs` if that is earlier. */
  nextRunMs(untilRunMs: number): number {
    let second = this.#firstSecond
    while (second * 1000 < untilRunMs && !this.#bySecond.has(second)) second += 1
    return Math.min(second * 1000, untilRunMs)
  }

  all(): Entry[] {
    return [...this.#filed.keys()]
  }
}
