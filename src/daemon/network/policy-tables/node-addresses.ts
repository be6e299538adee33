// What an ipBlock of a NetworkPolicy means for other nodes. Their own connections, and those of the NodePort clients
// that they forward, arrive from their addresses in the pod network. Users know a node by its node IP instead, and a
// block for the pod network must not admit outside clients. So such a source matches if the node IP does.
import { IpAddress, parseIpPrefix, type Prefix } from '../../../base/ip.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import type { AddressSelector, Direction } from '../../../cluster/policy/spec.ts'
import { matchesTranslatedClients } from '../../../cluster/policy/translated.ts'
import type { RulePeer } from '../../../path/policy/rows.ts'
import type { NodeState } from '../../store/node-state.ts'
import { type EndpointRow, isHostRow, ownerOf } from '../../store/records/shapes.ts'
import { watchRows } from '../directory/sources.ts'
import { hostPrefix } from '../endpoints/destinations.ts'

/** Both of one family, in which the node may have no IP. */
type Host = Readonly<{ inNetwork: Prefix; nodeIp: IpAddress | undefined }>

export class NodeAddresses {
  readonly #state: NodeState
  readonly #rows = new Map<string, EndpointRow>()
  #hosts: Host[] | null = null

  constructor(state: NodeState, onChange: () => void) {
    this.#state = state
    const touch = (): void => {
      if (this.#hosts !== null) onChange()
      this.#hosts = null
    }
    state.networks.watch(touch)
    watchRows(state, ({ nodes }) => nodes, touch)
    watchRows(state, ({ endpoints }) => endpoints, (key, row) => {
      if (row !== undefined && isHostRow(row) && !row.hidden) this.#rows.set(key, row)
      else if (!this.#rows.delete(key)) return
      touch()
    })
  }

  peersOf(selector: AddressSelector, direction: Direction): RulePeer[] {
    const [cidr, except] = [parseIpPrefix(selector.cidr), (selector.except ?? []).map(text => parseIpPrefix(text))]
    if (direction === 'egress' || matchesTranslatedClients(selector)) return [{ kind: 'cidr', cidr, except }]
    const matches = (address: IpAddress | undefined): boolean =>
      address !== undefined && cidr.contains(address) && !except.some(hole => hole.contains(address))
    const [added, removed]: [RulePeer[], Prefix[]] = [[], []]
    for (const { inNetwork, nodeIp } of this.#hosts ??= this.#list()) {
      if (matches(nodeIp) === matches(inNetwork.first)) continue
      if (matches(nodeIp)) added.push({ kind: 'cidr', cidr: inNetwork, except: [] })
      // A block of exactly that address means that node.
      else if (cidr.length < inNetwork.length) removed.push(inNetwork)
    }
    return [{ kind: 'cidr', cidr, except: [...except, ...removed] }, ...added]
  }

  #list(): Host[] {
    const { link, networks } = this.#state
    return [...this.#rows].flatMap(([key, { address, network: id }]) => {
      const [node, network] = [link?.records.nodes.get(ownerOf(key)), networks.get(id)]
      const ips = [node?.address, node?.address6].flatMap(text => IpAddress.tryParse(text ?? '') ?? [])
      return [address, (network && ipv6Of(network, address)) ?? []].flat().map(text => parseIpPrefix(hostPrefix(text)))
        .map(inNetwork => ({ inNetwork, nodeIp: ips.find(({ family }) => family === inNetwork.first.family) }))
    })
  }
}
