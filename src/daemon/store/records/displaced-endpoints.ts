// A node whose disk has failed keeps forwarding, so its endpoints stay shown. But it cannot delete their rows, and the task
// that replaces one of its tasks has the same address. So such an endpoint is hidden once a working node has its address.
import type { WatchedMap } from '../../../base/watched-map.ts'
import { type EndpointRow, ownerOf } from './shapes.ts'

const placeOf = ({ address, network }: EndpointRow): string => `${network} ${address}`

export class DisplacedEndpoints<Row extends EndpointRow & Readonly<{ hidden: boolean }>> {
  readonly #endpoints: WatchedMap<Row>
  #suspended: ReadonlySet<string> = new Set()
  /** The keys of the endpoints of those nodes, by network and address. */
  readonly #atRisk = new Map<string, Set<string>>()
  /** By key: whether the tables hide the row too. */
  readonly #displaced = new Map<string, boolean>()

  constructor(endpoints: WatchedMap<Row>) {
    this.#endpoints = endpoints
  }

  /** @param nodes the IDs of the other nodes whose disks have failed */
  setSuspended(nodes: ReadonlySet<string>): void {
    this.#suspended = nodes
    this.#atRisk.clear()
    for (const [key, hidden] of this.#displaced) {
      if (nodes.has(ownerOf(key))) continue
      this.#displaced.delete(key)
      this.#endpoints.set(key, { ...this.#endpoints.get(key)!, hidden })
    }
    if (nodes.size === 0) return
    for (const [key, row] of this.#endpoints) if (nodes.has(ownerOf(key))) this.#note(key, row)
    for (const [key, row] of this.#endpoints) if (!nodes.has(ownerOf(key))) this.#displaceBy(row)
  }

  /** Call it after the tables have changed this row. */
  follow(key: string): void {
    if (this.#suspended.size === 0) return
    const row = this.#endpoints.get(key)
    const wasDisplaced = this.#displaced.delete(key)
    if (row === undefined) return
    if (!this.#suspended.has(ownerOf(key))) return this.#displaceBy(row)
    this.#note(key, row)
    if (wasDisplaced || this.#isTaken(row)) this.#displace(key, row)
  }

  #note(key: string, row: EndpointRow): void {
    this.#atRisk.getOrInsertComputed(placeOf(row), () => new Set()).add(key)
  }

  #isTaken({ address, network }: EndpointRow): boolean {
    return [...this.#endpoints].some(([key, other]) =>
      other.address === address && other.network === network && !other.hidden && !this.#suspended.has(ownerOf(key))
    )
  }

  #displaceBy(winner: Row): void {
    if (winner.hidden) return
    for (const key of this.#atRisk.get(placeOf(winner)) ?? []) {
      const row = this.#endpoints.get(key)
      if (row !== undefined && placeOf(row) === placeOf(winner) && !this.#displaced.has(key)) this.#displace(key, row)
    }
  }

  #displace(key: string, row: Row): void {
    this.#displaced.set(key, row.hidden)
    this.#endpoints.set(key, { ...row, hidden: true })
  }
}
