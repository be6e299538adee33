// Load balancing on this node as people see it: what stands in the forwarding tables, and the flows that
// the workers keep in shared memory.
import { NotFoundError } from '../../../base/errors.ts'
import { IpAddress } from '../../../base/ip.ts'
import { formatIpv4, parseIpv4 } from '../../../base/text.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { LOCALITIES } from '../../../cluster/services/spec/nearest.ts'
import { portFamily } from '../../../cluster/services/spec/port-claims.ts'
import { isShortId } from '../../../cluster/services/task-names.ts'
import { PHASE_NAMES } from '../../../path/conntrack/memory.ts'
import { type FlowRow, flowsInUse, flowsOfBackend, makeFlowRows } from '../../../path/conntrack/rows.ts'
import { PROTOCOL_TCP } from '../../../wire/ipv4.ts'
import { steeredRanges } from '../ingress/steered-ports.ts'
import type { Needs } from '../parts.ts'
import type { Balanced } from '../dataplane/services.ts'
import type { BackendView, BalancedView, FlowsView, FlowView, LbRuleView } from './views.ts'

type Parts = Needs<'state' | 'plane'>

const WILDCARDS = { ipv4: '0.0.0.0', ipv6: '::', both: '*' } as const

export function makeLb(parts: Parts) {
  return {
    services: () => parts.plane.balancing.all.map(one => balancedView(parts, one))
      .sort((a, b) => a.mark - b.mark),
    rules: () => parts.plane.balancing.all.flatMap(one => rulesOf(parts, one))
      .sort((a, b) => a.mark - b.mark),
    flows: (service: string | undefined, most: number) => flowsOf(parts, service, most),
  }
}

/** Open connections through this node to the task of this name, in all its networks. */
export function flowsTo({ plane: { balancing, datapath } }: Parts, task: string): number {
  return balancing.all.flatMap(({ row, service }) => {
    const addresses = new Set(service.tasks.filter(({ name }) => name === task)
      .map(({ address }) => parseIpv4(address)))
    return row.backends.filter(({ address }) => addresses.has(address))
  }).reduce((sum, { id }) => sum + flowsOfBackend(datapath.flows, id).active, 0)
}

function rulesOf(parts: Parts, { mark, row, networkId, service, ports }: Balanced): LbRuleView[] {
  const rest = { network: networkName(parts, networkId), mark, service: service.name }
  const vips = [addressText(row.address), ipv6Text(parts, networkId, row.address)]
  return [
    ...steeredRanges(ports).map(({ protocol, first, last, hostIp, family }): LbRuleView => ({ kind: 'published',
      address: hostIp ?? WILDCARDS[family ?? 'both'], family: portFamily({ family, hostIp }), protocols: protocol,
      ports: first === last ? String(first) : `${first}-${last}`,
      ...rest })),
    ...vips.flatMap((address): LbRuleView[] =>
      address ? [{ kind: 'vip', address, protocols: 'tcp,udp', ports: 'all', ...rest }] : []),
  ]
}

function balancedView(parts: Parts, { mark, row, networkId, service }: Balanced): BalancedView {
  const names = new Map(service.tasks.map(task => [task.address, task]))
  const { nearest } = service
  const inUse = parts.plane.publisher.distanceInUse(row.mark)
  const hasTrusted = row.backends.some(({ isDoubtful, weight }) => weight > 0 && isDoubtful !== true)
  const present = row.backends.filter(({ address }) => service.awaited?.includes(formatIpv4(address)) !== true)
  const backends = present.map(({ id, address, distance, isDoubtful, weight }): BackendView => {
    const isAvoided = (distance ?? 0) > inUse || (isDoubtful === true && hasTrusted)
    const task = names.get(formatIpv4(address))
    const node = task?.node ?? ''
    const address6 = ipv6Text(parts, networkId, address)
    return {
      task: task?.name ?? '', node: parts.state.link?.records.nodes.get(node)?.name ?? node,
      address: formatIpv4(address), ...address6 !== null && { address6 }, weight: isAvoided ? 0 : weight,
      ...distance !== undefined && { locality: LOCALITIES[distance] },
      ...flowsOfBackend(parts.plane.datapath.flows, id),
    }
  })
  const vip6 = ipv6Text(parts, networkId, row.address)
  return {
    mark, service: service.name, network: networkName(parts, networkId),
    vip: addressText(row.address), ...vip6 !== null && { vip6 }, scheduler: row.scheduler, ...nearest && { nearest },
    backends,
  }
}

/** At most `most` flows, of one service or of all. @throws NotFoundError no such service is balanced here */
function flowsOf(parts: Parts, which: string | undefined, most: number): FlowsView {
  const all = parts.plane.balancing.all
  const wanted = all.filter(({ service }) => which === undefined || service.name === which
    || isShortId(which, service.id))
  if (which !== undefined && wanted.length === 0) {
    throw new NotFoundError(`service "${which}" not found in the load balancer of this node; `
      + 'run `tapmesh lb ls`', { service: which })
  }
  const byMark = new Map(wanted.map(one => [one.row.mark, one]))
  const rows = makeFlowRows(parts.plane.datapath.flows, mark => byMark.has(mark), most)
  return {
    flows: rows.map(row => flowView(parts, row, byMark.get(row.mark)!)),
    ...flowsInUse(parts.plane.datapath.flows),
  }
}

function flowView(parts: Parts, row: FlowRow, { mark, networkId, service }: Balanced): FlowView {
  const { ipv6 } = row
  const backend6 = ipv6?.isTranslated === false ? ipv6Text(parts, networkId, row.backend) : null
  return {
    protocol: row.protocol === PROTOCOL_TCP ? 'tcp' : 'udp',
    service: service.name, network: networkName(parts, networkId), mark,
    client: `${hostText(row.client, ipv6?.client)}:${row.clientPort}`,
    vip: `${hostText(row.virtual, ipv6?.virtual)}:${row.virtualPort}`,
    backend: `${backend6 === null ? formatIpv4(row.backend) : `[${backend6}]`}:${row.backendPort}`,
    sourcePort: row.sourcePort, state: PHASE_NAMES[row.phase]!, idleMs: row.idleSeconds * 1000,
  }
}

/** An address as it is written before ":PORT". */
function hostText(ipv4: number, ipv6: bigint | undefined): string {
  return ipv6 === undefined ? formatIpv4(ipv4) : `[${new IpAddress(6, ipv6).toString()}]`
}

/** The IPv6 address that goes with `address`; null in an IPv4-only network. */
function ipv6Text(parts: Parts, networkId: string, address: number | null): string | null {
  const network = parts.state.networks.get(networkId)
  return network === undefined || address === null ? null : ipv6Of(network, formatIpv4(address))
}

function networkName(parts: Parts, id: string): string {
  return parts.state.networks.get(id)?.name ?? id
}

function addressText(address: number | null): string {
  return address === null ? '' : formatIpv4(address)
}
