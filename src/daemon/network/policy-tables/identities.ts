// What selectors know about the local tasks and about the endpoints of other nodes.
import { MultiMap } from '../../../base/multi-map.ts'
import { INGRESS_NETWORK } from '../../../cluster/networks/subnets.ts'
import { SERVICE_NAME_LABEL, type TaskIdentity } from '../../../cluster/policy/select.ts'
import { existingRow, serviceOfKey, tombstoneKey } from '../../../cluster/services/removals.ts'
import { ENDED_STATES, previousKey, type ServiceTaskRow } from '../../../cluster/services/rows.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { ClusterRecords, Known } from '../../store/records/records.ts'
import { type EndpointRow, INGRESS_TASK, isHostRow, namedTaskKey, ownerOf } from '../../store/records/shapes.ts'
import type { TaskRecord } from '../../store/state.ts'
import { presence, watchRows } from '../directory/sources.ts'
import { type KubernetesObjects, podScopes } from './kubernetes.ts'
import { ownLabels } from './labels.ts'

type Labels = TaskIdentity['labels']

export type LocalTask = Pick<TaskRecord, 'endpoints' | 'labels' | 'service'>

/** Receives the tasks and endpoints whose identity may have changed. */
export type IdentityWatcher = Readonly<{ task(id: string): void; endpoint(key: string): void }>

export class Identities {
  readonly #state: NodeState
  readonly #kubernetes: KubernetesObjects
  /** By service ID. A removed service keeps them while it has a tombstone, which has no labels. */
  readonly #serviceLabels = new Map<string, Labels>()
  /** IDs of local tasks, by service ID and by podScopes(). */
  readonly #localTasks = new MultiMap<string, string>()
  /** Keys of task rows, by service ID. */
  readonly #taskRows = new MultiMap<string, string>()
  /** Keys of endpoint rows: by containerKey(), namedTaskKey(), podScopes(), network ID and "NETWORK ADDRESS". */
  readonly #endpoints = new MultiMap<string, string>()

  constructor(state: NodeState, kubernetes: KubernetesObjects, watcher: IdentityWatcher) {
    this.#state = state
    this.#kubernetes = kubernetes
    const touchEndpoints = (key: string): void => this.#endpoints.get(key).forEach(one => watcher.endpoint(one))
    kubernetes.watch(scope => {
      for (const task of this.#localTasks.get(scope)) watcher.task(task)
      touchEndpoints(scope)
    })
    state.tasks.watch(presence(({ labels, service }, isPresent, id) => {
      for (const scope of podScopes(labels)) this.#localTasks.toggle(scope, id, isPresent)
      if (service !== null) this.#localTasks.toggle(service.service, id, isPresent)
      watcher.task(id)
    }))
    state.networks.watch((id, after, before) => {
      if (after?.name === before?.name) return
      for (const { task } of state.endpointsIn(id).values()) watcher.task(task.id)
    })
    watchRows(state, ({ endpoints }) => endpoints, presence((row, isPresent, key) => {
      for (const index of [containerKey(row), namedTaskKey(row), row.network, `${row.network} ${row.address}`,
        ...podScopes(row.labels)]) {
        this.#endpoints.toggle(index, key, isPresent)
      }
      watcher.endpoint(key)
      touchEndpoints(containerKey(row))
    }))
    watchRows(state, ({ networks }) => networks, id => {
      for (const key of this.#endpoints.get(id)) {
        const row = state.link?.records.endpoints.get(key)
        if (row !== undefined) touchEndpoints(containerKey(row))
      }
    })
    watchRows(state, ({ tasks }) => tasks, presence(({ service }, isPresent, key) => {
      this.#taskRows.toggle(service, key, isPresent)
      touchEndpoints(key)
    }))
    watchRows(state, ({ services }) => services, key => {
      const id = serviceOfKey(key)
      const services = state.link?.records.services
      const labels = services && existingRow(services, id)?.spec.labels
      if (labels !== undefined) this.#serviceLabels.set(id, labels)
      else if (services?.has(tombstoneKey(id)) !== true && !this.#localTasks.has(id)) this.#serviceLabels.delete(id)
      for (const task of this.#localTasks.get(id)) watcher.task(task)
      for (const task of this.#taskRows.get(id)) touchEndpoints(task)
    })
  }

  ofTask(task: LocalTask): TaskIdentity {
    const networks = networkNames(task.endpoints.map(({ network }) => this.#state.networks.get(network)?.name))
    return task.service === null ? this.#standalone(task.labels, networks)
      : this.#ofService(task.service.service, task.labels[SERVICE_NAME_LABEL], ownLabels(task), networks)
  }

  /** null if it is the endpoint of a host. */
  ofEndpoint(row: Known<EndpointRow>): TaskIdentity | null {
    const records = this.#state.link?.records
    if (records === undefined || row.taskId === INGRESS_TASK || isHostRow(row)) return null
    const networks = networkNames(this.#endpoints.get(containerKey(row))
      .map(key => records.networks.get(records.endpoints.get(key)?.network ?? '')?.name))
    const task = records.tasks.get(namedTaskKey(row))
    if (task === undefined || !isContainerOf(task, row)) {
      return this.#standalone(row.labels ?? {}, networks)
    }
    const service = records.services.get(task.service) ?? records.services.get(tombstoneKey(task.service))
    return this.#ofService(task.service, service?.spec.name, { ...templateLabels(records, task), ...row.labels }, networks)
  }

  /** Keys of the endpoint rows in a network, or of those that claim one IPv4 address of it. */
  endpointsIn(network: string, address?: string): string[] {
    return this.#endpoints.get(address === undefined ? network : `${network} ${address}`)
  }

  #standalone(labels: Labels, networks: string[]): TaskIdentity {
    const pod = this.#kubernetes.podOf(labels)
    return { service: null, labels, networks, ...pod !== undefined && { pod } }
  }

  #ofService(id: string, name: string | undefined, own: Labels, networks: string[]): TaskIdentity {
    return { service: name ?? null, networks,
      labels: { ...this.#serviceLabels.get(id), ...own, ...name !== undefined && { [SERVICE_NAME_LABEL]: name } } }
  }
}

/** A task row names no container while the task starts, nor after its container was removed. */
function isContainerOf({ container, state }: ServiceTaskRow, { taskId }: EndpointRow): boolean {
  return container === null ? !ENDED_STATES.includes(state) : container === taskId
}

/** The same for all endpoints of a task. */
function containerKey({ key, taskId }: Known<EndpointRow>): string {
  return `${ownerOf(key)}:${taskId}`
}

function networkNames(names: readonly (string | undefined)[]): string[] {
  return [...new Set(names)].filter(name => name !== undefined).filter(name => name !== INGRESS_NETWORK).sort()
}

/** Endpoint rows omit long labels, and those of older releases have none. */
function templateLabels({ services }: ClusterRecords, { generation, service }: ServiceTaskRow): Labels | undefined {
  return [services.get(service), services.get(previousKey(service))].find(row => row?.generation === generation)
    ?.spec.task.containerLabels
}
