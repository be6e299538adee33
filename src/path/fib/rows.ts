// The rows of the forwarding tables, as the control plane gives them to editor.ts.
import type { GuardRow } from '../policy/rows.ts'

export type NetworkRow = {
  vni: number
  mtu: number
  /** Learned entries that this network may have. */
  learnedMax: number
  /** A VTEP may send only from MACs and addresses that were given to it: see source-guard.ts. */
  strict?: boolean
  /** Its gateway, in whose name a task that meets itself is answered; only where services are. */
  gateway?: number
  /** The one over which nodes reach the tasks of published ports: see lb/published-ports.ts. */
  isIngress?: boolean
  /** Nothing goes to its VTEPs in clear, or is taken from them so: see sealing/. */
  isSealed?: boolean
  /** Only in a dual-stack network: the words NETWORK_PREFIX6 to NETWORK_DELTA6. */
  ipv6?: readonly [number, number, number, number] | undefined
}

export type PortRow = {
  /** Never used again, so that a new port in an old slot is seen as new. */
  id: number
  /** 0 to PORTS_MAX - 1, kept as long as the port lives. */
  slot: number
  /** Index into the network rows. */
  network: number
  macHigh: number
  macLow: number
  address: number
  promiscuous: boolean
  /** In the ingress network: that of a task, which answers nodes only, or the way to the host. */
  role?: 'published' | 'host'
  /** Absent: no network policy selects its task. */
  guard?: GuardRow | undefined
  permit?: PermitRow | undefined
}

/** What an endpoint may use besides its own addresses, unless it belongs to another endpoint, a VIP or the gateway. */
export type PermitRow = Readonly<{
  /** By family. Network policy treats them as addresses of the endpoint. */
  listed: Readonly<Record<4 | 6, readonly AddressRange[]>>
  /** Only for a port: any other address or MAC too, to which network policy grants nothing. */
  isUnfiltered?: boolean
}>

/** A VTEP of one network: flooded frames go to each of them. */
export type MemberRow = {
  network: number
  address: number
  port: number
  /** It finishes inner checksums for us: remote checksum offload, agreed on with it. */
  remoteChecksum?: boolean
  /** It leaves no inner checksum partial but those that it marks so, as every node of ours. */
  marksPartial?: boolean
  /** It knows marks of packets that are followed; others must never get one. */
  takesMarks?: boolean
  /** Row of the table of traffic, its own as long as it is a member; 0: what nobody asks for. */
  traffic?: number
  /** Machines that nobody was told of may be behind it, also in a strict network. */
  promiscuous?: boolean
}

/** An endpoint of another node, given by the control plane. */
export type RemoteRow = {
  network: number
  macHigh: number
  macLow: number
  /** IPv4 */
  address: number
  /** Underlay address of its VTEP. One that is no member of the network makes it unreachable. */
  member: number
  /** Of several remote endpoints that claim a MAC or an address, the lowest rank gets it. A port beats them all. */
  rank?: string
  permit?: PermitRow | undefined
}

/** How a service chooses a backend for a new connection; see lb/scheduler.ts. */
export const SCHEDULERS = ['rr', 'wrr', 'lc', 'sh', 'maglev'] as const
export type Scheduler = typeof SCHEDULERS[number]

export type BackendRow = {
  /** Below BACKENDS_MAX, its own as long as it lives: flows are counted by it. */
  id: number
  /** That of a port or a remote endpoint of the network. */
  address: number
  /** 0: it keeps the connections that it has, and takes no new ones. */
  weight: number
  /** Of the backends that can take new flows, only those with the lowest distance get any. Absent: 0. */
  distance?: number
  /** It gets new flows only if all other backends at its distance are doubtful too. */
  isDoubtful?: boolean
}

/** A virtual address of a network, behind which backends stand. */
export type ServiceRow = {
  /** The fwmark, which identifies the service in flows: never 0, and the same after a restart. */
  mark: number
  network: number
  /** null: nobody calls it but through published ports */
  address: number | null
  scheduler: Scheduler
  /** Each id at most once. */
  backends: readonly BackendRow[]
  published?: readonly PublishedRow[]
  /** Of several services that claim an address or a published port, the lowest rank gets it. */
  rank?: string
}

/** What comes to a port of the host itself goes to a service of the ingress network. */
export type PublishedRow = {
  /** That of IP: TCP or UDP. */
  protocol: number
  port: number
  /** The families of the clients that it accepts. Absent: IPv4 only. */
  families?: readonly (4 | 6)[] | undefined
  /** The only IPv4 destination address that it matches. Absent or 0: any. */
  address?: number
  /** The only IPv6 destination address that it matches, as four 32-bit words. Absent or zeros: any. */
  address6?: readonly [number, number, number, number] | undefined
  /** The port that its backends have. */
  target: number
  /** The backend sees the client's own address, and not that of this node. */
  isPreserving: boolean
  /**
   * With `isPreserving`: the backends have IPv6 addresses in the ingress network, and see IPv6 clients as they are.
   * Otherwise IPv6 clients are translated to IPv4, and have the address of this node.
   */
  keepsIpv6?: boolean | undefined
  /** The clients that it accepts, by family. Absent: all. */
  allow?: Readonly<Record<4 | 6, readonly AddressRange[]>> | undefined
}

/** Includes both ends. */
export type AddressRange = Readonly<{ first: bigint; last: bigint }>
