// What the daemon shows of its cluster, and what it can be asked to do with it. As in views.ts,
// nothing here is a live object.
import { z } from 'zod'
import { peerSealingShape } from '../sealing/views.ts'
import type { ServiceTaskView } from '../services/views.ts'
import { count, counters, labels, time } from '../view-parts.ts'
import type { TunnelFault } from './tunnel-words.ts'

export const role = z.enum(['manager', 'worker'])
export type NodeRole = z.output<typeof role>

export const clusterShape = z.strictObject({
  id: z.string().describe('25 digits of base 36'),
  name: z.string(),
  nodeId: z.string().describe('Of this node'),
  nodeName: z.string(),
  role: role.describe('Of this node'),
  insecure: z.boolean().describe('Gossip goes in the clear'),
  address: z.string().describe('Where gossip of this node arrives: "192.168.56.11:7946"'),
  members: count.describe('Nodes that are here, this one included'),
  keys: z.strictObject({ generation: count, rotatedAt: time }).nullable()
    .describe('How often the key ring was rotated, and when last; null when insecure'),
  certificate: z.strictObject({ expiresAt: time, fingerprint: z.string() }),
  tunnelFaults: z.array(z.string()).optional()
    .describe('Other nodes with which no frames can be exchanged, and what mends it; absent: none'),
  counters: counters.describe('Of the mesh, by name'),
}).meta({ id: 'Cluster' })
export interface ClusterView extends z.output<typeof clusterShape> {}

export const lastClusterShape = z.strictObject({
  name: z.string(),
  nodeId: z.string().describe('Of this node there'),
  role,
  end: z.enum(['removed', 'left'])
    .describe('"left": it went, and no manager has said that its certificate counts no more'),
  by: z.string().nullable().describe('The manager that removed it'),
  at: time,
  again: z.string().describe('The command by which it joins again, with TOKEN in it'),
  certificateUntil: time,
}).meta({ id: 'LastCluster' })
/** Why this node is in no cluster any more, when nobody here wanted that. */
export interface LastClusterView extends z.output<typeof lastClusterShape> {}

export const joinedShape = clusterShape.extend({
  through: z.string().describe('Which of the nodes that were named has answered'),
}).meta({ id: 'Joined' })
export interface JoinedView extends z.output<typeof joinedShape> {}

export const nodeShape = z.strictObject({
  id: z.string(),
  name: z.string(),
  self: z.boolean(),
  role,
  status: z.enum(['Ready', 'Down']),
  availability: z.enum(['Active', 'Pause', 'Drain'])
    .describe('Whether it gets tasks of services, keeps them, or loses them'),
  managerStatus: z.enum(['Leader', 'Reachable', 'Unreachable', ''])
    .describe('"Leader": the manager to which derived work falls; nobody was elected'),
  version: z.string(),
  address: z.string().describe('Underlay address of its VTEP'),
  mesh: z.string().describe('Where its gossip arrives'),
  joinedAt: time,
  epoch: count.describe('Unix seconds of its last start'),
  labels,
  resources: z.strictObject({ memoryOctets: count, nanoCpus: count.describe('1000000000: one processor') })
    .nullable().describe('What it has for tasks; null: its release does not tell'),
  specVersion: count.describe('Counts changes of its availability and labels'),
}).meta({ id: 'Node' })
export interface NodeView extends z.output<typeof nodeShape> {}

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
  out: tunnelWay.describe('From this node to that one'),
  in: tunnelWay,
  faults: z.array(z.string()).describe('What is wrong with them, and what mends it'),
}).describe('Whether frames get through, by UDP 4789; absent: it is not probed')

export const peerShape = z.strictObject({
  name: z.string(),
  id: z.string().nullable(),
  mesh: z.string(),
  state: z.enum(['alive', 'suspect', 'dead', 'left']),
  reason: z.string().describe('Why it is in this state; empty: nothing to say'),
  doubtful: z.boolean().describe('It was not heard for a moment'),
  rttMs: z.number().nullable(),
  tables: z.enum(['equal', 'differ', 'unknown'])
    .describe('Whether its tables had the digest of ours when they were last compared'),
  lastSeenMsAgo: z.number().nullable(),
  pathMtuOctets: z.int().nullable(),
  clockAheadMs: z.int().nullable().optional()
    .describe('How far its clock is ahead of that of this node; null: it was not heard for a minute'),
  tunnel: tunnelShape.optional(),
  sealed: z.array(peerSealingShape).optional()
    .describe('Sealed networks that both serve, or in which it cannot take part; absent: the cluster has none'),
}).meta({ id: 'Peer' })
/** `rttMs`: the round trip of the mesh's own probes. */
export interface PeerView extends z.output<typeof peerShape> {}

export const tokenShape = z.strictObject({
  role,
  token: z.string(),
  command: z.string().describe('What another node is to say'),
}).meta({ id: 'Token' })
export interface TokenView extends z.output<typeof tokenShape> {}

export const tableShape = z.strictObject({
  table: z.string(), rows: count, hidden: count, digest: z.string(),
}).meta({ id: 'Table' })
export interface TableView extends z.output<typeof tableShape> {}

export const rowShape = z.strictObject({
  table: z.string(),
  key: z.string(),
  value: z.unknown().describe('As it was written; null for a row that was deleted'),
  deleted: z.boolean(),
  hidden: z.boolean().describe('Deleted, or of a node that is not there: without effect'),
  node: z.string().describe('Name of the node that wrote it, or its id'),
  writtenAt: time,
  stamp: z.string(),
}).meta({ id: 'TableRow' })
export interface TableRowView extends z.output<typeof rowShape> {}

export const changeShape = z.strictObject({
  at: time,
  what: z.enum(['member', 'row']),
  change: z.string()
    .describe('Of a member its new state; of a row "set", "delete", "hide" or "show"'),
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
  notes: z.array(z.string()).describe('What is wrong, or could not be measured, and why'),
}).meta({ id: 'Ping' })
export interface PingView extends z.output<typeof pingShape> {}

export type InitSpec = {
  /** An address or a device of this machine; absent: the underlay's. */
  advertise?: string | undefined
  name?: string | undefined
  insecure: boolean
}
export type JoinSpec = { token: string; seeds: string[]; advertise?: string | undefined }

/** Datagrams of one length, with their VXLAN header; 0: as short as they can be. */
export type TriedDatagrams = Readonly<{ count: number; sizeOctets: number; isTrain: boolean }>

/** Everything that can be asked about the cluster. Nodes go by name, id, or id prefix. */
export interface ClusterControl {
  /** null: this node is in no cluster */
  view(): ClusterView | null
  /** Why this node is in no cluster any more, when nobody here wanted that. */
  last(): LastClusterView | null
  /** @throws ConflictError when this node is in a cluster already */
  init(spec: InitSpec): Promise<{ cluster: ClusterView; worker: TokenView }>
  /** @throws ConflictError in a cluster already, or what the others refuse */
  join(spec: JoinSpec): Promise<JoinedView>
  /** @throws ConflictError when the last manager leaves without `force` */
  leave(force: boolean): Promise<void>
  /** @throws ConflictError on a worker */
  token(role: NodeRole): TokenView
  rotateToken(role: NodeRole): Promise<TokenView>
  rotateKeys(): Promise<ClusterView>
  nodes(): NodeView[]
  node(which: string): NodeView
  /** @throws ConflictError on a worker, or for another role: that stands in its certificate */
  updateNode(which: string, change: NodeChange): Promise<NodeView>
  /** The tasks of services on a node. */
  nodeTasks(which: string): ServiceTaskView[]
  /** @throws ConflictError for a node that is alive, unless `force` is true */
  removeNode(which: string, force: boolean): Promise<void>
  peers(): PeerView[]
  tables(): TableView[]
  table(name: string): TableRowView[]
  /** Find out now whether the tunnels to a node, or to all, are open. It takes 3 seconds at most. */
  lookAtTunnels(which?: string): Promise<void>
  /** What is wrong with tunnels that begin or end here. */
  tunnelFaults(): TunnelFault[]
  /** How many of the datagrams of each kind get to a node through its tunnel; null: it does not say. */
  tryTunnel(which: string, kinds: readonly TriedDatagrams[]): Promise<number[] | null>
  /** Changes from now on, until the signal fires. */
  watch(signal: AbortSignal): AsyncIterable<ClusterChangeView>
  ping(which: string, count: number, signal: AbortSignal): Promise<PingView>
}
