// The predefined network "host" as Docker's clients expect to find it.
import { HOST_NETWORK, HOST_NETWORK_ID, isHostNetwork } from '../../cluster/networks/host-network.ts'
import type { Control } from '../../daemon/control.ts'
import type { NetworkView } from '../client.ts'

/** Only the fields that Docker's filters read. */
export type ListedNetwork = Pick<NetworkView, 'driver' | 'id' | 'ingress' | 'labels' | 'name' | 'scope' | 'vni'>

export const LISTED_HOST_NETWORK: ListedNetwork =
  { id: HOST_NETWORK_ID, name: HOST_NETWORK, driver: 'host', scope: 'local', labels: {}, ingress: false, vni: 0 }

/** `docker network ls` prints 12 characters of the ID. */
export function namesHostNetwork(control: Control, which: string): boolean {
  const isPrefix = which.length > HOST_NETWORK.length && HOST_NETWORK_ID.startsWith(which)
  return isPrefix || (which === HOST_NETWORK && isHostNetwork(which, control.networks()))
}

/**
 * @param scope Docker has one for the node and one for services, which its CLI looks up with "swarm"
 * @param tasks of this node
 */
export function hostNetworkView(scope = 'local', tasks: readonly Readonly<{ id: string; name: string }>[] = []): object {
  return {
    Name: HOST_NETWORK, Id: HOST_NETWORK_ID, Created: new Date(0).toISOString(), Scope: scope, Driver: 'host',
    EnableIPv4: true, EnableIPv6: false, IPAM: { Driver: 'default', Options: null, Config: [] },
    Internal: false, Attachable: false, Ingress: false, ConfigOnly: false, ConfigFrom: { Network: '' },
    Containers: Object.fromEntries(tasks.map(({ id, name }) =>
      [id, { Name: name, MacAddress: '', IPv4Address: '', IPv6Address: '' }])),
    Options: {}, Labels: {},
  }
}
