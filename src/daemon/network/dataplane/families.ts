// Which address family of the underlay reaches a VTEP.
import { familyOf } from '../../../base/ip.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { NetworkRecord } from '../../store/state.ts'

export type NetworkKind = Pick<NetworkRecord, 'id' | 'scope' | 'encrypted'>
type Addresses = Readonly<{ address: string; address6?: string | undefined }>

/** This node's address in the family of `peer`, if it has one. */
export function sourceFor({ address, address6 }: Addresses, peer: string): string | undefined {
  return familyOf(peer) === familyOf(address) ? address : familyOf(peer) === 6 ? address6 : undefined
}

/**
 * Whether the MTU of a network must leave room for an outer IPv6 header. One IPv6-only node decides that for the whole
 * cluster, so that all nodes have the same MTU.
 */
export function hasIpv6Vteps(state: NodeState, address: string, { encrypted, id, scope }: NetworkKind): boolean {
  if (familyOf(address) === 6 || (scope === 'swarm' && state.hasIpv6Nodes)) return true
  return encrypted !== true && state.vteps.size > 0
    && state.vteps.list().some(vtep => familyOf(vtep.address) === 6 && (vtep.network ?? id) === id)
}
