// Resolves Docker's networks "host" and "bridge" in a stack, unless an overlay network from an earlier release has the
// name. Stacks use "bridge" to reach the outside without an overlay network. Tasks here need none.
import { BRIDGE_NETWORK } from '../../../cluster/networks/bridge-network.ts'
import { HOST_NETWORK, isHostNetwork } from '../../../cluster/networks/host-network.ts'
import type { StackPlan } from './file/plan.ts'

/** @param networks of the cluster */
export function withPredefinedNetworks(plan: StackPlan, networks: readonly Readonly<{ name: string }>[]) {
  const externalNamed = (wanted: string) =>
    plan.external.filter(({ kind, name }) => kind === 'network' && name === wanted)
  const bridges = networks.some(({ name }) => name === BRIDGE_NETWORK) ? [] : externalNamed(BRIDGE_NETWORK)
  const hasHost = isHostNetwork(HOST_NETWORK, networks)
  const warnings = bridges.map(({ place }) =>
    `${place}: ignored: tapmesh has no bridge network; tasks reach external `
    + 'networks through their egress interface, unless all their networks are internal'
  )
  const services = plan.services.map(({ body, place }) => {
    const attached = body.networks?.flatMap(one => {
      if (one.network === BRIDGE_NETWORK && bridges.length > 0) return []
      if (one.network !== HOST_NETWORK || !hasHost) return one
      // The first alias is the service's key in the file.
      if ((one.aliases ?? []).length > 1) warnings.push(`${place}: ignored: aliases; the host network has no DNS names`)
      if (one.address ?? one.address6) warnings.push(`${place}: ignored: the address; the host network has no VIP`)
      return { network: HOST_NETWORK }
    })
    return { place, body: { ...body, networks: attached } }
  })
  const resolved = [...bridges, ...hasHost ? externalNamed(HOST_NETWORK) : []]
  return { plan: { ...plan, services, external: plan.external.filter(one => !resolved.includes(one)) }, warnings }
}
