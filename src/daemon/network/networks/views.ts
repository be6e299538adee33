// API shapes of networks, their endpoints and VTEPs.
import { z } from 'zod'
import type { EndpointNames } from '../../../cluster/dns/endpoint-names.ts'
import type { Bridge } from '../../../cluster/networks/bridge.ts'
import { labels, time } from '../../common/view-parts.ts'
import { endpointShape } from '../endpoints/views.ts'
import { sealingShape } from '../../store/records/views.ts'

const exposureShape = z.strictObject({
  interface: z.string().describe('Interface name on the host'),
  address: z.string().nullable().describe('null until the host has an address'),
  address6: z.string().optional().describe('Its IPv6 address in a dual-stack network'),
  route: z.boolean().describe('The host forwards traffic from other hosts into the network'),
  resolver: z.string().nullable().describe('Where the host resolves the names of the network; null: nowhere'),
  error: z.string().nullable().describe('Why the interface or the resolver does not work'),
})

export const networkShape = z.strictObject({
  id: z.string().describe('25 base-36 digits; 64 hex digits for the gateway network'),
  name: z.string(),
  driver: z.string().describe('"overlay", or "bridge" for a network that never leaves this node'),
  scope: z.string().describe('"swarm": cluster-wide; "local": this node only'),
  createdAt: time,
  subnet: z.string().describe('"10.0.1.0/24"'),
  gateway: z.string(),
  subnet6: z.string().optional().describe('IPv6 subnet, such as "fd00:1::/64"; absent in an IPv4-only network'),
  gateway6: z.string().optional(),
  ipRange: z.string().optional().describe('The part of the subnet from which addresses are allocated'),
  reserved: labels.optional().describe('Addresses of a bridge network that no task gets, by name'),
  vni: z.int().describe("0 for the node's gateway network"),
  mtu: z.int().describe('MTU of task interfaces, in bytes'),
  requestedMtu: z.int().optional().describe('The MTU that was specified when the network was created'),
  labels,
  attachable: z.boolean().describe('Standalone tasks (POST /v1/tasks) can attach, in addition to service tasks'),
  internal: z.boolean().describe('The network provides no egress'),
  defaultDeny: z.boolean().optional().describe('Its tasks accept only what a policy allows; absent if false'),
  driverOptions: labels.optional().describe('As a client of the Docker API specified them; they have no further effect'),
  encrypted: z.boolean().optional().describe('Traffic between nodes is encrypted; absent if it is not'),
  sealing: sealingShape.optional().describe('Encryption state of an encrypted cluster network'),
  expose: z.boolean().optional().describe('The network is exposed on every node where it was not hidden'),
  exposure: exposureShape.optional().describe("This host's interface; absent if the network is not exposed here"),
  ingress: z.boolean().describe('This is the ingress network, which carries the routing mesh'),
  skipped: z.array(z.strictObject({ subnet: z.string(), reason: z.string() }))
    .describe('Subnets skipped during automatic allocation'),
  endpoints: z.array(endpointShape).describe('Endpoints on this node'),
  peers: z.array(z.strictObject({
    node: z.string(), id: z.string(), address: z.string().describe('VTEP address'),
  })).describe('Cluster nodes with endpoints in the network'),
  vteps: z.array(z.string()),
  warnings: z.array(z.string()).optional().describe('Why IPv6 or default-deny does not work on every node'),
  lacks: z.array(z.strictObject({
    holder: z.string().describe('"web.3", "a task of node2"'), reason: z.string(),
  })).optional().describe('Tasks and services still waiting for an address; omitted in lists'),
}).meta({ id: 'Network' })
export interface NetworkView extends z.output<typeof networkShape> {}

export const vtepShape = z.strictObject({
  address: z.string(),
  port: z.int(),
  network: z.string().nullable().describe('null: all networks'),
  remoteChecksum: z.boolean().describe('The VTEP completes inner checksums'),
}).meta({ id: 'Vtep' })
export interface VtepView extends z.output<typeof vtepShape> {}

export const learnedShape = z.strictObject({
  network: z.string(),
  mac: z.string(),
  via: z.string().describe('Address of the VTEP'),
  ageMs: z.number(),
}).meta({ id: 'Learned' })
export interface LearnedView extends z.output<typeof learnedShape> {}

export const fdbEntryShape = z.strictObject({
  network: z.string(),
  vni: z.int(),
  mac: z.string(),
  address: z.string().nullable().describe('null for a learned entry'),
  address6: z.string().nullable(),
  task: z.string().nullable(),
  node: z.string().nullable(),
  vtep: z.string().nullable().describe('Address of the VTEP; null on this node'),
  origin: z.enum(['local', 'replicated', 'learned']),
  ageMs: z.number().nullable().describe('Only for a learned entry'),
}).meta({ id: 'FdbEntry' })
export interface FdbEntryView extends z.output<typeof fdbEntryShape> {}

export const vtepEntryShape = z.strictObject({
  ...vtepShape.shape,
  network: z.string(),
  vni: z.int(),
  node: z.string().nullable(),
  endpoints: z.int().nullable().describe('Number of endpoints behind it; null for a static VTEP'),
  origin: z.enum(['replicated', 'static']),
}).meta({ id: 'VtepEntry' })
export interface VtepEntryView extends z.output<typeof vtepEntryShape> {}

export type NetworkSpec = {
  name: string
  dryRun?: boolean | undefined
  subnet?: string | undefined
  /** Of an overlay. */
  ipRange?: string | undefined
  gateway?: string | undefined
  ipv6?: boolean | undefined
  subnet6?: string | undefined
  gateway6?: string | undefined
  vni?: number | undefined
  mtu?: number | undefined
  /** An `mtu` that the underlay cannot carry is lowered instead of refused. */
  lowerMtu?: boolean | undefined
  labels: Record<string, string>
  attachable: boolean
  internal: boolean
  encrypted?: boolean | undefined
  expose?: boolean | undefined
  defaultDeny?: boolean | undefined
  /** Makes it the network of published ports, whatever its name. */
  ingress?: boolean | undefined
  /** With `ingress`: if that network exists, it gets the subnet and the gateway. */
  replace?: boolean | undefined
  /** Makes it a bridge network, on any node. */
  bridge?: Bridge | undefined
  driverOptions?: Record<string, string> | undefined
}

export const networkServiceShape = z.strictObject({
  name: z.string().describe('Service name; empty for standalone tasks'),
  vip: z.string().nullable(),
  vip6: z.string().optional(),
  ports: z.array(z.strictObject({
    published: z.int(), target: z.int(), protocol: z.string(),
  })),
  tasks: z.array(z.strictObject({
    name: z.string(),
    endpoint: z.string().describe("NODE/PORT, the key of the endpoint's table row"),
    address: z.string(),
    address6: z.string().optional(),
    host: z.string().describe('Underlay address of its node'),
  })).describe('Tasks on all nodes'),
}).meta({ id: 'NetworkService' })
/** What a network knows of a service; name "": tasks that belong to none. */
export interface NetworkServiceView extends z.output<typeof networkServiceShape> {}

export type ConnectSpec = { task: string } & EndpointNames & Pick<Attachment, 'address' | 'address6' | 'interface'>
export type PruneSpec = {
  /** Only those created before, milliseconds since 1970. */
  untilMs?: number | undefined
  /** "KEY" or "KEY=VALUE": only those with all of these, and none of the others. */
  labels: string[]
  labelsNot: string[]
  isLocalOnly?: boolean
}

export type VtepSpec = {
  address: string
  network?: string | undefined
  remoteChecksum?: boolean | undefined
}

/** One network of a task that is to be started; with address and lease once they are given. */
export type Attachment = EndpointNames & Readonly<{
  network: string
  address?: string | undefined
  /** Only in requests: it selects `address`. */
  address6?: string | undefined
  lease?: string | undefined
  /** What a container had in its last run. It gets that address again if it is free. */
  last?: Readonly<{ address: string; lease: string | null }> | undefined
  /** The permitted addresses of the task, none of which may become its own. */
  permitted?: readonly string[] | undefined
  /** What the task calls its device; absent: the next of eth0, eth1, … */
  interface?: string | undefined
}>
