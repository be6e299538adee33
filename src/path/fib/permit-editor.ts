// Edits the permits of the forwarding tables. For their layout, see permits.ts.
import { AllowLists } from './allow-lists.ts'
import type { WordHeap } from './heap.ts'
import { HEAD_AT_PERMIT_INDEX, HEAD_AT_PERMITS, PERMIT_ADDRESS, PERMIT_HASH, PERMIT_NETWORK, PERMIT_UNFILTERED,
  PERMIT_WORDS, WHOLE_NETWORK } from './permits.ts'
import { RowTable } from './row-table.ts'
import type { PortRow } from './rows.ts'

type Endpoint = Pick<PortRow, 'address' | 'network' | 'permit'>

export class PermitEditor {
  readonly #rows: RowTable
  readonly #lists: AllowLists
  /** By network. */
  readonly #counts = new Map<number, Readonly<{ all: number; unfiltered: number }>>()

  constructor(heap: WordHeap) {
    const rows = new RowTable(heap, HEAD_AT_PERMITS, PERMIT_WORDS)
    rows.index(HEAD_AT_PERMIT_INDEX,
      row => [rows.word(row, PERMIT_NETWORK), rows.word(row, PERMIT_ADDRESS), PERMIT_HASH])
    this.#rows = rows
    this.#lists = new AllowLists(heap)
  }

  /** @param rank of several endpoints with one address, the lowest has the permit, as it has the FDB entry */
  set(key: string, endpoint: Endpoint | null, rank = ''): void {
    const rows = this.#rows
    const before = rows.rowOf(key)
    const [network, unfiltered] = before < 0 ? []
      : [rows.word(before, PERMIT_NETWORK), rows.word(before, PERMIT_UNFILTERED)]
    if (endpoint?.permit === undefined) {
      if (before < 0) return
      this.#lists.replace(key, () => {})
      rows.delete(key)
    } else {
      const { isUnfiltered = false, listed } = endpoint.permit
      const lists = this.#lists.replace(key, offsetOf => [offsetOf(listed[4]), offsetOf(listed[6])])
      rows.set(key, [endpoint.network, endpoint.address, ...lists, +isUnfiltered], rank)
      this.#count(endpoint.network, 1, +isUnfiltered)
    }
    if (network !== undefined) this.#count(network, -1, -unfiltered!)
  }

  #count(network: number, more: number, moreUnfiltered: number): void {
    const before = this.#counts.get(network)
    const counts = { all: (before?.all ?? 0) + more, unfiltered: (before?.unfiltered ?? 0) + moreUnfiltered }
    this.#counts.set(network, counts)
    if (counts.all === 0) this.#rows.delete(`network ${network}`)
    else this.#rows.set(`network ${network}`, [network, WHOLE_NETWORK, 0, 0, Math.sign(counts.unfiltered)])
  }
}
