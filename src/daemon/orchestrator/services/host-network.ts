// Plans services on the host network. Their ports are not forwarded: they only show the scheduler, and the wait for
// readiness, where the program listens.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import {
  HOST_NETWORK, HOST_NETWORK_ID, isHostNetwork, splitHostNetwork,
} from '../../../cluster/networks/host-network.ts'
import type { PortInput, ServiceChange } from '../../../cluster/services/spec/requests.ts'
import type { ServiceSpec } from '../../../cluster/services/rows.ts'

type NetworkEdits = Pick<ServiceChange, 'hostNetwork' | 'networksAdd' | 'networksRemove'>

/** The same edits, with the host network as `hostNetwork` and only overlay networks in the lists. */
export function hostNetworkEdits({ name, task }: ServiceSpec, change: NetworkEdits,
  networks: readonly Readonly<{ name: string }>[]): NetworkEdits {
  const isOnHost = task.hostNetwork === true
  const { removed = [], networksRemove = [] } = Object.groupBy(change.networksRemove ?? [], which =>
    isHostNetwork(which, isOnHost ? [] : networks) ? 'removed' : 'networksRemove')
  if (removed.length > 0 && !isOnHost) {
    throw new ConflictError(`service "${name}" is not attached to network "${HOST_NETWORK}"`,
      { network: HOST_NETWORK_ID })
  }
  const { hasHost, others } = splitHostNetwork(change.networksAdd ?? [], networks)
  return { hostNetwork: hasHost || (removed.length === 0 && (change.hostNetwork ?? isOnHost)), networksAdd: others,
    networksRemove }
}

/** A port without a published number gets that of its target. @throws UsageError if it would have to be forwarded */
export function hostNetworkPorts(ports: readonly PortInput[]): PortInput[] {
  return ports.map(port => {
    const { family = 'both', hostIp = '0.0.0.0', mode, protocol, target, published = target } = port
    const problem = mode === 'ingress' ? 'the routing mesh cannot reach its tasks'
      : published !== target ? `port ${published} cannot be forwarded to it`
        : hostIp !== '0.0.0.0' ? `it cannot be restricted to ${hostIp}`
          : port.allow !== undefined ? 'it cannot be restricted with allow='
            : family === 'both' ? null : `it cannot be restricted to family=${family}`
    if (problem === null) return { ...port, published, hostIp: undefined }
    throw new UsageError(`cannot publish port ${target}/${protocol} of a service on the host network: ${problem}. The `
      + `program listens on the node itself, so remove the port, or declare it as mode=host,target=${target}`,
    { port: `${target}/${protocol}` })
  })
}
