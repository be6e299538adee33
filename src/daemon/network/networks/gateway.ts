// The gateway network of a node, which is shown among its networks as Docker shows docker_gwbridge.
import { ConflictError } from '../../../base/errors.ts'
import { HOSTNAME_DIGITS } from '../../../base/ids.ts'
import { parseIpPrefix, parsePrefix } from '../../../base/ip.ts'
import { DOCKER_GATEWAY } from '../../../cluster/networks/bridge.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { NetworkRecord, PlugRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import { addressesIn } from './plugs.ts'
import { leadOutsideByIpv6 } from '../endpoints/outside.ts'
import type { PlugView } from '../endpoints/views.ts'
import type { Needs } from '../parts.ts'
import { egressMtuOf, gateway6Of, gatewayOf } from './gateway-subnet.ts'
import type { NetworkView } from './views.ts'

type Parts = Needs<'state'>

/** The counterpart of Docker's docker_gwbridge. No other network may have the name. */
export const GATEWAY_NETWORK = 'tapmesh_gwbridge'

/** @param networks of the task */
export function plugView(plug: PlugRecord, wayOut: WayOutRecord, networks: readonly NetworkRecord[]): PlugView {
  const hasIpv6 = wayOut.hasIpv6 === true && leadOutsideByIpv6(networks)
  const bridge = networks.find(({ id }) => id === plug.bridge)
  const { 4: { address, gateway }, 6: own6 } = addressesIn(plug, wayOut, bridge)
  return {
    interface: plug.interface,
    address,
    mac: plug.mac,
    device: plug.device,
    network: bridge?.name ?? GATEWAY_NETWORK,
    prefix: parsePrefix(gateway.subnet).length,
    gateway: gateway.address,
    ...hasIpv6
      && { address6: own6.address, prefix6: parseIpPrefix(own6.gateway.subnet).length, gateway6: own6.gateway.address },
    mtu: bridge?.mtu ?? Math.max(egressMtuOf(wayOut, networks), hasIpv6 ? IPV6_MTU_MIN_OCTETS : 0),
  }
}

/** The gateway network, if it is there. */
export function gatewayNetworks({ state }: Parts): NetworkView[] {
  const { tasks, wayOut } = state
  if (wayOut === null || !wayOut.isStanding) return []
  return [{
    id: wayOut.id,
    name: GATEWAY_NETWORK,
    driver: 'bridge',
    scope: 'local',
    createdAt: wayOut.createdAt,
    subnet: wayOut.subnet,
    gateway: gatewayOf(wayOut).address,
    ...wayOut.hasIpv6 === true && { subnet6: gateway6Of(wayOut).subnet, gateway6: gateway6Of(wayOut).address },
    vni: 0,
    mtu: egressMtuOf(wayOut, []),
    labels: {},
    attachable: false,
    internal: false,
    ingress: false,
    skipped: [],
    endpoints: tasks.list().filter(task => task.wayOut !== null && task.wayOut.bridge === undefined)
      .map(task => containerOf(state, task, wayOut)),
    peers: [],
    vteps: [],
  }]
}

/** Docker's names for the members of this network. */
function containerOf(state: Parts['state'], task: TaskRecord, wayOut: WayOutRecord): NetworkView['endpoints'][number] {
  const networks = task.endpoints.flatMap(({ network }) => state.networks.get(network) ?? [])
  const { gateway: _, gateway6: __, device: ___, ...shown } = plugView(task.wayOut!, wayOut, networks)
  return { ...shown, task: `gateway_${task.id.slice(0, HOSTNAME_DIGITS)}`, taskId: task.id, ipv6: '',
    promiscuous: false }
}

/** The gateway network when it is what `which` names: its name, its id, or twelve digits of it. */
export function gatewayNetwork(parts: Parts, which: string): NetworkView | undefined {
  const isDockers = which === DOCKER_GATEWAY && !parts.state.networks.list().some(({ name }) => name === which)
  return gatewayNetworks(parts).find(({ id, name }) =>
    name === which || isDockers
    || (which.length >= HOSTNAME_DIGITS && id.startsWith(which))
  )
}

/** @throws ConflictError when a network of people would have this name */
export function checkNetworkName(name: string): void {
  if (name !== GATEWAY_NETWORK) return
  throw new ConflictError(
    `the network name "${name}" is reserved for the egress network; choose another name`, { name },
  )
}

/** @throws ConflictError for the one network that belongs to the node itself */
export function checkNotGateway(parts: Parts, which: string, action: 'removed' | 'exposed' | 'hidden'): void {
  const network = gatewayNetwork(parts, which)
  if (network === undefined) return
  const next = action === 'exposed' ? 'it carries only egress, so run `tapmesh network expose` for an overlay network'
    : 'to disable it, set egress.enabled: false in the configuration file'
  throw new ConflictError(`"${network.name}" is a pre-defined network and cannot be ${action}; ${next}`,
    { network: network.name })
}
