// The address options of `init` and `join`.
import type { Command } from 'commander'

export type AddressOptions = { advertiseAddr?: string; listenAddr?: string; dataPathAddr?: string }

/** @param fallback what is advertised without an option or a setting */
export function addAddressOptions(command: Command, fallback: string): void {
  command
    .option('--advertise-addr <ip|dev[:port]>', 'address or interface advertised to other nodes; behind 1:1 NAT, the '
      + `public address; with an IPv6 address, the node uses only IPv6 (default: the configured underlay, or ${fallback})`)
    .option('--listen-addr <ip|dev[:port]>', 'local address or interface for gossip; any port must equal mesh.port '
      + '(default: the advertised address, or behind NAT the source address of the route)')
    .option('--data-path-addr <ip|dev>', 'address or interface for tunnels (default: that of gossip)')
}

/** The fields of the request. */
export function addressesOf({ advertiseAddr, dataPathAddr, listenAddr }: AddressOptions,
): Record<'advertise' | 'listen' | 'dataPath', string | undefined> {
  return { advertise: advertiseAddr, listen: listenAddr, dataPath: dataPathAddr }
}
