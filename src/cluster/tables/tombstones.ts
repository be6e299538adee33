// The tombstones of a replica by the second in which they expire, so that upkeep visits only those that are due.
import type { Entry } from './merkle-tree.ts'

/** A tombstone is kept for at least so long: see expiry.ts. */
export const TOMBSTONE_MS = 24 * 3_600_000

export class Tombstones {
  /** Those that takeDue() has returned. They stay while a member is missing. */
  readonly expired = new Set<Entry>()
  /** The second of running time under which each is filed. */
  readonly #seconds = new Map<Entry, number>()
  readonly #bySecond = new Map<number, Set<Entry>>()
  /** Nothing is filed under an earlier second. */
  #firstSecond: number

  constructor(runMs: number) {
    this.#firstSecond = Math.floor(runMs / 1000)
  }

  get size(): number {
    return this.#seconds.size
  }

  has(entry: Entry): boolean {
    return this.#seconds.has(entry)
  }

  /** Also after its age has changed. */
  add(entry: Entry): void {
    this.delete(entry)
    const second = Math.max(Math.ceil((entry.bornRunMs + TOMBSTONE_MS) / 1000), this.#firstSecond)
    this.#seconds.set(entry, second)
    this.#bySecond.set(second, (this.#bySecond.get(second) ?? new Set<Entry>()).add(entry))
  }

  delete(entry: Entry): void {
    const second = this.#seconds.get(entry)
    if (second === undefined) return
    this.#seconds.delete(entry)
    this.expired.delete(entry)
    const filed = this.#bySecond.get(second)
    if (filed?.delete(entry) === true && filed.size === 0) this.#bySecond.delete(second)
  }

  /** Those that have expired since the last call. */
  * takeDue(runMs: number): Generator<Entry> {
    for (; this.#firstSecond * 1000 <= runMs; this.#firstSecond += 1) {
      const filed = this.#bySecond.get(this.#firstSecond)
      if (filed === undefined) continue
      for (const entry of filed) {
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
    return [...this.#seconds.keys()]
  }
}
