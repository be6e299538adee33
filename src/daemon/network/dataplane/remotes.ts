// Translates the gossiped endpoints of other nodes into the overlay's Remote values, and the VTEPs that users have
// added into its static VTEPs.
import { LimitError } from '../../../base/errors.ts'
import { MultiMap } from '../../../base/multi-map.ts'
import { drain } from '../../../base/watched-map.ts'
import { supports } from '../../../cluster/features/level.ts'
import { permittedRanges } from '../../../cluster/networks/permitted.ts'
import type { Forwarding } from '../../../overlay/forwarding/forwarding.ts'
import { type Remote, type StaticVtep, type Vtep, vtepKey } from '../../../overlay/forwarding/values.ts'
import { MEMBERS_MAX } from '../../../path/fib/image.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import type { NodeState } from '../../store/node-state.ts'
import { ownerOf } from '../../store/records/shapes.ts'
import type { NetworkRecord, VtepRecord } from '../../store/state.ts'
import { presence, watchRows } from '../directory/sources.ts'

/** `node` and `endpoints` are null for a static VTEP. */
type VtepEntry = Pick<VtepRecord, 'address' | 'port' | 'remoteChecksum'> & { network: string; node: string | null;
  endpoints: number | null }

export class RemoteValues {
  readonly #state: NodeState
  readonly #forwarding: Forwarding
  readonly #remoteChecksum: boolean
  /** By node ID. The remotes of a node share one value. */
  readonly #vteps = new Map<string, Vtep>()
  /** Keys of endpoint rows. */
  readonly #ofNode = new MultiMap<string, string>()
  readonly #inNetwork = new MultiMap<string, string>()
  readonly #stale = new Set<string>()
  #areStaticVtepsStale = true

  /** @param remoteChecksum this node completes inner checksums; the offload is used if both sides do */
  constructor(state: NodeState, forwarding: Forwarding, remoteChecksum: boolean) {
    this.#state = state
    this.#forwarding = forwarding
    this.#remoteChecksum = remoteChecksum
    const touch = (keys: readonly string[]): void => {
      for (const key of keys) this.#stale.add(key)
      this.#areStaticVtepsStale = true
    }
    const touchNode = (id: string): void => {
      this.#vteps.delete(id)
      touch(this.#ofNode.get(id))
    }
    watchRows(state, ({ endpoints }) => endpoints, presence(({ network }, isPresent, key) => {
      this.#ofNode.toggle(ownerOf(key), key, isPresent)
      this.#inNetwork.toggle(network, key, isPresent)
      this.#stale.add(key)
    }))
    watchRows(state, ({ nodes }) => nodes, touchNode)
    watchRows(state, ({ dataAddresses }) => dataAddresses, touchNode)
    forwarding.placedNetworks.watch(id => touch(this.#inNetwork.get(id)))
    state.vteps.watch(() => touch([]))
  }

  /** The endpoints in the tables, by the keys of their rows. */
  endpoints(): { key: string; node: string; vtep: string }[] {
    return this.#forwarding.reachableRemotes()
      .map(([key, { vtep }]) => ({ key, node: vtep.name!, vtep: vtepText(vtepNumber(vtep.address)) }))
  }

  /** The VTEPs in the tables. */
  vteps(): VtepEntry[] {
    return this.#forwarding.members().map(({ network, remotes, vtep: { address, name, port, remoteChecksum } }) => (
      { address, port, network, remoteChecksum: remoteChecksum === true, node: name ?? null,
        endpoints: remotes === 0 ? null : remotes }
    ))
  }

  update(): void {
    const { remotes, staticVteps } = this.#forwarding
    for (const key of drain(this.#stale)) remotes.put(key, this.#remoteOf(key))
    if (!this.#areStaticVtepsStale) return
    this.#areStaticVtepsStale = false
    staticVteps.clear()
    for (const vtep of this.#staticVteps()) staticVteps.set(vtepKey(vtep.network, vtep.address), vtep)
  }

  /** Only the networks of the cluster are strict, and only they have remotes. */
  #remoteOf(key: string): Remote | undefined {
    const row = this.#state.link?.records.endpoints.get(key)
    if (row === undefined || row.hidden) return undefined
    const { address, mac, network, permitted, promiscuous, stamp } = row
    const placed = this.#forwarding.placedNetworks.get(network)
    const vtep = this.#vtepOf(ownerOf(key))
    if (placed?.strict !== true || vtep === undefined) return undefined
    const permit = permitted && !placed.isIngress
      ? { listed: permittedRanges(permitted, this.#state.networks.get(network)!) } : undefined
    // The row that was written first gets the address.
    return { network, mac, address, vtep, promiscuous, permit, rank: stamp.toString(16).padStart(20, '0') + key }
  }

  /** Undefined for this node, and for one that is down or unknown. */
  #vtepOf(id: string): Vtep | undefined {
    const { link } = this.#state
    const node = link?.records.nodes.get(id)
    if (link === null || id === link.nodeId || node?.hidden !== false) return undefined
    if (!this.#vteps.has(id)) {
      // Two nodes have the same address while one replaces the other, so the newer row must win.
      this.#vteps.set(id, { address: link.records.dataAddresses.get(id)!.advertised, port: node.port, name: node.name,
        version: node.stamp, remoteChecksum: node.remoteChecksum && this.#remoteChecksum, marksPartial: true,
        takesMarks: supports(node, 'packetMarks') })
    }
    return this.#vteps.get(id)
  }

  /** In a network of the cluster, a node is never a static VTEP, even if a user has added its address as one. */
  #staticVteps(): StaticVtep[] {
    const { link, networks } = this.#state
    const vteps = this.#state.vteps.list()
    if (vteps.length === 0) return []
    const nodes = new Set(Array.from(link?.records.nodes.keys() ?? [], id => this.#vtepOf(id)?.address))
    const foreign = vteps.filter(({ address }) => !nodes.has(address))
    return [...this.#forwarding.placedNetworks].flatMap(([network, { strict }]) =>
      vtepsOf(strict ? foreign : vteps, networks.get(network)!)
        .map(({ address, port, remoteChecksum }) => ({ network, address, port, remoteChecksum }))
    )
  }
}

/** The VTEPs that serve a network. One that was added for it alone replaces one that was added for all networks. */
export function vtepsOf(vteps: readonly VtepRecord[], network: NetworkRecord): VtepRecord[] {
  if (network.encrypted === true) return [] // they have no keys
  if (network.bridge !== undefined) return []
  const own = vteps.filter(vtep => vtep.network === network.id)
  return [...own, ...vteps.filter(vtep =>
    vtep.network === null
    && !own.some(({ address }) => address === vtep.address)
  )]
}

/** @throws LimitError when the tables would be larger than the packet workers' */
export function checkMembers(networkCount: number, vteps: readonly VtepRecord[]): void {
  const shared = vteps.filter(vtep => vtep.network === null).length
  if (shared * networkCount + vteps.length - shared <= MEMBERS_MAX) return
  throw new LimitError(`the number of VTEP and network pairs would exceed the limit of ${MEMBERS_MAX}; `
    + 'add VTEPs to individual networks with --network')
}
