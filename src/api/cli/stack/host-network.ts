// Resolves the network named "host" in a stack: the host network, unless an overlay network from an earlier release has
// that name.
import { HOST_NETWORK, isHostNetwork } from '../../../cluster/networks/host-network.ts'
import type { StackPlan } from './file/plan.ts'

/** @param networks of the cluster */
export function withHostNetwork(plan: StackPlan, networks: readonly Readonly<{ name: string }>[],
): { plan: StackPlan; warnings: string[] } {
  if (!isHostNetwork(HOST_NETWORK, networks)) return { plan, warnings: [] }
  const warnings: string[] = []
  const services = plan.services.map(({ body, place }) => ({ place, body: { ...body,
    networks: body.networks?.map(one => {
      if (one.network !== HOST_NETWORK) return one
      // The first alias is the service's key in the file.
      if ((one.aliases ?? []).length > 1) warnings.push(`${place}: ignored: aliases; the host network has no DNS names`)
      return { network: HOST_NETWORK }
    }) } }))
  const external = plan.external.filter(({ kind, name }) => kind !== 'network' || name !== HOST_NETWORK)
  return { plan: { ...plan, external, services }, warnings }
}
