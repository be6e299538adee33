// Traffic by network and VTEP: assigns the rows of the workers' counter tables, and sums them over all workers.
import {
  makeTraffic, type Traffic, TRAFFIC_IN_FRAMES, TRAFFIC_IN_OCTETS, TRAFFIC_OUT_FRAMES, TRAFFIC_OUT_OCTETS,
  TRAFFIC_ROWS, TRAFFIC_WORDS,
} from '../../path/traffic.ts'
import { vtepText } from '../../path/vtep-numbers.ts'

export type TrafficRow = Readonly<{
  vni: number
  /** Underlay address of the VTEP. */
  address: string
  inFrames: number
  inOctets: number
  outFrames: number
  outOctets: number
}>

type Owner = Readonly<{ row: number; vni: number; address: number; base: readonly number[] }>

export class TrafficTable {
  /** One for each worker. */
  readonly tables: readonly Traffic[]
  /** Resumed tables count in the rows that an earlier daemon assigned, so nothing is reported. */
  isResumed = false
  /** By the key of the VTEP. */
  readonly #owners = new Map<string, Owner>()
  /** Keys of the owners that have left the forwarding tables, the oldest first. */
  readonly #idle = new Set<string>()
  readonly #free: number[] = []
  #next = 1

  constructor(workers: number) {
    this.tables = Array.from({ length: workers }, makeTraffic)
  }

  /** The row of a VTEP in the forwarding tables. One that comes back gets its old row. */
  take(key: string, vni: number, address: number): number {
    this.#idle.delete(key)
    if (!this.#owners.has(key)) this.#owners.set(key, this.#own(vni, address))
    return this.#owners.get(key)!.row
  }

  /** The VTEP has left the forwarding tables. Its counts stay until the row is needed. */
  release(key: string): void {
    if (this.#owners.has(key)) this.#idle.add(key)
  }

  /** Drops the counts of a network that is gone. */
  forget(vni: number): void {
    for (const [key, owner] of this.#owners) if (owner.vni === vni) this.#drop(key)
  }

  /** The resumed tables have been replaced. */
  reset(): void {
    this.isResumed = false
    for (const [key, owner] of this.#owners) this.#owners.set(key, { ...owner, base: this.#sums(owner.row) })
  }

  /** VTEPs with which there was traffic. */
  rows(): TrafficRow[] {
    if (this.isResumed) return []
    return [...this.#owners.values()].flatMap(({ address, base, row, vni }) => {
      const sums = this.#sums(row).map((sum, n) => sum - base[n]!)
      if (sums.every(sum => sum === 0)) return []
      return [{ vni, address: vtepText(address), inFrames: sums[TRAFFIC_IN_FRAMES]!,
        inOctets: sums[TRAFFIC_IN_OCTETS]!, outFrames: sums[TRAFFIC_OUT_FRAMES]!,
        outOctets: sums[TRAFFIC_OUT_OCTETS]! }]
    })
  }

  #own(vni: number, address: number): Owner {
    // There are as many rows as members, so some owner is idle.
    if (this.#free.length === 0 && this.#next === TRAFFIC_ROWS) this.#drop(this.#idle.values().next().value!)
    const row = this.#free.pop() ?? this.#next++
    return { row, vni, address, base: this.#sums(row) }
  }

  #drop(key: string): void {
    this.#free.push(this.#owners.get(key)!.row)
    this.#owners.delete(key)
    this.#idle.delete(key)
  }

  #sums(row: number): number[] {
    return Array.from({ length: TRAFFIC_WORDS }, (_, n) =>
      this.tables.reduce((sum, table) => sum + table[row * TRAFFIC_WORDS + n]!, 0))
  }
}
