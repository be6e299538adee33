// A stack uses Docker's network "bridge" to reach the outside without an overlay network. Tasks here need none.
import type { StackPlan } from './file/plan.ts'

const BRIDGE_NETWORK = 'bridge'

/** @param networks of the cluster; an overlay network from an earlier release may have the name */
export function withoutBridgeNetwork(plan: StackPlan, networks: readonly Readonly<{ name: string }>[],
): { plan: StackPlan; warnings: string[] } {
  const bridges = plan.external.filter(({ kind, name }) => kind === 'network' && name === BRIDGE_NETWORK)
  if (bridges.length === 0 || networks.some(({ name }) => name === BRIDGE_NETWORK)) return { plan, warnings: [] }
  const services = plan.services.map(({ body, place }) =>
    ({ place, body: { ...body, networks: body.networks?.filter(({ network }) => network !== BRIDGE_NETWORK) } }))
  return {
    plan: { ...plan, services, external: plan.external.filter(one => !bridges.includes(one)) },
    warnings: bridges.map(({ place }) => `${place}: ignored: tapmesh has no bridge network; tasks reach external `
      + 'networks through their egress interface, unless all their networks are internal'),
  }
}
