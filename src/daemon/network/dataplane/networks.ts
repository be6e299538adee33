// The networks of this node in the forwarding tables.
import { isDeepStrictEqual } from 'node:util'
import { parseIpv4 } from '../../../base/text.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { INGRESS_SUBNET6, ipv6Words } from '../../../cluster/networks/dual-stack.ts'
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { FDB_NETWORK_MAX } from '../../../path/fdb/fdb.ts'
import type { TableEditor } from '../../../path/fib/editor.ts'
import type { NodeState } from '../../store/node-state.ts'
import { drain } from '../directory/sources.ts'
import { networkMtu } from '../endpoints/mtu.ts'
import { hasIpv6Vteps } from './families.ts'
import type { PlacedNetwork } from '../endpoints/placed-network.ts'

export class NetworkRows {
  /** By network ID. An entry is set only when it differs. */
  readonly placed = new WatchedMap<PlacedNetwork>()
  readonly #state: NodeState
  readonly #editor: TableEditor
  readonly #stale = new Set<string>()
  /** Row numbers of removed networks. */
  readonly #free: number[] = []
  /** By network ID. */
  readonly #portCounts = new Map<string, number>()
  #underlayMtu = 0
  #underlayAddress = ''

  constructor(state: NodeState, editor: TableEditor) {
    this.#state = state
    this.#editor = editor
    state.networks.watch(id => this.#stale.add(id))
    state.watch('link', () => this.#touchAll())
    state.watch('pathMtu', () => this.#touchAll())
    state.watch('hasIpv6Nodes', () => this.#touchAll())
    state.vteps.watch(() => this.#touchAll())
  }

  /** Ports take room from the learned addresses of their network. */
  countPort(id: string, more: 1 | -1): void {
    const count = (this.#portCounts.get(id) ?? 0) + more
    if (count === 0) this.#portCounts.delete(id)
    else this.#portCounts.set(id, count)
    if (this.placed.has(id)) this.#place(id)
  }

  update(underlayMtu: number, underlayAddress = ''): void {
    if (underlayMtu !== this.#underlayMtu || underlayAddress !== this.#underlayAddress) this.#touchAll()
    this.#underlayAddress = underlayAddress
    this.#underlayMtu = underlayMtu
    for (const id of this.#stale) {
      const index = this.placed.get(id)?.index
      if (this.#state.networks.get(id) !== undefined || index === undefined) continue
      this.#editor.setNetwork(index, null)
      this.#free.push(index)
      this.placed.delete(id)
    }
    for (const id of drain(this.#stale)) this.#place(id)
  }

  #touchAll(): void {
    for (const id of this.placed.keys()) this.#stale.add(id)
  }

  #place(id: string): void {
    const { link, networks, pathMtu } = this.#state
    const network = networks.get(id)
    if (network === undefined) return
    const { encrypted: isSealed = false, gateway, mtu, scope, vni } = network
    const before = this.placed.get(id)
    const placed = { index: before?.index ?? this.#free.pop() ?? this.placed.size, vni, isSealed,
      strict: link !== null && scope === 'swarm', isIngress: vni === VNI_INGRESS }
    this.#editor.setNetwork(placed.index, { ...placed, gateway: parseIpv4(gateway),
      ipv6: ipv6Words(placed.isIngress ? { ...network, subnet6: INGRESS_SUBNET6 } : network),
      mtu: networkMtu(mtu, this.#underlayMtu, pathMtu, isSealed,
        hasIpv6Vteps(this.#state, this.#underlayAddress, network)),
      learnedMax: FDB_NETWORK_MAX - (this.#portCounts.get(id) ?? 0) })
    if (!isDeepStrictEqual(placed, before)) this.placed.set(id, placed)
  }
}
