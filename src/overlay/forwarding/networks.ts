// Writes networks into the forwarding tables. Each network gets a row number, by which its ports, remotes and services
// refer to it; `placed` notifies their writers when that number appears, changes or disappears.
import { isDeepStrictEqual } from 'node:util'
import { parseIpv4 } from '../../base/text.ts'
import { drain, type Watched, WatchedMap } from '../../base/watched-map.ts'
import { ipv6Words } from '../../cluster/networks/dual-stack.ts'
import { FDB_NETWORK_MAX } from '../../path/fdb/fdb.ts'
import type { TableEditor } from '../../path/fib/editor.ts'
import type { Network } from './values.ts'

/** What the other rows of a network depend on. */
export type PlacedNetwork = Readonly<{
  /** The number of its row. */
  index: number
  vni: number
  strict: boolean
  isIngress: boolean
  isSealed: boolean
}>

export class NetworkRows {
  /** By network ID. An entry is set only when it differs. */
  readonly placed = new WatchedMap<PlacedNetwork>()
  readonly #networks: Watched<Network>
  readonly #editor: TableEditor
  readonly #stale = new Set<string>()
  /** Row numbers of removed networks. */
  readonly #free: number[] = []
  /** By network ID. */
  readonly #portCounts = new Map<string, number>()

  constructor(networks: Watched<Network>, editor: TableEditor) {
    this.#networks = networks
    this.#editor = editor
    networks.watch(id => this.#stale.add(id))
  }

  /** Each port lowers the number of addresses that its network may learn. */
  countPort(id: string, more: 1 | -1): void {
    const count = (this.#portCounts.get(id) ?? 0) + more
    if (count === 0) this.#portCounts.delete(id)
    else this.#portCounts.set(id, count)
    if (this.placed.has(id)) this.#write(id)
  }

  update(): void {
    const stale = drain(this.#stale)
    // Removals come first, because a new network may need the row.
    for (const id of stale) {
      const index = this.placed.get(id)?.index
      if (this.#networks.has(id) || index === undefined) continue
      this.#editor.setNetwork(index, null)
      this.#free.push(index)
      this.placed.delete(id)
    }
    for (const id of stale) this.#write(id)
  }

  #write(id: string): void {
    const network = this.#networks.get(id)
    if (network === undefined) return
    const { gateway, isEncrypted = false, isIngress = false, isStrict, mtu, vni } = network
    const before = this.placed.get(id)
    const index = before?.index ?? this.#free.pop() ?? this.placed.size
    const placed = { index, vni, strict: isStrict, isIngress, isSealed: isEncrypted }
    this.#editor.setNetwork(index, { ...placed, mtu, gateway: parseIpv4(gateway), ipv6: ipv6Words(network),
      learnedMax: FDB_NETWORK_MAX - (this.#portCounts.get(id) ?? 0) })
    if (!isDeepStrictEqual(placed, before)) this.placed.set(id, placed)
  }
}
