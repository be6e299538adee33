// The table from which the main tests run once for each address family.
import { ipv6Of, type Subnets } from '../../src/cluster/networks/dual-stack.ts'

export const FAMILIES = [
  {
    name: 'IPv4', version: 4, flag: '-4', record: 'A', headerBytes: 20,
    loopback: '127.0.0.1', client: '192.168.56.1', inet: '198.51.100.8',
    /** The underlay address of a node of the lab. */
    ofNode: (node: string) => `192.168.56.1${node.slice(-1)}`,
    /** The address in this family of the task or VIP that has an IPv4 address. */
    inNetwork: (_network: Subnets, address: string) => address,
    /** An address as it is written before ":PORT". */
    host: (address: string) => address,
  },
  {
    name: 'IPv6', version: 6, flag: '-6', record: 'AAAA', headerBytes: 40,
    loopback: '::1', client: 'fd00:56::1', inet: '2001:db8:100::8',
    ofNode: (node: string) => `fd00:56::1${node.slice(-1)}`,
    inNetwork: (network: Subnets, address: string) => ipv6Of(network, address)!,
    host: (address: string) => `[${address}]`,
  },
] as const
export type TestFamily = typeof FAMILIES[number]
