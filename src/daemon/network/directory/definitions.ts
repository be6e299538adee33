// The services that the directory lists, and the published ports that each of them gets.
import { MultiMap } from '../../../base/multi-map.ts'
import { PortClaims, portConflicts } from '../../../cluster/services/spec/port-claims.ts'
import { existingRow, tombstoneKey } from '../../../cluster/services/removals.ts'
import { ENDED_STATES, type PublishedPort, type ServiceSpec } from '../../../cluster/services/rows.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { drain, presence, watchRows } from './sources.ts'

export type Definition = Readonly<{
  id: string
  createdAt: number
  spec: ServiceSpec
  /** A removed service is listed until its tasks have ended. */
  isRemoved: boolean
  /** Without those that it has lost to another service. */
  ports: readonly PublishedPort[]
}>

type Change = Readonly<{ id: string; before: Definition | undefined; after: Definition | undefined }>

/** Any number of existing services can have the same port in host mode. */
function contendingPorts({ isRemoved, spec }: Definition): PublishedPort[] {
  return spec.ports.filter(({ mode }) => isRemoved || mode === 'ingress')
}

export class ServiceDefinitions {
  readonly #definitions = new Map<string, Definition>()
  /** Keys of task rows, by service ID. */
  readonly #liveTasks = new MultiMap<string, string>()
  /** Service IDs, by network ID and by published port number. */
  readonly #byNetwork = new MultiMap<string, string>()
  readonly #byPort = new MultiMap<number, string>()
  /** The part of `#byPort` that can gain or lose the port because of another service's port in host mode. */
  readonly #contenders = new MultiMap<number, string>()
  readonly #stale = new Set<string>()

  constructor(state: NodeState) {
    watchRows(state, ({ services }) => services, key => this.#stale.add(key.split('/')[0]!))
    watchRows(state, ({ tasks }) => tasks, presence((task, isPresent, key) => {
      if (task.hidden || ENDED_STATES.includes(task.state)) return
      this.#liveTasks.toggle(task.service, key, isPresent)
      this.#stale.add(task.service)
    }))
  }

  get(id: string): Definition | undefined {
    return this.#definitions.get(id)
  }

  attachedTo(network: string): string[] {
    return this.#byNetwork.get(network)
  }

  liveTasksOf(id: string): string[] {
    return this.#liveTasks.get(id)
  }

  update({ services }: ClusterRecords): Change[] {
    const changes: Change[] = []
    for (const id of drain(this.#stale)) {
      const existing = existingRow(services, id)
      const row = existing ?? (this.#liveTasks.has(id) ? services.get(tombstoneKey(id)) : undefined)
      const before = this.#definitions.get(id)
      if (row?.spec === before?.spec) continue
      const after = row
        && { id, createdAt: row.createdAt, spec: row.spec, isRemoved: existing === undefined, ports: [] }
      if (before !== undefined) this.#toggle(before, false)
      if (after !== undefined) this.#toggle(after, true)
      changes.push({ id, before, after })
    }
    const affected = this.#sharingPorts(changes.flatMap(({ after, before }) => [before ?? [], after ?? []].flat()))
    return [...changes, ...this.#assignPorts(affected)]
  }

  #toggle(definition: Definition, isPresent: boolean): void {
    const { id, spec } = definition
    if (isPresent) this.#definitions.set(id, definition)
    else this.#definitions.delete(id)
    for (const network of spec.task.networks) this.#byNetwork.toggle(network.id, id, isPresent)
    for (const { published } of spec.ports) this.#byPort.toggle(published, id, isPresent)
    for (const { published } of contendingPorts(definition)) this.#contenders.toggle(published, id, isPresent)
  }

  /** Those of these services that publish ports, and the services that can be in conflict with them. */
  #sharingPorts(services: readonly Definition[]): Definition[] {
    const publishing = services.filter(({ spec }) => spec.ports.length > 0)
    const numbers = new Set(publishing.flatMap(service => [...contendingPorts(service),
      ...service.spec.ports.filter(({ published }) => this.#contenders.has(published))]).map(port => port.published))
    const ids = new Set([...publishing.map(({ id }) => id), ...[...numbers].flatMap(number => this.#byPort.get(number))])
    return [...ids].flatMap(id => this.#definitions.get(id) ?? [])
  }

  /** A removed service keeps a port until an existing one needs it. */
  #assignPorts(services: readonly Definition[]): Change[] {
    const rivals = this.#sharingPorts(services).filter(({ isRemoved }) => !isRemoved)
    const lost = new Set(portConflicts(rivals).map(({ port }) => port))
    const served = new PortClaims(rivals.flatMap(({ spec }) => spec.ports).filter(port => !lost.has(port)))
    return services.map(before => {
      const { id, isRemoved, spec } = before
      // On the host network the program itself listens on the node, so nothing may be forwarded or reserved.
      const ports = spec.task.hostNetwork === true ? []
        : spec.ports.filter(port => isRemoved ? served.overlapping(port).length === 0 : !lost.has(port))
      this.#definitions.set(id, { ...before, ports })
      return { id, before, after: this.#definitions.get(id) }
    })
  }
}
