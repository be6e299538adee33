// Requests as the table sees them: made from a stored specification, or from a stack file or a Docker client.
import { HOST_NETWORK_ID } from '../../cluster/networks/host-network.ts'
import { networkIdOf } from '../../cluster/networks/network-id.ts'
import { INGRESS_NETWORK } from '../../cluster/networks/subnets.ts'
import { givenHealth } from '../../cluster/services/spec/given-health.ts'
import { withDigest } from '../../cluster/services/spec/image-names.ts'
import { isGlobalMode, isJobMode } from '../../cluster/services/spec/modes.ts'
import type { ServiceCreate, ShownSpec } from '../client.ts'
import type { JsonObject } from '../values/paths.ts'

export const INGRESS_ID = networkIdOf(INGRESS_NETWORK)

/** With the digest, as Docker shows it. A service without an image shows its program. */
export function wholeImage({ image, task: { command: [name = ''] } }: ShownSpec): string {
  return image === undefined ? name : withDigest(name, image)
}

/** The request that makes exactly this specification, except that `image` may be a program. */
export function requestOf(spec: ShownSpec): JsonObject {
  const { health, image, task: { force: _, hostNetwork, networks, ...template }, ...fields } = spec
  return {
    ...fields,
    ...template,
    image: wholeImage(spec),
    command: template.command.slice(1),
    entrypoint: image?.entrypoint,
    noHealthcheck: image?.noHealthcheck,
    health: health && givenHealth(health),
    // The ingress network follows from the ports, and a request must not name it.
    networks: hostNetwork === true
      ? [{ network: HOST_NETWORK_ID }]
      : networks.filter(({ id }) => id !== INGRESS_ID)
        .map(({ aliases, id, vip }) => ({ network: id, aliases, ...vip !== undefined && { address: vip } })),
  }
}

/** Docker ignores options that others make pointless. tapmesh's own API would refuse them. */
export function withoutIgnored(request: ServiceCreate): ServiceCreate {
  return {
    ...request,
    ...isGlobalMode(request.mode) && { replicas: null, maxReplicasPerNode: undefined, placementPrefs: undefined },
    ...isJobMode(request.mode) && { update: undefined, rollback: undefined },
    ...request.noHealthcheck === true && { health: undefined },
    ...request.logDriver === 'none' && { logOptions: undefined },
  }
}
