// Writes lists of addresses: the clients that published ports accept, and those of permits. For their layout, see published.ts.
import { mergeRanges } from '../../base/ranges.ts'
import type { WordHeap } from './heap.ts'
import { ALLOW_RANGE_WORDS } from './published.ts'
import { powerOfTwoAbove } from './row-table.ts'
import type { AddressRange } from './rows.ts'

type List = Readonly<{ at: number; size: number }>

export class AllowLists {
  readonly #heap: WordHeap
  /** By owner, then by content: the ports of a range share one list. */
  readonly #lists = new Map<number | string, ReadonlyMap<string, List>>()

  constructor(heap: WordHeap) {
    this.#heap = heap
  }

  /** Replaces the lists of a service or an endpoint with those that `build` asks for. */
  replace<T>(owner: number | string, build: (offsetOf: (ranges: readonly AddressRange[]) => number) => T): T {
    const before = this.#lists.get(owner)
    const lists = new Map<string, List>()
    const offsets = new Map<readonly AddressRange[], number>()
    const result = build(ranges => {
      if (!offsets.has(ranges)) {
        const key = ranges.map(({ first, last }) => `${first}-${last}`).join()
        if (!lists.has(key)) lists.set(key, before?.get(key) ?? this.#write(ranges))
        offsets.set(ranges, lists.get(key)!.at)
      }
      return offsets.get(ranges)!
    })
    for (const [key, { at, size }] of before ?? []) if (!lists.has(key)) this.#heap.release(at, size)
    if (lists.size === 0) this.#lists.delete(owner)
    else this.#lists.set(owner, lists)
    return result
  }

  #write(ranges: readonly AddressRange[]): List {
    const merged = mergeRanges(ranges)
    const size = powerOfTwoAbove(merged.length * ALLOW_RANGE_WORDS)
    const at = this.#heap.allocate(size)
    const words = [merged.length, ...merged.flatMap(({ first, last }) => [...wordsOf(first), ...wordsOf(last)])]
    words.forEach((word, n) => this.#heap.set(at + n, word))
    return { at, size }
  }
}

function wordsOf(address: bigint): number[] {
  return [96n, 64n, 32n, 0n].map(shift => Number(BigInt.asIntN(32, address >> shift)))
}
