// One of the forwarding tables while it is edited: rows of equal width that keep their numbers, and their indexes.
import { HashIndex, type IndexKey } from './hash-index.ts'
import type { WordHeap } from './heap.ts'

/** Rows are numbered either by the caller (put, clear) or by the table (set, delete). Unused rows are zeros. */
export class RowTable {
  readonly #heap: WordHeap
  readonly #head: number
  readonly #width: number
  readonly #indexes: HashIndex[] = []
  /** By row; undefined for an unused one. */
  readonly #ranks: (string | undefined)[] = []
  readonly #rows = new Map<string, number>()
  readonly #free: number[] = []
  #at = 0
  #capacity = 0

  /** @param head the word that holds the offset of the table */
  constructor(heap: WordHeap, head: number, width: number) {
    this.#heap = heap
    this.#head = head
    this.#width = width
  }

  /** One more than the highest row that was ever used. */
  get count(): number {
    return this.#ranks.length
  }

  index(head: number, keyOf: (row: number) => IndexKey): HashIndex {
    this.#indexes.push(new HashIndex(this.#heap, head, keyOf))
    return this.#indexes.at(-1)!
  }

  has(row: number): boolean {
    return this.#ranks[row] !== undefined
  }

  word(row: number, which: number): number {
    return row < this.#capacity ? this.#heap.get(this.#at + row * this.#width + which) : 0
  }

  /** For words that no index uses. */
  setWord(row: number, which: number, value: number): void {
    if (row >= this.#capacity) this.#grow(row)
    this.#heap.set(this.#at + row * this.#width + which, value)
  }

  /** Writes the first words of a row, and returns whether that changed it. @param rank see HashIndex */
  put(row: number, words: readonly number[], rank = ''): boolean {
    if (this.#ranks[row] === rank && words.every((word, n) => (word | 0) === this.word(row, n))) return false
    this.#unindex(row)
    words.forEach((word, n) => this.setWord(row, n, word))
    this.#ranks[row] = rank
    for (const index of this.#indexes) index.add(row, rank)
    return true
  }

  /** @param count how many words to clear, from the first */
  clear(row: number, count = this.#width): void {
    this.#unindex(row)
    for (let n = 0; n < count; n++) this.setWord(row, n, 0)
  }

  /** The number of the row with this key, or -1. */
  rowOf(key: string): number {
    return this.#rows.get(key) ?? -1
  }

  /** Like put(), for the row with this key. */
  set(key: string, words: readonly number[], rank = ''): boolean {
    if (!this.#rows.has(key)) this.#rows.set(key, this.#free.pop() ?? this.count)
    return this.put(this.rowOf(key), words, rank)
  }

  delete(key: string): void {
    const row = this.rowOf(key)
    if (!this.#rows.delete(key)) return
    this.clear(row)
    this.#free.push(row)
  }

  #unindex(row: number): void {
    if (!this.has(row)) return
    for (const index of this.#indexes) index.remove(row)
    this.#ranks[row] = undefined
  }

  #grow(row: number): void {
    const heap = this.#heap
    const size = this.#capacity * this.#width
    this.#capacity = powerOfTwoAbove(row)
    const at = heap.allocate(this.#capacity * this.#width)
    for (let n = 0; n < size; n++) heap.set(at + n, heap.get(this.#at + n))
    heap.release(this.#at, size)
    this.#at = at
    heap.set(this.#head, at)
  }
}

/** At least 16. */
export function powerOfTwoAbove(count: number): number {
  return 1 << 32 - Math.clz32(count | 15)
}
