// What key rotation, certificate renewal and the RPC server need from a cluster membership.
import type { Family } from '../../../base/ip.ts'
import type { ReachCaller } from '../../../cluster/identity/reach.ts'
import type { MeshAddress } from '../../../cluster/mesh/address.ts'
import type { RpcClient } from '../../../cluster/rpc/client.ts'
import type { Write } from '../../../cluster/tables/events.ts'
import type { Plan } from '../../../cluster/tables/plan.ts'
import type { ClusterNode } from '../../../overlay/gossip.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import type { ReplicaView } from '../../store/replica/replica.ts'
import type { ClusterHost } from './host.ts'
import type { OwnIdentity } from './own-identity.ts'
import type { PeerHealth } from './peer-health.ts'
import type { Revocations } from './revocations.ts'

/** Implemented by ClusterLife. */
export interface ClusterAccess {
  readonly node: Pick<ClusterNode,
    'meet' | 'members' | 'nameHolder' | 'remove' | 'setKeys' | 'step' | 'tables' | 'transport' | 'write'>
  /** The advertised gossip address of this node, and the one that it binds. */
  readonly address: MeshAddress
  readonly localAddress: MeshAddress
  /** The second gossip address of a dual-stack node. */
  readonly address6: MeshAddress | undefined
  readonly records: ClusterRecords
  readonly replica: ReplicaView
  /** False from the moment that this node reads its demotion. */
  readonly isManager: boolean
  readonly health: Pick<PeerHealth, 'members'>
  readonly rpc: RpcClient
  readonly reachCaller: Pick<ReachCaller, 'callBack' | 'reach'>
  /** Where the node with this advertised address is reached now. */
  route(address: MeshAddress): MeshAddress
  /** The addresses of the live managers, each advertised one followed by its local one, then the second addresses. */
  managerPlaces(): MeshAddress[]
  /** Managers that are here, this node perhaps among them. @param all also those that are not */
  managers(all?: boolean): { id: string; address: MeshAddress }[]
  /** Demoted managers that have not handed over yet. @param all also those that are down */
  steppingDown(all?: boolean): { id: string; address: MeshAddress }[]
  /** Where a node with a main address of this family reaches this node and the others that are here. */
  places(family: Family): MeshAddress[]
  /** See ClusterLink. `node.write()` bypasses the majority. */
  write(writes: readonly Write[]): void
  change<T = void>(plan: Plan<T>): Promise<T>
  /** @throws ConflictError on a worker */
  checkManager(what: string): void
  /** @throws StorageError when rows that are written now would not outlive a restart */
  checkDisk(): void
  /** Resolves when the tables are on disk as they are now. @throws StorageError */
  save(): Promise<void>
  /** See StoreKeeper.syncInJob(). */
  syncRowsInJob(): Promise<void>
  /** Writes this node's row with the role of its current certificate. @param isCopying see RoleState */
  publishRole(isCopying: boolean): void
}

export type TrustParts = Readonly<{
  host: ClusterHost; cluster: ClusterAccess; identity: OwnIdentity; revocations: Revocations; closing: AbortSignal
}>
