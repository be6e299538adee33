// The network mode "container:NAME", in which a standalone task shares the network namespace of another task.
import { UsageError } from '../../base/errors.ts'

export const CONTAINER_NETWORK_PREFIX = 'container:'

/** The NAME of "container:NAME"; undefined for any other network. */
export function containerNamedIn(network: string): string | undefined {
  return network.startsWith(CONTAINER_NETWORK_PREFIX) ? network.slice(CONTAINER_NETWORK_PREFIX.length) : undefined
}

/** @throws UsageError if a service asks for this mode */
export function refuseContainerNetwork(network: string | undefined): void {
  if (containerNamedIn(network ?? '') === undefined) return
  throw new UsageError(
    'a service cannot use --network container:NAME, because its tasks can run on any node; attach it '
      + 'to an overlay network, or use `tapmesh run` or `docker run`',
  )
}
