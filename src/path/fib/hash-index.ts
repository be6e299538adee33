// An index of the forwarding tables: a word `mask`, then mask + 1 buckets that hold 0 or a row number plus one. A
// lookup starts at the hash of its key and probes linearly until it finds the key or an empty bucket.
import { hash3 } from '../hash.ts'
import type { WordHeap } from './heap.ts'
import { HEAD_SEED } from './image.ts'

/** The arguments of hash3(), as the lookup in tables.ts passes them. */
export type IndexKey = readonly [number, number, number]

/** At most half full. Of several rows with the same key, a lookup finds the one with the lowest rank. */
export class HashIndex {
  readonly #heap: WordHeap
  readonly #head: number
  readonly #keyOf: (row: number) => IndexKey
  /** By row. */
  readonly #hashes: number[] = []
  readonly #ranks: string[] = []
  #at = 0
  #mask = -1
  #count = 0

  /** @param head the word that holds the offset of the index */
  constructor(heap: WordHeap, head: number, keyOf: (row: number) => IndexKey) {
    this.#heap = heap
    this.#head = head
    this.#keyOf = keyOf
    this.#resize(4)
  }

  add(row: number, rank: string): void {
    this.#count += 1
    if (2 * this.#count > this.#mask + 1) this.#resize(2 * (this.#mask + 1))
    this.#hashes[row] = this.#hash(this.#keyOf(row))
    this.#ranks[row] = rank
    this.#insert(row)
  }

  /** Moves later rows back instead of leaving a tombstone, so lookups do not slow down over time. */
  remove(row: number): void {
    const mask = this.#mask
    let hole = this.#hashes[row]! & mask
    while (this.#rowIn(hole) !== row) hole = (hole + 1) & mask
    for (let bucket = (hole + 1) & mask; this.#rowIn(bucket) >= 0; bucket = (bucket + 1) & mask) {
      const other = this.#rowIn(bucket)
      if (((bucket - this.#hashes[other]!) & mask) < ((bucket - hole) & mask)) continue
      this.#fill(hole, other)
      hole = bucket
    }
    this.#fill(hole, -1)
    this.#count -= 1
  }

  /** The rows with this key, by rank. */
  find(key: IndexKey): number[] {
    const hash = this.#hash(key)
    const rows: number[] = []
    for (let bucket = hash & this.#mask; this.#rowIn(bucket) >= 0; bucket = (bucket + 1) & this.#mask) {
      const row = this.#rowIn(bucket)
      if (this.#hashes[row] === hash && this.#keyOf(row).every((word, n) => word === (key[n]! | 0))) rows.push(row)
    }
    return rows
  }

  #insert(first: number): void {
    const hash = this.#hashes[first]!
    let row = first
    for (let bucket = hash & this.#mask; row >= 0; bucket = (bucket + 1) & this.#mask) {
      const other = this.#rowIn(bucket)
      if (other >= 0 && (this.#hashes[other] !== hash || this.#ranks[other]! <= this.#ranks[row]!)) continue
      this.#fill(bucket, row)
      row = other
    }
  }

  #resize(buckets: number): void {
    const rows = Array.from({ length: this.#mask + 1 }, (_, bucket) => this.#rowIn(bucket))
    if (rows.length > 0) this.#heap.release(this.#at, 1 + rows.length)
    this.#at = this.#heap.allocate(1 + buckets)
    this.#mask = buckets - 1
    this.#heap.set(this.#head, this.#at)
    this.#heap.set(this.#at, this.#mask)
    for (const row of rows) if (row >= 0) this.#insert(row)
  }

  #hash([a, b, c]: IndexKey): number {
    return hash3(this.#heap.get(HEAD_SEED), a, b, c)
  }

  #rowIn(bucket: number): number {
    return this.#heap.get(this.#at + 1 + bucket) - 1
  }

  #fill(bucket: number, row: number): void {
    this.#heap.set(this.#at + 1 + bucket, row + 1)
  }
}
