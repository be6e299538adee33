// The predefined networks "bridge", "host" and "none" as Docker's clients expect to find them. None of them is stored.
import { NotFoundError } from '../../base/errors.ts'
import { BRIDGE_NETWORK, BRIDGE_NETWORK_ID } from '../../cluster/networks/bridge-network.ts'
import { HOST_NETWORK, HOST_NETWORK_ID } from '../../cluster/networks/host-network.ts'
import type { Control } from '../../daemon/control.ts'
import type { NetworkView } from '../client.ts'
import { type Container, networksOf, NO_NETWORK, NO_NETWORK_ID } from './container-views.ts'
import { networkInspection } from './views/network.ts'

/** Only the fields that Docker's filters read. */
export type ListedNetwork = Pick<NetworkView, 'id' | 'ingress' | 'labels' | 'name' | 'scope' | 'vni'> & {
  readonly driver: string
}

const predefined = (name: string, id: string, driver: string): ListedNetwork => ({ name, id, driver, scope: 'local',
  labels: {}, ingress: false, vni: 0 })

const BRIDGE = predefined(BRIDGE_NETWORK, BRIDGE_NETWORK_ID, 'bridge')
const HOST = predefined(HOST_NETWORK, HOST_NETWORK_ID, 'host')
const NONE = predefined(NO_NETWORK, NO_NETWORK_ID, 'null')
const ALL = [BRIDGE, HOST, NONE]
const SHORT_ID_LENGTH = 12

/** A network that an earlier release allowed to have one of these names keeps it, and hides the predefined one. */
export function predefinedNetworks(control: Control): ListedNetwork[] {
  const names = new Set(control.networks().map(({ name }) => name))
  return ALL.filter(({ name }) => !names.has(name))
}

/** @param which a name, or an ID that may be shortened as `docker network ls` does; "bridge0" is a likely name */
export function findPredefined(control: Control, which: string): ListedNetwork | undefined {
  const found = ALL.find(({ id, name }) => which === name || (which.length >= SHORT_ID_LENGTH && id.startsWith(which)))
  if (found === undefined || which === found.id) return found
  return control.networks().some(({ name }) => name === which) ? undefined : found
}

export function predefinedView(control: Control, network: ListedNetwork): object {
  const egress = network === BRIDGE ? control.networks().find(({ vni }) => vni === 0) : undefined
  const identity = { Name: network.name, Id: network.id, Scope: network.scope, Driver: network.driver }
  return {
    ...identity,
    Created: new Date(0).toISOString(),
    EnableIPv6: false,
    IPAM: { Driver: 'default', Options: null, Config: [] },
    Internal: false,
    Attachable: false,
    Ingress: false,
    Options: {},
    Labels: {},
    // A container on "bridge" has only its interface in the egress network.
    ...egress && { ...networkInspection(egress), ...identity },
    EnableIPv4: true,
    ConfigOnly: false,
    ConfigFrom: { Network: '' },
    Containers: {},
  }
}

/** @param scope Docker has "bridge" and "host" a second time for services, and its CLI requests those with "swarm" */
export function inspectPredefined(control: Control, network: ListedNetwork, scope: string | null): object {
  if (scope === 'swarm' && network === NONE) throw new NotFoundError('network "none" not found in the scope "swarm"')
  const networks = control.networkNames()
  const members = control.tasks.list().filter(({ pid }) => pid !== null)
    .flatMap(view => memberOf(network, { view, networks, record: control.tasks.find(view.id) }))
  return { ...predefinedView(control, scope === 'swarm' ? { ...network, scope } : network),
    Containers: Object.fromEntries(members) }
}

function memberOf({ id }: ListedNetwork, container: Container): [string, object][] {
  const endpoint = Object.values(networksOf(container)).find(({ NetworkID }) => NetworkID === id)
  if (endpoint === undefined) return []
  const { IPAddress, IPPrefixLen, MacAddress } = endpoint
  const IPv4Address = IPAddress === '' ? '' : `${IPAddress}/${IPPrefixLen}`
  return [[container.view.id, { Name: container.view.name, MacAddress, IPv4Address, IPv6Address: '' }]]
}
