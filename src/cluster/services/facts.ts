// Rows of the shared tables as the machines of this folder take them: with their keys understood,
// and without those that have no effect.
import { type Watched, WatchedMap } from '../../base/watched-map.ts'
import { clusterLevel, type Feature, FEATURES, supports } from '../features/level.ts'
import type { Contact } from '../mesh/contact.ts'
import type { HostResources } from './spec/resources.ts'
import {
  ENDED_STATES, type LeaseRow, type NodeSpecRow, type RolloutRow, type ServiceRow, type ServiceTaskRow,
} from './rows.ts'
import { ServiceIndex } from './service-index.ts'
import type { VolumeFact } from './volume-rows.ts'

export type NodeFact = Readonly<{
  id: string
  name: string
  role: 'manager' | 'worker'
  /** The mesh says that it is there; a suspect is. */
  isAlive: boolean
  /** It counts as alive and its tasks serve, but its daemon is restarting and can do nothing. */
  isRestarting?: boolean
  availability: NodeSpecRow['availability']
  /** See cluster/features/level.ts. */
  level?: number | undefined
  labels: Readonly<Record<string, string>>
  /** Absent: its release does not tell. */
  resources?: Readonly<HostResources> | undefined
  joinedAt?: string
  /** The address that it advertises. */
  address?: string | undefined
  /** Only of this node: its disk has failed. It keeps its tasks, but takes on no work. To the others it is not alive. */
  isSuspended?: true
  /** Only of another node: it is suspended. So it is not alive, although it is reachable and runs its tasks. */
  hasDiskFault?: true
  /** How well this node hears it; without it `isAlive` is all that is known. */
  contact?: Contact
}>

/** The cluster setting `onPartition`. */
export type PartitionRule = 'majority' | 'continue'

export type NetworkFact = Readonly<{ id: string; name: string }>

export type ServiceFact = Readonly<
  Pick<ServiceRow, 'generation' | 'givenUp' | 'kept' | 'origins' | 'slots' | 'spec' | 'spreads' | 'version'>
  & { id: string }
>

export type TaskFact = ServiceTaskRow & Readonly<{
  /** 25 digits */
  id: string
  node: string
  /** Its node is not here: kept, but without effect. */
  isHidden: boolean
}>

/** The facts of a cluster, in maps that report their changes. */
export class ClusterFacts {
  /** By id, including the nodes that are away. */
  readonly nodes = new WatchedMap<NodeFact>()
  /** The group "standby" has the nodes that are here and do not know standby tasks. */
  readonly nodesLacking = this.nodes.index(node => node.isAlive && !supports(node, 'standby') ? 'standby' : null)
  /** The service table by key. */
  readonly rows = new WatchedMap<ServiceRow>()
  /** The services that exist, by id. */
  readonly services = new WatchedMap<ServiceFact>()
  /** By service id. */
  readonly rollouts = new WatchedMap<RolloutRow>()
  /** By taskKey(), including those of nodes that are away and of services that were removed. */
  readonly tasks = new WatchedMap<TaskFact>()
  /** By volumeKey(), including those of nodes that are away. */
  readonly volumes = new WatchedMap<VolumeFact>()
  /** By node id. */
  readonly volumesOn = this.volumes.index(volume => volume.node)
  readonly volumesNamed = this.volumes.index(volume => volume.name)
  /** By policy id: the stamp of its last change, which may be its removal. */
  readonly policyStamps = new WatchedMap<bigint>()
  /** The settings of the cluster, as its only entry. */
  readonly settings = new WatchedMap<Readonly<{ maxLevel?: number | undefined; onPartition?: PartitionRule | undefined }>>()
  /** By leaseKey(). */
  readonly leases: Watched<LeaseRow>
  readonly networks: Watched<Readonly<{ name: string }>>
  /** By service id. */
  readonly tasksOf = this.tasks.index(task => task.service)
  /** By service id: the tasks that have not ended, on nodes that are here. */
  readonly liveTasksOf = this.tasks.index(({ isHidden, service, state }) =>
    isHidden || ENDED_STATES.includes(state) ? null : service)
  readonly serviceIndex = new ServiceIndex()
  readonly #nodesBy = this.nodes.index(node => {
    if (node.isRestarting === true) return 'restarting'
    if (node.isSuspended === true) return 'suspended'
    return node.isAlive ? node.role : 'away'
  })

  constructor({ leases, networks }: Pick<ClusterFacts, 'leases' | 'networks'>) {
    this.leases = leases
    this.networks = networks
    this.services.watch((_, after, before) => this.serviceIndex.update(after, before))
  }

  /** Ids of the managers whose daemons run. */
  get managers(): string[] {
    return [...this.#nodesBy('manager').keys()]
  }

  /** The nodes that are waited for. They forward by the tables that they had when they stopped. */
  get restarting(): NodeFact[] {
    return [...this.#nodesBy('restarting').values()]
  }

  get onPartition(): PartitionRule | undefined {
    return this.settings.values().next().value?.onPartition
  }

  /** Whether the feature level of the cluster lets managers use a feature. */
  allows(feature: Feature): boolean {
    const { maxLevel } = this.settings.values().next().value ?? {}
    return clusterLevel({ maxLevel, nodes: [...this.nodes.values()] }) >= FEATURES[feature]
  }

  get awayCount(): number {
    return this.#nodesBy('away').size
  }
}

/** Whether its daemon can take on work. */
export function isRunning({ isAlive, isRestarting, isSuspended }: NodeFact): boolean {
  return isAlive && isRestarting !== true && isSuspended !== true
}

/** Whether a change of a node can move work that is shared among the managers that are here. */
export function changesManagers(after: NodeFact | undefined, before: NodeFact | undefined): boolean {
  const isManaging = (node: NodeFact | undefined): boolean => node?.role === 'manager' && isRunning(node)
  return isManaging(after) !== isManaging(before)
}
