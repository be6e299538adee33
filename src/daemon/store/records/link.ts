// What the daemon's own tables (networks, tasks) need of the cluster: its rows, and a way to write
// those that are this node's to write.
import { NotManagerError } from '../../../base/errors.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import type { MeshAddress } from '../../../cluster/mesh/address.ts'
import type { Contact } from '../../../cluster/mesh/contact.ts'
import type { LagState } from '../../../cluster/mesh/lag.ts'
import type { RpcClient } from '../../../cluster/rpc/client.ts'
import type { SealingRow } from '../../../cluster/sealing/rows.ts'
import type { FloatingCounters } from '../../../cluster/floating/counters.ts'
import type { DrainCounters } from '../../../cluster/services/tasks/drains.ts'
import type { ServiceTaskRow } from '../../../cluster/services/rows.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { ChangeOptions, Plan } from '../../../cluster/tables/plan.ts'
import type { SealedTunnel } from '../../../path/sealing/associations.ts'
import type { ReplicaView } from '../replica/replica.ts'
import type { AddressPair } from './addresses.ts'
import type { SealingView } from './views.ts'
import type { ClusterRecords } from './records.ts'

/** Sealed networks, by their ids. */
export interface SealingLink {
  /** For a task that is to join it. @throws ConflictError that says why this node has none */
  awaitKey(network: string): Promise<void>
  /** This node has endpoints in these networks now. Returns its sealing rows, by key. */
  serve(networks: ReadonlySet<string>): Map<string, SealingRow>
  /** For the packet workers, with the image of this number; the same list as long as nothing is different. */
  tunnels(generation: number): readonly SealedTunnel[]
  view(network: string): SealingView
}

export interface ClusterLink {
  readonly nodeId: string
  /** As in its certificate, whatever the host is called now. */
  readonly nodeName: string
  /** By which other nodes know this one, and it them. */
  readonly identity: Identity
  readonly records: ClusterRecords
  readonly sealing: SealingLink
  readonly rpc: RpcClient
  /** This node's VTEP. Those of the other nodes are in `records.dataAddresses`. */
  readonly dataAddress: AddressPair
  /** It may write signed rows. */
  readonly isManager: boolean
  /** A member is missing: it may live on, and decide things on its side of a split. */
  readonly isSplit: boolean
  /** What this node may do with its copy of the tables. */
  readonly replica: ReplicaView
  /** The other nodes of the cluster that gossip knows, including those that are down. */
  readonly peerIds: readonly string[]
  readonly lag: LagState
  /** The names of the other nodes that have recently reported lag. */
  readonly laggingPeers: readonly string[]
  /** The packet path was given all that the rows say. */
  readonly isFollowed: boolean
  /** Rows of tasks of services that this node wrote before it was stopped, by task id. */
  readonly restoredTasks: Map<string, ServiceTaskRow>
  /** What was said about tasks that are about to stop. */
  readonly drainCounters: DrainCounters
  readonly floatingCounters: FloatingCounters
  /** Managers that are here, this node perhaps among them. */
  managers(): { id: string; address: MeshAddress }[]
  /**
   * Writes this node's own rows and leases at once. Where managers need a majority, their other rows are written later,
   * together, and only if none of them has changed meanwhile. Commands use change().
   */
  write(writes: readonly Write[]): void
  /** Settles when the rows of earlier calls of write() are in the tables, were dropped, or must wait for a majority. */
  flush(): Promise<void>
  /**
   * Runs `plan` on the latest rows, and resolves when its writes are stored: by a majority of the managers, if the cluster
   * requires that. A plan without writes only brings this node up to date.
   * @throws what `plan` throws; NoMajorityError; UnsavedChangeError; if it writes, as checkManager() and checkDisk()
   */
  change<T = void>(plan: Plan<T>, options?: ChangeOptions): Promise<T>
  /** Where managers need a majority, resolves when that many have this manager's secrets and configs. */
  replicateContents(): Promise<void>
  /** Below feature level 6, resolves when no row carries a position any more. @throws NoMajorityError */
  unmarkRows(): Promise<void>
  /** A message that fits into a datagram, to the node of this id. It may be lost. */
  send(to: string, octets: Uint8Array): void
  /** As send(), but without waiting until this node's rows are on disk. */
  sendNow(to: string, bytes: Uint8Array): void
  /**
   * Passes the messages whose first byte is `tag` to `handler`, which replaces an earlier one. `from` is the ID of the
   * node at whose address a message began, or null.
   */
  onMessage(tag: number, handler: (from: string | null, bytes: Uint8Array) => void): void
  /** How well this node hears that of this id; null when it has not met it. */
  contact(nodeId: string): Contact | null
  /** Their replies show in contact(). */
  ping(nodeIds: readonly string[]): void
  /** @throws ConflictError on a worker; @param what what only managers do: "create networks" */
  checkManager(what: string): void
  /** For work that precedes a change(), such as a pull. @throws StorageError when rows that are written now would not outlive a restart */
  checkDisk(): void
  /** Resolves when the tables are on disk as they are now. @throws StorageError */
  save(): Promise<void>
  /** A consistent copy of cluster.db. */
  snapshot(): Uint8Array
}

export function notInCluster(): NotManagerError {
  return new NotManagerError(
    'this node is not part of a cluster; run `tapmesh init` to create one, or `tapmesh join` to join one')
}
