// Which network a task's egress interface is in, and which addresses it has there. Pure.
//
// Normally it is an interface of its own in the gateway network. It can also be shared with one endpoint, whose TAP is
// then on the host: see attachment/shared-interface.ts.
import { macOf, parseAddress, parseIpPrefix } from '../../../base/ip.ts'
import { FEATURES } from '../../../cluster/features/level.ts'
import { INGRESS_SUBNET6, ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { ROUTER_MAC } from '../../../path/router.ts'
import type { NodeState } from '../../store/node-state.ts'
import { KEY_SETTINGS } from '../../store/records/cluster-rows.ts'
import type { NetworkRecord, PlugRecord, TaskRecord, WayOutRecord } from '../../store/state.ts'
import { address6Of, gateway6Of, type GatewayAddress, gatewayOf } from './gateway-subnet.ts'

/** In one address family. */
export type PlugAddress = Readonly<{ address: string; gateway: GatewayAddress }>
export type PlugAddresses = Readonly<{ 4: PlugAddress; 6: PlugAddress }>
type Bridge = Pick<NetworkRecord, 'gateway' | 'subnet' | 'subnet6'>
type State = Pick<NodeState, 'networks' | 'wayOut'>

/** @param bridge the network of a plug that has one */
export function addressesIn(plug: PlugRecord, wayOut: Pick<WayOutRecord, 'id' | 'subnet'>,
  bridge: Bridge | undefined): PlugAddresses {
  const { address } = plug
  const own6 = gateway6Of(wayOut)
  if (bridge === undefined) {
    const mac = plug.ingress === undefined ? own6.mac : ROUTER_MAC
    return { 4: { address, gateway: { ...gatewayOf(wayOut), mac } },
      6: { address: address6Of(wayOut, address), gateway: { ...own6, mac } } }
  }
  const { gateway, subnet, subnet6 } = bridge
  const mac = macOf(gateway)
  return {
    4: { address, gateway: { address: gateway, subnet, mac } },
    // Another network can give the task IPv6 egress. A whole IPv4 address is above the gateway network's host numbers.
    6: subnet6 === undefined
      ? { address: String(parseIpPrefix(own6.subnet).first.plus(parseAddress(address).value)),
        gateway: { ...own6, mac } }
      : { address: ipv6Of(bridge, address)!, gateway: { address: ipv6Of(bridge, gateway)!, subnet: subnet6, mac } },
  }
}

/** null: the task has no egress. */
export function plugAddresses({ networks, wayOut }: State, { wayOut: plug }: Pick<TaskRecord, 'wayOut'>): PlugAddresses
  | null {
  if (plug === null || wayOut === null) return null
  const bridge = plug.bridge === undefined ? undefined : networks.get(plug.bridge)
  return plug.bridge !== undefined && bridge === undefined ? null : addressesIn(plug, wayOut, bridge)
}

/** Those for which the host forwards the task's packets: of its egress interface, or of a routed pod. */
export function addressesOnHost(state: State, task: TaskRecord): string[] {
  if (task.routed !== true) return Object.values(plugAddresses(state, task) ?? []).map(({ address }) => address)
  return task.endpoints.flatMap(({ address, network: id }) => {
    const network = state.networks.get(id)
    return [address, (network && ipv6Of(network, address)) ?? []].flat()
  })
}

/** From the task's ingress addresses to its egress addresses, if one interface carries both. */
export function ingressTranslations(state: State, task: TaskRecord): { from: string; to: string }[] {
  const endpoint = task.endpoints.find(({ network }) => network === task.wayOut?.ingress)
  const [network, addresses] = [state.networks.get(endpoint?.network ?? ''), plugAddresses(state, task)]
  if (endpoint === undefined || network === undefined || addresses === null) return []
  return [{ from: endpoint.address, to: addresses[4].address },
    { from: ipv6Of({ subnet: network.subnet, subnet6: INGRESS_SUBNET6 }, endpoint.address)!, to: addresses[6].address }]
}

/** False while the cluster is held for a downgrade. */
export function mayShareInterfaces({ link }: Pick<NodeState, 'link'>): boolean {
  return (link?.records.settings.get(KEY_SETTINGS)?.maxLevel ?? Infinity) >= FEATURES.sharedInterfaces
}

/** The one that Docker prefers for egress: dual-stack, and then by name. */
export function preferredBridge(bridges: readonly NetworkRecord[]): NetworkRecord | undefined {
  return bridges
    .toSorted((a, b) =>
      Number(a.subnet6 === undefined) - Number(b.subnet6 === undefined) || (a.name < b.name ? -1 : 1)
    )[0]
}
