// The connections to this node's tasks that can continue through the new holder of a floating address. Pure.
import { familyOf, IpAddress, ipv6Problem, parseIp } from '../../../base/ip.ts'
import { isHeld } from '../../../cluster/leases/allocator.ts'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { MOVED_FLOWS_MAX, type Request, type Response } from '../../../cluster/rpc/calls.ts'
import { leaseKey, type PublishedPort } from '../../../cluster/services/rows.ts'
import { accepts } from '../../../cluster/services/spec/port-claims.ts'
import { type EstablishedFlow, establishedFlows } from '../../../path/conntrack/established.ts'
import type { Shard } from '../../../path/conntrack/memory.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { networkIdOf } from '../../store/records/shapes.ts'
import type { Balanced } from '../dataplane/services.ts'

export type NodeFlows = Readonly<{
  self: string
  records: Pick<ClusterRecords, 'leases' | 'nodes'>
  balanced: readonly Balanced[]
  shards: readonly Shard[]
}>

/** The ports on `address` whose connections any node leads to the same task, under the same client address. */
export function movablePorts({ ports, service }: Balanced, address: string): PublishedPort[] {
  const family = familyOf(address)
  if (service.scheduler !== 'maglev' || service.nearest !== undefined) return []
  if (family === 6 && service.isDualStack !== true) return []
  return ports.filter(port =>
    port.protocol === 'tcp' && port.mode === 'ingress' && port.source === 'preserve' && accepts(port, family)
    && (port.hostIp ?? address) === address
  )
}

/**
 * One page of the connections that may have been made to the address through another node than `holder`.
 *
 * A flow that another node relays records that node, but not the address and port that the client has called. Such a
 * flow is therefore listed once for each port that leads to its target, even if the client has called another address.
 */
export function movableConnections({ balanced, records, self, shards }: NodeFlows, holder: string,
  { address, from, previous }: Request<'moved-connections'>): Response<'moved-connections'> {
  const services = new Map(balanced.flatMap(one => {
    const ports = movablePorts(one, address)
    const backends = new Set(
      one.service.tasks.filter(({ node }) => node === self).map(task => wordOf(task.address)),
    )
    return ports.length === 0 ? [] : [[one.row.mark, { ports, backends }] as const]
  }))
  const isKnown = previous !== null && ingressAddressesOf(records, [previous]).length > 0
  const relays = ingressAddressesOf(records, (isKnown ? [previous] : [...records.nodes.keys()])
    .filter(node => node !== holder))
  const called = parseIp(address)
  const portsOf = (flow: EstablishedFlow): number[] => {
    const { backends, ports } = services.get(flow.mark) ?? {}
    if (ports === undefined || backends?.has(flow.backend) !== true) return []
    if (relays.includes(flow.virtual)) {
      return ports.filter(({ target }) => target === flow.backendPort).map(({ published }) => published)
    }
    // This node has held the address itself.
    const isDirect = (flow.ipv6?.virtual ?? BigInt(flow.virtual >>> 0)) === called.value
    return isDirect && holder !== self ? [flow.virtualPort] : []
  }
  const { flows, next } = establishedFlows(shards, new Set(services.keys()), from, MOVED_FLOWS_MAX)
  return { next, connections: flows.flatMap(flow => {
    const { ackOfBackend: acknowledgment, ackOfClient, clientPort, ipv6 } = flow
    if ((ipv6 === undefined ? 4 : 6) !== called.family) return []
    const client = new IpAddress(called.family, ipv6?.client ?? BigInt(flow.client >>> 0)).toString()
    if (ipv6Problem(client) !== null) return [] // a forged source must not invalidate this page
    return portsOf(flow).map(port => ({ client, clientPort, port, sequence: ackOfClient - 1 | 0, acknowledgment }))
  }) }
}

/** An IPv4 address as a flow stores it. */
function wordOf(address: string): number {
  return Number(parseIp(address).value) | 0
}

function ingressAddressesOf({ leases }: NodeFlows['records'], nodes: readonly string[]): number[] {
  return nodes.map(node => leases.get(leaseKey(networkIdOf(INGRESS_NETWORK), { kind: 'node', node })))
    .filter(isHeld).map(({ address }) => wordOf(address))
}
