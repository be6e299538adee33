// The FDB entries (`stations`) of the forwarding tables while they are edited: which endpoint has which MAC and
// address.
import type { HashIndex } from './hash-index.ts'
import type { WordHeap } from './heap.ts'
import {
  HEAD_AT_ADDRESS_INDEX, HEAD_AT_MAC_INDEX, HEAD_AT_STATIONS, STATION_ADDRESS, STATION_KEY, STATION_MAC_LOW,
  STATION_WORDS,
} from './image.ts'
import { RowTable } from './row-table.ts'
import type { RemoteRow } from './rows.ts'

type Station = Pick<RemoteRow, 'network' | 'macHigh' | 'macLow' | 'address'>

/** If several entries claim a MAC or an address, the kind that is listed first gets it, and then the lowest rank. */
const KINDS = { port: 'a', remote: 'b', service: 'c', gateway: 'd' }
type Kind = keyof typeof KINDS

export class Stations {
  readonly rows: RowTable
  /** Addresses whose FDB entries or backends have changed. The editor of the services empties this list. */
  readonly changed: [network: number, address: number][] = []
  readonly #byAddress: HashIndex

  constructor(heap: WordHeap) {
    const rows = new RowTable(heap, HEAD_AT_STATIONS, STATION_WORDS)
    this.rows = rows
    rows.index(HEAD_AT_MAC_INDEX, row => [rows.word(row, STATION_KEY), rows.word(row, STATION_MAC_LOW), 0])
    this.#byAddress = rows.index(HEAD_AT_ADDRESS_INDEX, row => [...this.#addressOf(row), 1])
  }

  set(kind: Kind, key: string, { address, macHigh, macLow, network }: Station, place: number, rank = ''): void {
    const row = this.rows.rowOf(KINDS[kind] + key)
    const before = row < 0 ? [] : [this.#addressOf(row)]
    if (this.rows.set(KINDS[kind] + key, [network << 16 | macHigh, macLow, address, place], KINDS[kind] + rank)) {
      this.changed.push(...before, [network, address])
    }
  }

  delete(kind: Kind, key: string): void {
    const row = this.rows.rowOf(KINDS[kind] + key)
    if (row < 0) return
    this.changed.push(this.#addressOf(row))
    this.rows.delete(KINDS[kind] + key)
  }

  /** The rows that claim an address. The first one has it. */
  claiming(network: number, address: number): number[] {
    return this.#byAddress.find([network, address, 1])
  }

  #addressOf(row: number): [network: number, address: number] {
    return [this.rows.word(row, STATION_KEY) >> 16, this.rows.word(row, STATION_ADDRESS)]
  }
}
