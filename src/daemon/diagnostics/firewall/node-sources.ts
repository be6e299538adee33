// The addresses from which the other nodes send to this one, for the firewall rules that tapmesh suggests.
import { type Family, familyOf, parseIp } from '../../../base/ip.ts'
import type { NodeState } from '../../store/node-state.ts'
import { meshAddressOf } from '../../store/records/addresses.ts'
import type { NodeRow } from '../../store/records/shapes.ts'

type State = Pick<NodeState, 'link' | 'vteps'>

export function tunnelSources(state: State, family: Family): string[] {
  return ofFamily(family, [...ofOtherNodes(state, node => node.address), ...state.vteps.list().map(one => one.address)])
}

export function gossipSources(state: State, family: Family): string[] {
  return ofFamily(family, ofOtherNodes(state, node => meshAddressOf(node).host))
}

/** The private address of a node behind NAT counts only once it is in use: at another site, any host may have it. */
function ofOtherNodes({ link }: State, advertisedOf: (node: NodeRow) => string): string[] {
  return [...link?.records.nodes ?? []].filter(([id]) => id !== link?.nodeId).flatMap(([id, node]) => {
    const current = link?.records.dataAddresses.get(id)?.current
    return [advertisedOf(node), node.address6 ?? [], current === undefined || current === node.address ? [] : current]
      .flat()
  })
}

function ofFamily(family: Family, addresses: readonly string[]): string[] {
  return [...new Set(addresses)].filter(address => familyOf(address) === family)
    .sort((a, b) => parseIp(a).compare(parseIp(b)))
}
