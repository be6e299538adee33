// Networks that are running out of addresses, and what that means for this node. For `join`, `status` and `doctor`.
import { parseAddress, parsePrefix } from '../../../base/ip.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { capacityOf } from '../../../cluster/networks/ipam.ts'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { leaseKey } from '../../../cluster/services/rows.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { networkIdOf } from '../../store/records/shapes.ts'
import type { Needs } from '../parts.ts'
import type { NetworkView } from './views.ts'

export const REPLACE_INGRESS = `tapmesh network create --ingress --replace --subnet CIDR ${INGRESS_NETWORK}`

const INGRESS_ID = networkIdOf(INGRESS_NETWORK)

type Link = Pick<ClusterLink, 'nodeId' | 'records'>

export function lacksIngressAddress({ nodeId, records: { leases, networks } }: Link): boolean {
  return networks.has(INGRESS_ID) && !isHeld(leases.get(leaseKey(INGRESS_ID, { kind: 'node', node: nodeId })))
}

/** Why this node serves no published port, a semicolon and the fix; nothing if it has an address or is about to get one. */
export function ingressFaults({ clock, config }: Needs<'clock' | 'config'>, link: Link): string[] {
  if (!lacksIngressAddress(link)) return []
  const { leaseBook, networks } = link.records
  const { subnet } = networks.get(INGRESS_ID)!
  const { capacity, resting, used } = leaseBook.usageOf(INGRESS_ID, clock.wallMs(), config.addresses.restSeconds * 1000)
  if (used + resting < capacity) return []
  return [`this node serves no published port, because the ingress network (${subnet}) has no free address `
    + `for it; on a manager, specify a larger subnet: ${REPLACE_INGRESS}`]
}

/** @returns `range`, the addresses from which the network allocates, and how many of them are in use */
export function addressUsage({ clock, state }: Needs<'clock' | 'state'>,
  network: NetworkView): { range: string; used: number; capacity: number } {
  const { endpoints, exposure, id, ipRange, reserved = {}, scope, subnet } = network
  if (scope === 'swarm' && state.link !== null) {
    return { range: ipRange ?? subnet, ...state.link.records.leaseBook.usageOf(id, clock.wallMs(), 0) }
  }
  const range = parsePrefix(ipRange ?? subnet)
  const taken = new Set([...endpoints.map(({ address }) => address), ...Object.values(reserved), exposure?.address])
  const used = [...taken].filter(one => one != null && one !== network.gateway && range.contains(parseAddress(one)))
  return { range: String(range), used: used.length,
    capacity: Math.min(capacityOf(parsePrefix(subnet)), Number(range.size)) }
}
