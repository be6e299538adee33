// The addresses that each other node uses with this one, for the firewall rules that tapmesh checks and suggests.
import { type Family, familyOf, parseIp } from '../../../base/ip.ts'
import type { NodeState } from '../../store/node-state.ts'
import { meshAddressOf } from '../../store/records/addresses.ts'
import type { NodeRow } from '../../store/records/shapes.ts'

type State = Pick<NodeState, 'link' | 'vteps'>

/** @param own the underlay address of this node */
export function tunnelPeers(state: State, own: string, family: Family): string[][] {
  const vteps = state.vteps.list().map(one => [one.address])
  return inFamily([...ofOtherNodes(state, node => node.address), ...vteps], own, family)
}

export function gossipPeers(state: State, own: string, family: Family): string[][] {
  return inFamily(ofOtherNodes(state, node => meshAddressOf(node).host), own, family)
}

/** The private address of a node behind NAT counts only once it is in use: at another site, any host may have it. */
function ofOtherNodes({ link }: State, advertisedOf: (node: NodeRow) => string): string[][] {
  return [...link?.records.nodes ?? []].filter(([id]) => id !== link?.nodeId).map(([id, node]) => {
    const current = link?.records.dataAddresses.get(id)?.current
    return [advertisedOf(node), node.address6 ?? [], current === undefined || current === node.address ? [] : current]
      .flat()
  })
}

/** Two nodes that both have IPv4 use it. */
function inFamily(peers: readonly string[][], own: string, family: Family): string[][] {
  const usedWith = (addresses: readonly string[]): Family =>
    familyOf(own) === 4 && addresses.some(address => familyOf(address) === 4) ? 4 : 6
  return peers.filter(addresses => usedWith(addresses) === family)
    .map(addresses => [...new Set(addresses)].filter(address => familyOf(address) === family))
    .filter(addresses => addresses.length > 0)
    .sort(([a], [b]) => parseIp(a!).compare(parseIp(b!)))
}
