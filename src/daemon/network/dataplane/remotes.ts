// The VTEPs and the endpoints of other nodes in the forwarding tables. A node is a VTEP of the networks in which it has
// endpoints, so that flooded frames go to no other.
import { MultiMap } from '../../../base/multi-map.ts'
import { parseIpv4, parseMac } from '../../../base/text.ts'
import { supports } from '../../../cluster/features/level.ts'
import { permittedRanges } from '../../../cluster/networks/permitted.ts'
import { LimitError } from '../../../base/errors.ts'
import type { TableEditor } from '../../../path/fib/editor.ts'
import { MEMBERS_MAX } from '../../../path/fib/image.ts'
import type { MemberRow, RemoteRow } from '../../../path/fib/rows.ts'
import { vtepNumber, vtepText } from '../../../path/vtep-numbers.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { Known } from '../../store/records/records.ts'
import { type NodeRow, ownerOf } from '../../store/records/shapes.ts'
import type { NetworkRecord, VtepRecord } from '../../store/state.ts'
import { drain, presence, watchRows } from '../directory/sources.ts'
import type { NetworkRows } from './networks.ts'
import type { TrafficTable } from '../../../overlay/workers/traffic.ts'

/** The bit of a multicast MAC, in its upper 16 bits. */
const GROUP = 0x0100

/** `vtep` is the key of its VTEP: "NETWORK ADDRESS". */
type Remote = RemoteRow & Readonly<{ key: string; vtep: string; node: Known<NodeRow>; promiscuous: boolean }>

type Parts = Readonly<{
  state: NodeState
  editor: TableEditor
  networks: NetworkRows['placed']
  traffic: TrafficTable
  /** This node completes inner checksums. The offload is used if both sides do. */
  remoteChecksum: boolean
}>

export class RemoteRows {
  readonly #parts: Parts
  /** By the key of the endpoint. */
  readonly #remotes = new Map<string, Remote>()
  readonly #behind = new MultiMap<string, Remote>()
  /** Keys of endpoint rows. */
  readonly #ofNode = new MultiMap<string, string>()
  readonly #inNetwork = new MultiMap<string, string>()
  readonly #damaged = new Set<string>()
  readonly #stale = new Set<string>()
  /** VTEPs by their keys: those that were added by hand, those in the tables, and those that found no room. */
  #named = new Map<string, MemberRow>()
  readonly #members = new Set<string>()
  readonly #waiting = new Set<string>()
  #isNamedStale = true

  constructor(parts: Parts) {
    const { networks, state } = parts
    this.#parts = parts
    const touch = (keys: readonly string[]): void => {
      for (const key of keys) this.#stale.add(key)
      this.#isNamedStale = true
    }
    watchRows(state, ({ endpoints }) => endpoints, presence(({ network }, isPresent, key) => {
      this.#ofNode.toggle(ownerOf(key), key, isPresent)
      this.#inNetwork.toggle(network, key, isPresent)
      this.#stale.add(key)
    }))
    watchRows(state, ({ nodes }) => nodes, id => touch(this.#ofNode.get(id)))
    watchRows(state, ({ dataAddresses }) => dataAddresses, id => touch(this.#ofNode.get(id)))
    networks.watch(id => touch(this.#inNetwork.get(id)))
    state.vteps.watch(() => touch([]))
  }

  /** VTEPs for which there is no room, and endpoints with a multicast MAC. */
  get leftOut(): { members: number; damaged: number } {
    return { members: this.#waiting.size, damaged: this.#damaged.size }
  }

  /** The endpoints in the tables, by the keys of their rows. */
  endpoints(): { key: string; node: string; vtep: string }[] {
    return [...this.#remotes.values()].filter(({ vtep }) => this.#members.has(vtep))
      .map(({ key, member, node }) => ({ key, node: node.name, vtep: vtepText(member) }))
  }

  /** The VTEPs in the tables. `node` and `endpoints` are null for a static one. */
  vteps(): (Pick<VtepRecord, 'address' | 'port' | 'remoteChecksum'>
    & { network: string; node: string | null; endpoints: number | null })[] {
    return [...this.#members].map(key => {
      const [network = '', address = ''] = key.split(' ')
      const { port, remoteChecksum } = this.#memberOf(key)!
      const behind = this.#behind.get(key)
      return { address, port, network, remoteChecksum: remoteChecksum === true, node: behind[0]?.node.name ?? null,
        endpoints: behind.length === 0 ? null : behind.length }
    })
  }

  update(): void {
    const vteps = new Set<string>()
    const remotes = new Set(drain(this.#stale))
    for (const key of remotes) {
      const [before, after] = [this.#remotes.get(key), this.#remoteOf(key)]
      if (after === undefined) this.#remotes.delete(key)
      else this.#remotes.set(key, after)
      for (const remote of [before, after]) {
        if (remote === undefined) continue
        this.#behind.toggle(remote.vtep, remote, remote === after)
        vteps.add(remote.vtep)
      }
    }
    if (this.#isNamedStale) {
      const before = this.#named
      this.#named = this.#namedMembers()
      for (const key of [...before.keys(), ...this.#named.keys()]) vteps.add(key)
    }
    this.#isNamedStale = false
    for (const vtep of this.#placeMembers(vteps)) for (const { key } of this.#behind.get(vtep)) remotes.add(key)
    for (const key of remotes) this.#parts.editor.setRemote(key, this.#remotes.get(key) ?? null)
  }

  /** Returns the VTEPs that have entered or left the tables. Those added by hand always get room. */
  #placeMembers(keys: ReadonlySet<string>): string[] {
    const moved: string[] = []
    const put = (key: string, row: MemberRow | null): void => {
      if (this.#members.has(key) !== (row !== null)) moved.push(key)
      this.#waiting.delete(key)
      this.#write(key, row)
    }
    for (const key of keys) {
      const row = this.#memberOf(key)
      if (row === null || this.#members.has(key)) put(key, row)
      else this.#waiting.add(key)
    }
    for (const key of keys) {
      if (!this.#named.has(key) || this.#members.has(key)) continue
      const evicted = this.#members.size < MEMBERS_MAX ? null : [...this.#members].find(one => !this.#named.has(one))
      if (evicted === undefined) break
      if (evicted !== null) {
        put(evicted, null)
        this.#waiting.add(evicted)
      }
      put(key, this.#memberOf(key))
    }
    for (const key of this.#waiting) {
      if (this.#members.size >= MEMBERS_MAX) break
      put(key, this.#memberOf(key))
    }
    return moved
  }

  #write(key: string, row: MemberRow | null): void {
    const { editor, networks, traffic } = this.#parts
    if (row === null) {
      this.#members.delete(key)
      traffic.release(key)
      return editor.setMember(key, null)
    }
    const network = key.slice(0, key.lastIndexOf(' '))
    this.#members.add(key)
    editor.setMember(key, { ...row, traffic: traffic.take(key, networks.get(network)!.vni, row.address) })
  }

  #memberOf(key: string): MemberRow | null {
    const behind = this.#behind.get(key)
    if (behind.length === 0) return this.#named.get(key) ?? null
    // Two nodes have the same address while one replaces the other.
    const { member: address, network, node } = behind.reduce((a, b) => b.node.stamp > a.node.stamp ? b : a)
    return { network, address, port: node.port, remoteChecksum: node.remoteChecksum && this.#parts.remoteChecksum,
      promiscuous: behind.some(one => one.promiscuous), marksPartial: true,
      takesMarks: supports(node, 'packetMarks') }
  }

  #remoteOf(key: string): Remote | undefined {
    const row = this.#parts.state.link?.records.endpoints.get(key)
    const node = this.#otherNode(ownerOf(key))
    const network = this.#parts.networks.get(row?.network ?? '')
    this.#damaged.delete(key)
    if (row === undefined || row.hidden || node === undefined || network?.strict !== true) return undefined
    const [macHigh, macLow] = parseMac(row.mac)
    if ((macHigh & GROUP) !== 0) return void this.#damaged.add(key)
    const vtep = this.#vtepOf(ownerOf(key))!
    // The row that was written first gets the address.
    return { key, node, vtep: `${row.network} ${vtep}`, network: network.index, macHigh, macLow,
      address: parseIpv4(row.address), member: vtepNumber(vtep), promiscuous: row.promiscuous,
      permit: row.permitted && !network.isIngress
        ? { listed: permittedRanges(row.permitted, this.#parts.state.networks.get(row.network)!) } : undefined,
      rank: row.stamp.toString(16).padStart(20, '0') + key }
  }

  #otherNode(id: string): Known<NodeRow> | undefined {
    const { link } = this.#parts.state
    const node = id === link?.nodeId ? undefined : link?.records.nodes.get(id)
    return node?.hidden === false ? node : undefined
  }

  /** In the address family that the two nodes use. */
  #vtepOf(id: string): string | undefined {
    return this.#otherNode(id) && this.#parts.state.link!.records.dataAddresses.get(id)!.advertised
  }

  /** In a network of the cluster, a node is what the cluster says, even if it was also added by hand. */
  #namedMembers(): Map<string, MemberRow> {
    const { networks, state } = this.#parts
    const vteps = state.vteps.list()
    if (vteps.length === 0) return new Map()
    const nodes = new Set(Array.from(state.link?.records.nodes.keys() ?? [], id => this.#vtepOf(id)))
    const foreign = vteps.filter(({ address }) => !nodes.has(address))
    return new Map([...networks].flatMap(([id, { index, strict }]) =>
      vtepsOf(strict ? foreign : vteps, state.networks.get(id)!).map(({ address, port, remoteChecksum }) =>
        // A foreign VTEP does not announce what is behind it.
        [`${id} ${address}`,
          { network: index, address: vtepNumber(address), port, remoteChecksum, promiscuous: true }])))
  }
}

/** The VTEPs that serve a network. One that was added for it alone replaces one that was added for all networks. */
export function vtepsOf(vteps: readonly VtepRecord[], network: NetworkRecord): VtepRecord[] {
  if (network.encrypted === true) return [] // they have no keys
  if (network.bridge !== undefined) return []
  const own = vteps.filter(vtep => vtep.network === network.id)
  return [...own, ...vteps.filter(vtep => vtep.network === null
    && !own.some(({ address }) => address === vtep.address))]
}

/** @throws LimitError when the tables would be larger than the packet workers' */
export function checkMembers(networkCount: number, vteps: readonly VtepRecord[]): void {
  const shared = vteps.filter(vtep => vtep.network === null).length
  if (shared * networkCount + vteps.length - shared <= MEMBERS_MAX) return
  throw new LimitError(`the number of VTEP and network pairs would exceed the limit of ${MEMBERS_MAX}; `
    + 'add VTEPs to individual networks with --network')
}
