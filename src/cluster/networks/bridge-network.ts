// Docker's predefined network "bridge", which gives the tasks of a service egress and nothing else. Tasks have egress here
// anyway, so a request may name the network, and no specification stores it.
import { UsageError } from '../../base/errors.ts'
import { INGRESS_NETWORK } from './subnets.ts'

export const BRIDGE_NETWORK = 'bridge'
/** What Docker's clients find when they look it up for a service. */
export const BRIDGE_NETWORK_ID = 'bridge'.padEnd(25, '0')

type Network = Readonly<{ id: string; name: string; internal?: boolean | undefined }>

/** @param networks that exist: one that an earlier release allowed to be named "bridge" keeps its name */
export function isBridgeNetwork(which: string, networks: readonly Pick<Network, 'name'>[]): boolean {
  return which === BRIDGE_NETWORK_ID || (which === BRIDGE_NETWORK && !networks.some(({ name }) => name === which))
}

/**
 * @param kept the networks that the service has besides `wanted`
 * @throws UsageError if its tasks would have no egress
 */
export function withoutBridge<A extends Readonly<{ network: string }>>(wanted: readonly A[],
  networks: readonly Network[],
  kept: readonly Pick<Network, 'id'>[] = []): A[] {
  const others = wanted.filter(({ network }) => !isBridgeNetwork(network, networks))
  if (others.length === wanted.length) return others
  const attached = [...others.map(({ network }) => network), ...kept.map(({ id }) => id)]
    .map(which => networks.find(({ name }) => name === which) ?? networks.find(({ id }) => id.startsWith(which)))
    .filter(network => network?.name !== INGRESS_NETWORK)
  if (attached.length > 0 && attached.every(network => network?.internal === true)) {
    throw new UsageError(`network "${BRIDGE_NETWORK}" cannot give egress to a service whose other networks are all `
      + 'internal; attach an overlay network that is not internal instead')
  }
  return others
}
