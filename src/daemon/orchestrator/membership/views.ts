// What the daemon shows of its cluster, and what it can be asked to do with it. As in views.ts,
// nothing here is a live object.
import { z } from 'zod'
import type { SubnetPool } from '../../../cluster/networks/subnet-pool.ts'
import { peerSealingShape } from '../../store/records/views.ts'
import { count, counters, labels, time } from '../../common/view-parts.ts'
import { ON_PARTITION, type OnPartition } from '../../store/records/cluster-rows.ts'
import { REPLICA_STATES } from '../../store/replica/state.ts'

export const role = z.enum(['manager', 'worker'])
export type NodeRole = z.output<typeof role>

export const clusterShape = z.strictObject({
  id: z.string().describe('Cluster ID: 25 base-36 digits'),
  name: z.string(),
  nodeId: z.string().describe('ID of this node'),
  nodeName: z.string(),
  role: role.describe('Role of this node'),
  insecure: z.boolean().describe('Whether gossip is unencrypted'),
  address: z.string().describe('Gossip address of this node, such as "192.168.56.11:7946"'),
  address6: z.string().optional().describe('IPv6 gossip address of a dual-stack node, such as "[fd00:56::11]:7946"'),
  addressFaults: z.array(z.string()).optional()
    .describe("Problems with this node's addresses, and their fixes; absent if there are none"),
  localAddress: z.string().optional().describe('Address that gossip listens on, if this node is behind NAT'),
  dataPathAddress: z.string().optional().describe('Advertised VXLAN address, if it is not that of gossip'),
  members: count.describe('Number of live nodes, including this one'),
  keys: z.strictObject({ generation: count, rotatedAt: time }).nullable()
    .describe('Key ring generation and time of the last rotation; null in an insecure cluster'),
  addressPool: z.strictObject({ ranges: z.array(z.string()), subnetSize: count }).optional()
    .describe('Ranges and prefix length for the subnets of new networks; absent for the default'),
  onPartition: z.enum(ON_PARTITION).describe('"majority": only a majority accepts changes and replaces tasks'),
  voters: z.array(z.string()).optional()
    .describe('Names of the managers of which a majority must store each change; absent if one manager is enough'),
  votersDown: z.array(z.string()).optional().describe('Those of the voters that are down; absent if there are none'),
  state: z.enum(REPLICA_STATES).describe("How far this node trusts its copy of the cluster's tables"),
  waitsFor: z.string().optional().describe('Why this node holds back work in that state; absent if it does not'),
  diskProblem: z.string().optional()
    .describe('Why this node counts as down although it forwards, and the fix; absent while its disk works'),
  latency: z.strictObject({ agreementMs: z.number().nullable(), diskMs: z.number().nullable() })
    .describe('Median time that the last changes took until a majority had them, and that the last syncs of cluster.db '
      + 'took; null with fewer than three in five minutes'),
  nameHolder: z.string().optional()
    .describe("Gossip address of another live node with this node's name; this node stays out of the cluster meanwhile"),
  certificate: z.strictObject({ expiresAt: time, fingerprint: z.string() }),
  tunnelFaults: z.array(z.string()).optional()
    .describe('Tunnel connectivity problems with other nodes, and their fixes; absent if there are none'),
  counters: counters.describe('Gossip counters, by name'),
}).meta({ id: 'Cluster' })
export interface ClusterView extends z.output<typeof clusterShape> {}

export const lastClusterShape = z.strictObject({
  name: z.string(),
  nodeId: z.string().describe('ID that this node had in that cluster'),
  role,
  end: z.enum(['removed', 'left'])
    .describe('"left": the node left, but no manager confirmed that its certificate was revoked'),
  by: z.string().nullable().describe('Manager that removed the node'),
  at: time,
  again: z.string().describe('Command to rejoin the cluster, with TOKEN as a placeholder'),
  certificateUntil: time,
}).meta({ id: 'LastCluster' })
/** Why this node is in no cluster any more, when nobody here wanted that. */
export interface LastClusterView extends z.output<typeof lastClusterShape> {}

export const notices = z.array(z.string()).optional().describe('Remarks on the chosen addresses; absent if none')

export const joinedShape = clusterShape.extend({
  through: z.string().describe('The specified node address that responded'),
  reconnected: z.boolean().optional().describe('True if the node was already a member, and has kept its identity'),
  notices,
}).meta({ id: 'Joined' })
export interface JoinedView extends z.output<typeof joinedShape> {}

export const nodeShape = z.strictObject({
  id: z.string(),
  name: z.string(),
  self: z.boolean(),
  role,
  pendingRole: role.optional().describe('Role of a promotion or demotion that the node has not completed'),
  status: z.enum(['Ready', 'Down', 'Restarting'])
    .describe('"Restarting": the node has announced a restart, and its tasks still serve'),
  restartSecondsLeft: count.optional().describe('Time until a restarting node is treated as failed'),
  diskFault: z.enum(['hung', 'failing']).optional()
    .describe('Present while the node forwards, but is "Down" for the other nodes because it cannot save its state'),
  availability: z.enum(['Active', 'Pause', 'Drain'])
    .describe('Whether the node accepts new service tasks (Active), only keeps its tasks (Pause), '
      + 'or has them moved away (Drain)'),
  managerStatus: z.enum(['Leader', 'Reachable', 'Unreachable', ''])
    .describe('"Leader" is a label computed from the list of live managers; there is no election'),
  version: z.string(),
  address: z.string().describe("Advertised address of the node's VTEP"),
  address6: z.string().optional().describe('IPv6 address of a dual-stack node, for its VTEP and gossip'),
  localAddress: z.string().optional().describe('Local address of the VTEP, if it is behind NAT'),
  mesh: z.string().describe('Advertised gossip address of the node'),
  localMesh: z.string().optional().describe('Local gossip address, if it is behind NAT'),
  joinedAt: time,
  epoch: count.describe("Time of the node's last start, in Unix seconds"),
  labels,
  resources: z.strictObject({ memoryOctets: count, nanoCpus: count.describe('CPU capacity; 1000000000 is one CPU') })
    .nullable().describe("Resources available to tasks; null if the node's version does not report them"),
  platform: z.strictObject({ os: z.string(), arch: z.string().describe('As `uname -m` prints it') }).optional()
    .describe("Absent if the node's version does not report it"),
  specVersion: count.describe("Incremented when the node's availability, labels or role change"),
}).meta({ id: 'Node' })
export interface NodeView extends z.output<typeof nodeShape> {}

export const updatedNodeShape = nodeShape.extend({
  warnings: z.array(z.string()).optional()
    .describe('The services that wait because this node has their volumes and no longer meets their constraints'),
}).meta({ id: 'UpdatedNode' })
export interface UpdatedNodeView extends z.output<typeof updatedNodeShape> {}

/** What is absent stays. */
export type NodeChange = {
  /** The change is refused unless the node has this one. */
  specVersion?: number | undefined
  availability?: 'active' | 'pause' | 'drain' | undefined
  labelsAdd?: Record<string, string> | undefined
  labelsRemove?: string[] | undefined
  role?: NodeRole | undefined
}

const tunnelWay = z.enum(['open', 'closed', 'unknown'])
const tunnelShape = z.strictObject({
  out: tunnelWay.describe('State of the direction from this node to the peer'),
  in: tunnelWay,
  faults: z.array(z.string()).describe('Tunnel problems and their fixes'),
}).describe('VXLAN connectivity (UDP 4789 by default); absent if the peer is not probed')

export const peerShape = z.strictObject({
  name: z.string(),
  id: z.string().nullable(),
  mesh: z.string().describe('Advertised gossip address'),
  mesh6: z.string().optional().describe('IPv6 gossip address of a dual-stack peer'),
  localMesh: z.string().optional().describe('Local gossip address of a peer behind NAT'),
  usesLocal: z.boolean().optional().describe('Whether this node sends to `localMesh`; absent without NAT'),
  source: z.string().optional()
    .describe("Address and port from which the peer's last authenticated gossip datagram arrived"),
  state: z.enum(['alive', 'suspect', 'dead', 'left']),
  reason: z.string().describe('Reason for the current state; may be empty'),
  doubtful: z.boolean().describe('Whether recent keepalives to or from the peer were lost'),
  rttMs: z.number().nullable(),
  tables: z.enum(['equal', 'differ', 'unknown'])
    .describe("Whether the peer's table digest matched this node's at the last comparison"),
  lastSeenMsAgo: z.number().nullable(),
  pathMtuOctets: z.int().nullable(),
  clockAheadMs: z.int().nullable().optional()
    .describe("How far the peer's clock is ahead of this node's; null if the peer has been silent for a minute"),
  tunnel: tunnelShape.optional(),
  sealed: z.array(peerSealingShape).optional()
    .describe('Encrypted networks that both nodes serve, or that the peer cannot join; absent if the cluster has none'),
}).meta({ id: 'Peer' })
/** `rttMs`: the round trip of the mesh's own probes. */
export interface PeerView extends z.output<typeof peerShape> {}

export const tokenShape = z.strictObject({
  role,
  token: z.string(),
  command: z.string().describe('Command to run on the joining node'),
}).meta({ id: 'Token' })
export interface TokenView extends z.output<typeof tokenShape> {}

export const tableShape = z.strictObject({
  table: z.string(), rows: count, hidden: count, digest: z.string(),
}).meta({ id: 'Table' })
export interface TableView extends z.output<typeof tableShape> {}

export const rowShape = z.strictObject({
  table: z.string(),
  key: z.string(),
  value: z.unknown().describe('Stored value; null for a deleted row'),
  deleted: z.boolean(),
  hidden: z.boolean().describe('Whether the row is inactive because it was deleted or its node is absent'),
  node: z.string().describe('Name or ID of the node that wrote the row'),
  writtenAt: time,
  stamp: z.string(),
}).meta({ id: 'TableRow' })
export interface TableRowView extends z.output<typeof rowShape> {}

export const changeShape = z.strictObject({
  at: time,
  what: z.enum(['member', 'row']),
  change: z.string()
    .describe('For a member, its new state; for a row, "set", "delete", "hide" or "show"'),
  name: z.string(),
  detail: z.unknown(),
}).meta({ id: 'ClusterChange' })
export interface ClusterChangeView extends z.output<typeof changeShape> {}

export const pingLineShape = z.strictObject({
  sent: count, received: count, minMs: z.number(), avgMs: z.number(), maxMs: z.number(),
}).meta({ id: 'PingLine' })
export interface PingLine extends z.output<typeof pingLineShape> {}

export const pingShape = z.strictObject({
  node: z.string(),
  underlay: pingLineShape.nullable(),
  mesh: pingLineShape.nullable(),
  pathMtuOctets: z.int().nullable(),
  tunnel: tunnelShape.optional(),
  notes: z.array(z.string()).describe('Problems found, and reasons for missing measurements'),
}).meta({ id: 'Ping' })
export interface PingView extends z.output<typeof pingShape> {}

/** --advertise-addr, --listen-addr and --data-path-addr. */
export type AddressSpec = Partial<Record<'advertise' | 'listen' | 'dataPath', string | undefined>>
export type InitSpec = AddressSpec & {
  name?: string | undefined
  insecure: boolean
  labels?: Record<string, string> | undefined
  addressPool?: string[] | undefined
  subnetSize?: number | undefined
  onPartition?: OnPartition | undefined
  forceNewCluster?: boolean | undefined
}
export type SettingsView = Readonly<{
  id: string; name: string; version: number; createdAt: string; updatedAt: string
  labels: Record<string, string>
  pool: SubnetPool
  /** The CA certificate, as PEM. */
  authority: string
  certificateLifeMs: number
  /** Exited tasks kept per slot. */
  taskHistory: number
}>
/** It is refused if the settings have another `version`. A field that is absent stays. */
export type SettingsChange = Readonly<{
  version?: number; labels?: Record<string, string> | undefined; onPartition?: OnPartition | undefined
  pool?: SubnetPool | undefined; rotateTokens: readonly NodeRole[]
}>
export type JoinSpec = AddressSpec & { token?: string | undefined; seeds: string[] }

/** Datagrams of one length, with their VXLAN header; 0: as short as they can be. */
export type TriedDatagrams = Readonly<{ count: number; sizeOctets: number; isTrain: boolean }>

export const featureLevelShape = z.strictObject({
  level: z.int().describe('The lowest level among all nodes and `max`'),
  max: z.int().nullable().describe('The level at which the cluster is held; null: none'),
  nodes: z.array(z.strictObject({ name: z.string(), level: z.int() })),
  warnings: z.array(z.string()),
}).meta({ id: 'FeatureLevel' })
export type FeatureLevelView = z.output<typeof featureLevelShape>
