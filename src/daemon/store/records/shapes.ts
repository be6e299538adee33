// What stands in the tables that all nodes share: one shape per table, as JSON, so that people can
// read it (`tapmesh cluster tables`). What does not have its shape is not used.
import { z } from 'zod'
import { ip, ipv6 } from '../../../cluster/rpc/protocol.ts'
import { isAddress, Prefix, tryPrefix } from '../../../base/ip.ts'
import { permittedList } from '../../../cluster/services/spec/task-options.ts'
import { REASON_BYTES_MAX, SUBNETS_TOLD_MAX } from '../../../cluster/networks/subnets.ts'
import { TASK_NAME_MAX } from '../../../cluster/services/rows.ts'

export const TABLE_NODE = 'node'
export const TABLE_NETWORK = 'network'
export const TABLE_ENDPOINT = 'endpoint'
/** What the machine of a node uses itself, and no network may. */
export const TABLE_SUBNETS = 'subnets'
/** Ports that programs of a node's machine have: they cannot be published. */
export const TABLE_PORTS = 'ports'
/** What all nodes must agree on and only managers may change: the key ring, who was shut out. */
export const TABLE_CLUSTER = 'cluster'

/** Rows of TABLE_CLUSTER: which key ring is in use, which join secrets are in force, who is out. */
export const KEY_RING = 'keyring'
export const KEY_SECRETS = 'secrets'
/** How many removed nodes have no row any more. */
export const KEY_FORGOTTEN = 'forgotten'
/** The last change of an object that a concurrent one replaced: orchestrator/conflicts/lost-changes.ts. */
export const LOST_PREFIX = 'lost/'
export const lostKey = (object: string): string => LOST_PREFIX + object
export const removedKey = (nodeId: string): string => `removed/${nodeId}`

/** What the kernel takes: __NEW_UTS_LEN of linux/utsname.h. */
export const HOSTNAME_MAX = 64

const name = z.string().min(1).max(63)
const ipv4 = z.string().refine(isAddress, 'invalid IPv4 address')
const port = z.int().min(1).max(65_535)

/** Key "NODE/self": written by the node itself. */
export const nodeRow = z.object({
  name,
  role: z.enum(['manager', 'worker']),
  /** See RoleState. */
  isCopying: z.boolean().optional(),
  version: z.string().max(64),
  /** Read it with levelOf(). */
  level: z.int().min(1).optional(),
  /** Its VTEP, as advertised: IPv4, unless it has only IPv6. */
  address: ip,
  /** The second address of a dual-stack node, for both its VTEP and its gossip. */
  address6: ipv6.optional(),
  /** Behind NAT: the address that its VTEP is bound to. */
  localAddress: ipv4.optional(),
  /** Its advertised gossip address. Released nodes do not write it, and use `address` for gossip too. */
  meshAddress: ip.optional(),
  /** Behind NAT: the address that its gossip is bound to. */
  localMeshAddress: ipv4.optional(),
  port,
  /** Where its gossip arrives. */
  meshPort: port,
  joinedAt: z.string().max(32),
  /** It finishes inner checksums for us: remote checksum offload. */
  remoteChecksum: z.boolean(),
  labels: z.record(z.string(), z.string()),
  /** What it has for tasks; nodes of before do not write it, nor read it. 1e9 is one processor. */
  resources: z.object({ memoryOctets: z.int().min(0), nanoCpus: z.int().min(0) }).optional(),
})

const plainNetwork = z.object({
  name,
  subnet: z.string().max(18),
  /** Only in a dual-stack network. Older releases ignore this. */
  subnet6: z.string().max(43).optional(),
  /** The part of the subnet from which addresses are allocated. */
  ipRange: z.string().max(18).optional(),
  gateway: ipv4,
  vni: z.int().min(1).max(0xffffff),
  /** null: as much as the paths between the nodes carry. */
  mtu: z.int().min(576).max(65_485).nullable(),
  labels: z.record(z.string(), z.string()),
  /** Tasks of `tapmesh run` may join, not only those of services. */
  attachable: z.boolean().default(true),
  /** Its tasks get no way out of the cluster. */
  internal: z.boolean().default(false),
  /** Every node exposes it. Older releases ignore this. */
  expose: z.boolean().optional(),
  /** Its tasks accept only what a policy allows. Older releases ignore this, and never rewrite the row. */
  defaultDeny: z.boolean().optional(),
  /** An ingress network that nobody asked for: while it is unused, it gives way to others. Older releases ignore this. */
  isProvisional: z.boolean().optional(),
  /** As a client of the Docker API specified them, only to be shown. */
  driverOptions: z.record(z.string(), z.string()).optional(),
  createdAt: z.string().max(32),
})

/**
 * Key: the network's id. Written by managers, signed. A sealed one is wrapped, so that releases which would carry it
 * in clear do not understand its row.
 */
export const networkRow: z.ZodType<NetworkRow> = z.union([
  z.object({ sealed: plainNetwork }).transform(({ sealed }) => ({ ...sealed, encrypted: true })), plainNetwork,
])

/** Key "NODE/PORT", written by the node that has the endpoint. */
export const endpointRow = z.object({
  network: z.string().max(25),
  address: ipv4,
  mac: z.string().regex(/^([0-9a-f]{2}:){5}[0-9a-f]{2}$/),
  task: z.string().min(1).max(TASK_NAME_MAX),
  taskId: z.string().max(64),
  /** The task's host name, if it was given one. Nodes of before do not write it, nor read it. */
  hostname: z.string().min(1).max(HOSTNAME_MAX).optional(),
  /** Of a standalone task. Older releases neither write nor resolve them. */
  aliases: z.array(z.string().min(1).max(253)).optional(),
  interface: z.string().max(15),
  /** Machines with addresses of their own may live behind it. */
  promiscuous: z.boolean(),
  /** The task's permitted addresses. Needs feature level 5. */
  permitted: permittedList.optional(),
  /** It has no IPv6 address although its network is dual-stack. Older releases do not write this. */
  noIpv6: z.boolean().optional(),
  /** A host that masquerades other hosts into the network. Older releases do not write this. */
  route: z.boolean().optional(),
  /** The task's own labels, for network policy. Older releases do not write this. */
  labels: z.record(z.string(), z.string()).optional(),
})

/** Key "NODE/self". */
export const subnetsRow = z.object({
  subnets: z.array(z.object({
    cidr: z.string().refine(text => tryPrefix(text) !== null, 'invalid subnet'),
    reason: z.string().max(REASON_BYTES_MAX),
  })).max(SUBNETS_TOLD_MAX),
  /** Separate, because older releases drop a row with an IPv6 subnet in `subnets`. */
  subnets6: z.array(z.object({
    cidr: z.string().refine(text => Prefix.tryParse(text) !== null, 'invalid subnet'),
    reason: z.string().max(REASON_BYTES_MAX),
  })).max(SUBNETS_TOLD_MAX).optional(),
})

/** Ports of its own that a node tells to the others: as many as its row holds. */
export const PORTS_TOLD_MAX = 48
/** What that leaves for each program, in JSON: enough for an ASCII name of 15 bytes and a PID of seven digits. */
export const PROGRAM_BYTES_MAX = 29

/** Key "NODE/self". */
export const portsRow = z.object({
  ports: z.array(z.object({
    protocol: z.enum(['tcp', 'udp']), port, program: z.string().max(32),
    /** Absent: the program may have the port in both families. */
    family: z.literal([4, 6]).optional(),
  })).max(PORTS_TOLD_MAX),
})

export const LOST_FIELDS_MAX = 16
export const lostRow = z.object({
  /** Older releases report only services, and write neither this nor `name`. */
  kind: z.enum(['service', 'network', 'policy', 'secret', 'config', 'node', 'cluster']).default('service'),
  name: z.string().optional(),
  /** Of the service; a later service with the same name has another. */
  createdAt: z.number(),
  version: z.int(),
  /** When the change was made, in milliseconds since 1970. */
  at: z.number().min(0).max(8.64e15),
  node: name,
  winner: name,
  fields: z.array(z.string()).max(LOST_FIELDS_MAX),
  /** The winner removed the object. */
  isRemoved: z.boolean().optional(),
})
export type LostRow = z.output<typeof lostRow>

/** Which join secrets are in force; managers give them to each other. */
export const secretsRow = z.object({ digest: z.string().regex(/^[0-9a-f]{64}$/) })
/**
 * A node whose certificates count no more, from `at` on, in milliseconds since 1970: a manager has
 * taken it out, or it has left.
 */
export const removedRow = z.object({
  id: z.string().max(25), name, at: z.number().min(0),
  /** `at` is later than every row that the removing manager had. Earlier releases use only their clock. */
  coversRows: z.boolean().optional(),
  /** Its last certificate has ended then, and the row may go. */
  until: z.number().min(0).optional(),
  /** Null: it was a worker, or nobody knows. */
  role: z.enum(['manager', 'worker']).nullable().default(null),
  /** Of one that has left by itself: the newest key of the mesh that it may have. */
  knows: z.object({ epoch: z.int().min(1), lamport: z.int().min(1) }).nullable().default(null),
})
export const forgottenRow = z.object({ count: z.int().min(0) })

export type NodeRow = z.output<typeof nodeRow>
export type NetworkRow = z.output<typeof plainNetwork> & { encrypted?: boolean }
export type SubnetsRow = z.output<typeof subnetsRow>
export type PortsRow = z.output<typeof portsRow>
export type EndpointRow = z.output<typeof endpointRow>
export type RemovedRow = z.output<typeof removedRow>

export const nodeKey = (nodeId: string): string => `${nodeId}/self`
export const endpointKey = (nodeId: string, portId: number): string => `${nodeId}/${portId}`
/** The `taskId` of a node's endpoint in the ingress network. */
export const INGRESS_TASK = 'ingress'
/** Its `task`, as in Docker. */
export const INGRESS_ENDPOINT = 'ingress-endpoint'
/** The `taskId` of a host's endpoint in an exposed network. */
export const hostTaskId = (nodeId: string): string => `host:${nodeId}`
export const isHostRow = ({ taskId }: Pick<EndpointRow, 'taskId'>): boolean => taskId.startsWith(hostTaskId(''))
/** Whose row it is: what stands before the slash. */
export const ownerOf = (key: string): string => key.slice(0, Math.max(0, key.indexOf('/')))

/** The row of a task names its container only once it is in service, but the container's name ends in the task's id. */
export function namedTaskKey({ key, task }: Readonly<{ key: string; task: string }>): string {
  return `${ownerOf(key)}/${task.slice(task.lastIndexOf('.') + 1)}`
}

/**
 * Two managers on both sides of a split that create "the same" network get the same id, so the
 * two become one when the split heals.
 */
export { networkIdOf } from '../../../cluster/networks/network-id.ts'

export function encodeRow(value: Readonly<Record<string, unknown>>): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(value))
}

/** The value of a row, or null when it is not what this table holds. */
export function decodeRow<S extends z.ZodType>(schema: S, octets: Uint8Array): z.output<S> | null {
  try {
    const parsed = schema.safeParse(JSON.parse(new TextDecoder('utf-8', { fatal: true })
      .decode(octets)))
    return parsed.success ? parsed.data : null
  } catch {
    return null
  }
}
