// The predefined network "host". It has no row and no addresses: a task on it shares its node's network namespace.
// Requests name it like any other network, and specs and task records store the option `hostNetwork` instead.
import { UsageError } from '../../base/errors.ts'

export const HOST_NETWORK = 'host'
/** The same on every node and in every cluster. */
export const HOST_NETWORK_ID = 'host'.padEnd(25, '0')

type Named = Readonly<{ name: string }>

/** @param networks that exist: an overlay network that an earlier release allowed to be named "host" keeps its name */
export function isHostNetwork(which: string, networks: readonly Named[]): boolean {
  return which === HOST_NETWORK_ID || (which === HOST_NETWORK && !networks.some(({ name }) => name === HOST_NETWORK))
}

type Attachment = Readonly<{
  network: string; aliases?: readonly string[]; address?: unknown; address6?: unknown; interface?: unknown
}>

/**
 * Separates the host network from the other networks of a request.
 * @throws UsageError if it has an alias, an address or an interface name
 */
export function splitHostNetwork<A extends Attachment>(wanted: readonly A[], networks: readonly Named[],
): { hasHost: boolean; others: A[] } {
  const { host = [], others = [] } = Object.groupBy(wanted, ({ network }) =>
    isHostNetwork(network, networks) ? 'host' : 'others')
  if (host.some(({ aliases = [] }) => aliases.length > 0)) {
    throw new UsageError('the host network has no DNS names, so it cannot have aliases; remove them')
  }
  if (host.some(one => (one.address ?? one.address6 ?? one.interface) !== undefined)) {
    throw new UsageError("a task on the host network uses its node's addresses and interfaces; specify only "
      + '--network host')
  }
  return { hasHost: host.length > 0, others }
}

/** @throws UsageError for what a task on the host network cannot have */
export function checkHostNetwork({ networks, permittedAddresses = [], sysctls = {} }: Readonly<{
  permittedAddresses?: readonly string[] | undefined
  networks: readonly unknown[]; sysctls?: Readonly<Record<string, string>> | undefined
}>): void {
  if (networks.length > 0) {
    throw new UsageError('the host network cannot be combined with other networks; use only one kind. To reach an '
      + 'overlay network from the host network, run `tapmesh network expose NETWORK` on the node')
  }
  if (permittedAddresses.length > 0) {
    throw new UsageError('a task on the host network can use any address of its node; remove its permitted addresses')
  }
  const key = Object.keys(sysctls).find(one => one.startsWith('net.'))
  if (key === undefined) return
  throw new UsageError(`sysctl "${key}" is not allowed on the host network, where it would change the node; set it on `
    + 'the node instead', { sysctl: key })
}
