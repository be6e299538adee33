// The four kinds of values that describe what a host forwards: networks, ports, remotes and virtual services. They are
// immutable, refer to a network by its ID, and have addresses as text. The caller validates them.
import type { PermitRow, PortRow, PublishedRow, Scheduler } from '../../path/fib/rows.ts'
import type { GuardRow } from '../../path/policy/rows.ts'

/** A layer 2 segment with one VXLAN network identifier. */
export type Network = Readonly<{
  vni: number
  /** Of its ports. */
  mtu: number
  /** IPv4, such as "10.0.1.0/24". */
  subnet: string
  /** Only in a dual-stack network. An endpoint has the same host number in both subnets. */
  subnet6?: string | undefined
  /** No endpoint has this address. It is the source when a backend connects to itself through its VIP. */
  gateway: string
  /** Each VTEP may send only from the addresses of its remotes. Otherwise addresses are also learned from frames. */
  isStrict: boolean
  /** It carries the traffic of published ports, as Swarm's ingress network does. */
  isIngress?: boolean
  /** Nothing is exchanged with its VTEPs unencrypted. */
  isEncrypted?: boolean
}>

/** What ports and remotes have in common. */
type Endpoint = Readonly<{
  network: string
  mac: string
  /** IPv4. */
  address: string
  /** Other machines may be behind it. */
  promiscuous?: boolean
  /** Addresses that it may use besides its own. */
  permit?: PermitRow | undefined
}>

/** An endpoint on this host. Its frames pass through a TAP device. */
export type Port = Endpoint & Readonly<{
  /** Its row in the port table: below PORTS_MAX, and used by no other port. */
  slot: number
  /** The namespace of its TAP, or null for the host's. With `device`, it lets the next process reopen the TAP. */
  netns: string | null
  device: string
  /** Only in the ingress network: the host itself, or a backend of published ports. */
  role?: PortRow['role']
  /** Its rule sets, if a network policy selects it. */
  guard?: GuardRow | undefined
}>

/** A VXLAN tunnel endpoint: the address and UDP port at which another host receives encapsulated frames. */
export type Vtep = Readonly<{
  /** IPv4 or IPv6. */
  address: string
  port: number
  /** The name of its host, for display. */
  name?: string
  /** If remotes describe the VTEP at one address differently, the highest version applies. */
  version?: bigint
  /** Both sides have agreed on remote checksum offload. */
  remoteChecksum?: boolean
  /** It marks the frames whose inner checksum it leaves partial, as every tapmesh host does. */
  marksPartial?: boolean
  /** It understands the marks of traced packets. */
  takesMarks?: boolean
}>

/** An endpoint on another host. */
export type Remote = Endpoint & Readonly<{
  vtep: Vtep
  /** If several remotes claim a MAC or an address, the lowest rank gets it; a port comes first. Default: its key. */
  rank?: string
}>

/** A VTEP that announces no endpoints, such as a kernel VXLAN device. What is behind it is learned from its frames. */
export type StaticVtep = Vtep & Readonly<{ network: string }>

export type Backend = Readonly<{
  /** That of a port or a remote in the service's network. */
  address: string
  /** With 0, it keeps its connections and gets no new ones. */
  weight: number
  /** Of the backends that can take new connections, only those with the lowest distance get any. Default: 0. */
  distance?: number | undefined
  /** It gets new connections only if all other backends at its distance are doubtful too. */
  isDoubtful?: boolean | undefined
}>

/** A virtual IP address (VIP) with its backends, like a virtual service of IPVS. */
export type VirtualService = Readonly<{
  network: string
  /** IPv4. With null, only its published ports lead to it, and only while it has backends. */
  vip: string | null
  /** "rr" is round robin. */
  scheduler: Scheduler
  /** In the order of their turns. Of several with the same address, the first with the highest weight counts. */
  backends: readonly Backend[]
  /** Only in the ingress network: the ports of the host that lead to it. */
  published?: readonly PublishedRow[]
  /** If several services claim a VIP or a published port, the lowest rank gets it. Default: its key. */
  rank?: string
}>

/** Identifies a VTEP within one network. */
export function vtepKey(network: string, address: string): string {
  return `${network} ${address}`
}
