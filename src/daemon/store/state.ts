// The records that a daemon stores about its node. Everything in the kernel is derived from them.
import { z } from 'zod'
import { type EndpointRecord, taskRecord, type TaskRecord } from './task-record.ts'

export type { EndpointRecord, KeeperRecord, PlugRecord, TaskRecord } from './task-record.ts'

const network = z.object({
  id: z.string(),
  name: z.string(),
  /** "swarm": it follows the cluster's tables; "local": it is this node's own. */
  scope: z.enum(['local', 'swarm']).default('local'),
  createdAt: z.string(),
  subnet: z.string(),
  /** Only in a dual-stack network: cluster/networks/dual-stack.ts. */
  subnet6: z.string().optional(),
  /** Of an overlay: the part of the subnet from which addresses are allocated. */
  ipRange: z.string().optional(),
  gateway: z.string(),
  vni: z.int(),
  mtu: z.int(),
  /** As it was specified, even if the tunnels carry less. It limits the egress interfaces too. */
  requestedMtu: z.int().optional(),
  labels: z.record(z.string(), z.string()),
  /** Tasks of `tapmesh run` may join, not only those of services. */
  attachable: z.boolean().default(true),
  /** Its tasks get no way out of the cluster. */
  internal: z.boolean().default(false),
  /** Frames between nodes are sealed; absent: they are not. */
  encrypted: z.boolean().optional(),
  /** Every node exposes it, unless it was hidden there. */
  expose: z.boolean().optional(),
  /** Its tasks accept only what a policy allows. */
  defaultDeny: z.boolean().optional(),
  /** As a client of the Docker API specified them, only to be shown. */
  driverOptions: z.record(z.string(), z.string()).optional(),
  /** It never leaves this node: cluster/networks/bridge.ts. */
  bridge: z.object({ ipRange: z.string().optional(), reserved: z.record(z.string(), z.string()).optional() }).optional(),
  isHiddenHere: z.boolean().optional(),
  skipped: z.array(z.object({ subnet: z.string(), reason: z.string() })),
  /** Address that was given last, for serial allocation; null before the first. */
  lastGiven: z.number().nullable(),
})

/** The host's own endpoint in an exposed network. */
const exposure = z.object({
  network: z.string(),
  portId: z.int(),
  slot: z.int(),
  interface: z.string(),
  address: z.string(),
  mac: z.string(),
  /** Key of its lease; null in a local network. */
  lease: z.string().nullable(),
  /** Its DNS name. */
  name: z.string(),
  /** The host forwards traffic from other hosts into the network. */
  route: z.boolean(),
  /** It was made for routed pods. */
  isForPods: z.boolean().optional(),
})

const vtep = z.object({
  address: z.string(),
  port: z.int(),
  /** Id of the only network that it serves, or null for every one. */
  network: z.string().nullable(),
  /** It finishes inner checksums for us. */
  remoteChecksum: z.boolean().default(false),
})

const wayOut = z.object({
  /** 64 hex digits */
  id: z.string(),
  createdAt: z.string(),
  subnet: z.string(),
  lastGiven: z.number().nullable(),
  /** Something of it may be in the kernel. */
  isStanding: z.boolean(),
  /** The host leaves the subnet alone until a task needs it: there is no gateway device. */
  isIdle: z.boolean().optional(),
  /** Devices that pass on packets because we told them to, which is to end with the way out. */
  opened: z.array(z.string()),
  /** Its IPv6 address and rules may be in the kernel. */
  hasIpv6: z.boolean().optional(),
  /** Former addresses of tasks that may still have conntrack entries. */
  freedAddresses: z.array(z.string()).optional(),
  /** The setting egress.mtu, or that of the uplink. */
  mtu: z.int().optional(),
})

/** The IPv6 part of network/host/record.ts, in the form that 0.1.0 has. */
const ipv6Forwarding = z.object({
  users: z.array(z.string()),
  /** Interfaces with force_forwarding. */
  opened: z.array(z.string()),
  /** Forwarding is on for all interfaces. */
  isGlobal: z.boolean(),
  /** While that setting is being switched: the settings to restore. */
  roles: z.array(z.object({ device: z.string(), forwarding: z.int(), acceptRa: z.int() })).nullable(),
})

/** Why this node is in no cluster any more, when that is not what somebody here wanted. */
const lastCluster = z.object({
  name: z.string(),
  nodeId: z.string(),
  role: z.enum(['manager', 'worker']),
  /** "left": it went, and no manager has said that its certificate counts no more. */
  end: z.enum(['removed', 'left']),
  /** Name or id of the manager that removed it. */
  by: z.string().nullable(),
  at: z.string(),
  /** The command by which it joins again, with TOKEN in it. */
  again: z.string(),
  certificateUntil: z.string(),
})

export const settings = z.object({
  nextPortId: z.int().default(1),
  /** Smallest path MTU of all members, octets, as it was measured last; null: not known. */
  pathMtu: z.int().nullable().default(null),
  /** The cluster has an IPv6-only node. It is stored so that the MTU of tasks does not change during a restart. */
  hasIpv6Nodes: z.boolean().default(false),
  /** Underlay address that `init` or `join` was told; null: as the configuration says. */
  advertise: z.string().nullable().default(null),
  /** The device that had it: when it gets another address, that one is advertised. */
  advertiseDevice: z.string().nullable().default(null),
  /** The IPv6 address that `init` or `join` found beside an IPv4 underlay address; null: none. */
  advertise6: z.string().nullable().default(null),
  /** What `init` or `join` chose besides the underlay address; null: nothing. */
  clusterAddresses: z.object({
    /** Advertised addresses that are not on this host. */
    advertise: z.string().nullable(), dataPath: z.string().nullable(),
    /** Where gossip listens, if the data path has its own address. */
    listen: z.object({ address: z.string(), device: z.string() }).nullable(),
  }).nullable().default(null),
  /** The gateway network; null: no task had one yet. */
  wayOut: wayOut.nullable().default(null),
  lastCluster: lastCluster.nullable().default(null),
  /** Random; the unique local IPv6 prefix of local networks follows from it. */
  siteId: z.string().optional(),
  /** Devices or rules of exposed networks may be in the kernel. */
  hasHostRules: z.boolean().default(false),
  hasHostRules6: z.boolean().default(false),
  ipv6Forwarding: ipv6Forwarding.nullable().default(null),
})

export type NetworkRecord = Readonly<z.output<typeof network>>
export type ExposureRecord = Readonly<z.output<typeof exposure>>
export type VtepRecord = Readonly<z.output<typeof vtep>>
export type WayOutRecord = Readonly<z.output<typeof wayOut>>
export type LastCluster = z.output<typeof lastCluster>
export type Settings = Readonly<Omit<z.output<typeof settings>, 'wayOut'> & { wayOut: WayOutRecord | null }>

/** This node's endpoint in the ingress network, which leads to the host. */
export type HostEndpoint = Pick<EndpointRecord, 'portId' | 'slot' | 'network' | 'address' | 'mac'>

/** All stored records as plain data. */
export type State = Settings & Readonly<{
  networks: readonly NetworkRecord[]
  exposures: readonly ExposureRecord[]
  vteps: readonly VtepRecord[]
  tasks: readonly TaskRecord[]
}>

const idOf = ({ id }: { id: string }): string => id

export const vtepKey = (one: Pick<VtepRecord, 'address' | 'network'>): string => `${one.address} ${one.network}`

export const TABLES = {
  networks: { schema: network, keyOf: idOf },
  exposures: { schema: exposure, keyOf: (one: ExposureRecord): string => one.network },
  vteps: { schema: vtep, keyOf: vtepKey },
  tasks: { schema: taskRecord, keyOf: idOf },
} as const

export function emptyState(): State {
  return { ...settings.parse({}), networks: [], exposures: [], vteps: [], tasks: [] }
}
