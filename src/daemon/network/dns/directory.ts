// The names of all networks, kept up to date with the directory of the cluster and with the local tasks.
import { tryPrefix } from '../../../base/ip.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import type { Asker } from '../../../cluster/dns/answer.ts'
import { NameIndex, type NetworkNames, networkNames } from '../../../cluster/dns/names.ts'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { type DirectoryTask, endpointTask } from '../../../cluster/services/directory.ts'
import type { ContainerRecord } from '../../store/container-record.ts'
import type { NodeState } from '../../store/node-state.ts'
import { hostTaskId } from '../../store/records/shapes.ts'
import type { Directory } from '../directory/directory.ts'
import { presence, watchLocalEndpoints, watchRows } from '../directory/sources.ts'
import { leadOutside } from '../endpoints/outside.ts'
import { lacksHostIpv6 } from '../endpoints/host-ipv6.ts'

/** A task, as far as its names go: the networks of its interfaces, in their order. */
export type NamedTask = Readonly<{
  endpoints: readonly Readonly<{ network: string; links?: string[] | undefined }>[]
  service?: Readonly<{ service: string }> | null
  id?: string
  name?: string
  container?: ContainerRecord | undefined
  /** The host, which has other name servers for other names. */
  isHost?: boolean
  dns?: readonly string[] | undefined
  dnsSearch?: readonly string[] | undefined
}>

export type DirectoryOwner = Readonly<{ state: NodeState; directory: Directory }>

export class NameDirectory {
  readonly #state: NodeState
  readonly #directory: Directory
  readonly #shared = new NameIndex()
  /** For networks that the cluster does not know. */
  readonly #local = new NameIndex()
  /** By id. Those of the ingress network are addresses of nodes and of what is published, and have no names. */
  readonly #networks = new Map<string, NetworkNames>()

  constructor({ directory, state }: DirectoryOwner) {
    this.#state = state
    this.#directory = directory
    directory.tasks.watch(presence((task, isPresent) => this.#shared.toggleTask(task, isPresent)))
    directory.services.watch(presence((service, isPresent) => this.#shared.toggleService(service, isPresent)))
    const localTasks = new WatchedMap<DirectoryTask, number>()
    localTasks.watch(presence((task, isPresent) => this.#local.toggleTask(task, isPresent)))
    watchLocalEndpoints(state, portId => {
      const exposure = state.exposureAt(portId)
      if (exposure !== undefined) {
        return void localTasks.set(portId,
          endpointTask({ ...exposure, task: exposure.name, taskId: hostTaskId(''),
            noIpv6: lacksHostIpv6(state.networks.get(exposure.network)) }, '', 0n))
      }
      const { endpoint, task } = state.endpoints.get(portId) ?? {}
      if (endpoint === undefined || task === undefined) return void localTasks.delete(portId)
      localTasks.set(portId,
        endpointTask({ ...endpoint, task: task.name, taskId: task.id, hostname: task.hostname }, '', 0n))
    })
    state.tasks.watch(presence(({ container, hostname, name }, isPresent) => {
      for (const { aliases, network } of container?.networks ?? []) {
        const names = [name, ...aliases, ...hostname?.split('.', 1) ?? []]
        for (const { reserved } of [this.#shared, this.#local]) reserved.toggleContainer({ network, container: name, names }, isPresent)
      }
    }))
    state.networks.watch(id => this.#follow(id))
    watchRows(state, ({ networks }) => networks, id => this.#follow(id))
  }

  /** What the task may ask about: its networks, in the order of its interfaces. */
  askerOf(task: NamedTask): Asker {
    this.#directory.update()
    return {
      networks: task.endpoints.flatMap(({ network }) => this.#networks.get(network) ?? []),
      endpoints: task.endpoints,
      service: task.service?.service,
      others: () => this.networks(),
    }
  }

  /** All networks that have names, by name. */
  networks(): NetworkNames[] {
    this.#directory.update()
    return [...this.#networks.values()].sort((a, b) => a.label < b.label ? -1 : 1)
  }

  /** Of a task whose networks are all internal, nothing leaves the cluster. */
  mayAskOutside({ container, endpoints }: NamedTask): boolean {
    const { link, networks } = this.#state
    return (endpoints.length === 0 && container?.isIsolated !== true)
      || leadOutside(endpoints.flatMap(({ network }) =>
        link?.records.networks.get(network) ?? networks.get(network) ?? []))
  }

  #follow(id: string): void {
    const shared = this.#state.link?.records.networks.get(id)
    const network = shared ?? this.#state.networks.get(id)
    this.#networks.delete(id)
    if (network === undefined || network.name === INGRESS_NETWORK || !tryPrefix(network.subnet)) return
    this.#networks.set(id, networkNames(id, network, shared === undefined ? this.#local : this.#shared))
  }
}
