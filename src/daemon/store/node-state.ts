// Everything that the daemon knows about its node, with change notifications. Records and settings are stored in
// state.db; open devices and the link to the cluster last only as long as the daemon.
import { isDeepStrictEqual } from 'node:util'
import { LimitError } from '../../base/errors.ts'
import { WatchedMap } from '../../base/watched-map.ts'
import type { Tap } from '../../kernel/device/tap-device.ts'
import { PORTS_MAX } from '../../path/fib/image.ts'
import { Disk } from './disk.ts'
import type { ClusterLink } from './records/link.ts'
import type { UnsavedFiles } from './saver.ts'
import {
  type EndpointRecord, type ExposureRecord, type HostEndpoint, type NetworkRecord, type Settings, settings, type State,
  type TaskRecord, vtepKey, type VtepRecord,
} from './state.ts'
import { NamedTable, type StateWriter, Table } from './table.ts'
import { TaskTable } from './task-table.ts'

export type TaskEndpoint = Readonly<{ task: TaskRecord; endpoint: EndpointRecord }>

type Values = Pick<NodeState, keyof Settings | 'host' | 'link'>

export class NodeState {
  readonly networks: NamedTable<NetworkRecord>
  /** By network ID. Their TAPs are in `taps`. */
  readonly exposures: Table<ExposureRecord>
  /** Why a network is not exposed although it should be, by network ID. */
  readonly exposureErrors = new Map<string, string>()
  /** Why the host has no resolver although a network is exposed. */
  resolverError: string | null = null
  readonly vteps: Table<VtepRecord>
  readonly tasks: TaskTable
  /** The last request that a task's read-only Docker socket has refused in this run, by task ID. */
  readonly refusedWrites = new Map<string, Readonly<{ request: string; atMs: number }>>()
  /** The endpoints of all tasks by port ID, derived from `tasks`. */
  readonly endpoints = new WatchedMap<TaskEndpoint, number>()
  readonly endpointsIn = this.endpoints.index(({ endpoint }) => endpoint.network)
  /** TAPs that the packet workers hold, by port ID. */
  readonly taps = new WatchedMap<Tap, number>()
  /** IDs of tasks from before a restart that are not adopted yet. They are still announced to other nodes. */
  readonly awaited = new WatchedMap<true>()
  readonly unsaved: UnsavedFiles
  readonly disk: Disk

  // Single values, changed with set(). The stored ones are described in state.ts.
  declare readonly nextPortId: number
  declare readonly pathMtu: Settings['pathMtu']
  declare readonly hasIpv6Nodes: boolean
  declare readonly advertise: Settings['advertise']
  declare readonly advertise6: Settings['advertise6']
  declare readonly advertiseDevice: Settings['advertiseDevice']
  declare readonly clusterAddresses: Settings['clusterAddresses']
  declare readonly wayOut: Settings['wayOut']
  declare readonly siteId: Settings['siteId']
  declare readonly lastCluster: Settings['lastCluster']
  declare readonly hasHostRules: boolean
  declare readonly hasHostRules6: boolean
  declare readonly ipv6Forwarding: Settings['ipv6Forwarding']
  /** Present while ports are published. Its TAP is one of `taps`. */
  readonly host: HostEndpoint | null = null
  /** The cluster that this node is in. */
  readonly link: ClusterLink | null = null

  readonly #writer: StateWriter
  readonly #watchers = new Set<Readonly<{ name: string; watcher: () => void }>>()
  /** 1 for each port slot that a task uses. */
  readonly #slots = new Uint8Array(PORTS_MAX)

  constructor({ exposures, networks, tasks, vteps, ...values }: State, writer: StateWriter, unsaved: UnsavedFiles,
    disk = new Disk()) {
    Object.assign(this, values)
    this.#writer = writer
    this.unsaved = unsaved
    this.disk = disk
    this.networks = new NamedTable('network', writer, networks)
    this.exposures = new Table<ExposureRecord>('exposures', ({ network }) => network, writer, exposures)
    this.vteps = new Table<VtepRecord>('vteps', vtepKey, writer, vteps)
    this.tasks = new TaskTable(writer, tasks)
    for (const { complete, id } of tasks) if (complete) this.awaited.set(id, true)
    this.endpoints.watch((_, after, before) => {
      if (before !== undefined) this.#slots[before.endpoint.slot] = 0
      if (after !== undefined) this.#slots[after.endpoint.slot] = 1
    })
    this.tasks.watch((_, after, before) => this.#indexEndpoints(after, before))
  }

  /** Records facts, as Table.update() does. */
  set(patch: Partial<Values>): void {
    const changed = Object.entries(patch).filter(([name, value]) => name === 'link'
      ? this.link !== value : !isDeepStrictEqual(this[name as keyof Values], value))
    Object.assign(this, patch)
    for (const [name, value] of changed) {
      if (name in settings.shape) this.#writer.note('settings', name, value)
      for (const one of this.#watchers) if (one.name === name) one.watcher()
    }
  }

  /** Calls `watcher` after each change of a single value. @returns a function that stops watching */
  watch(name: keyof Values, watcher: () => void): () => void {
    const one = { name, watcher }
    this.#watchers.add(one)
    return () => this.#watchers.delete(one)
  }

  /**
   * Numbers for a new endpoint: a port ID that was never used, and the lowest free slot.
   * @param planned endpoints that have their numbers but are not stored yet
   */
  nextPort(planned: readonly Pick<EndpointRecord, 'slot'>[] = []): Pick<EndpointRecord, 'portId' | 'slot'> {
    const reserved = [...planned, ...this.exposures.list()]
    for (let slot = this.#slots.indexOf(0); slot >= 0; slot = this.#slots.indexOf(0, slot + 1)) {
      if (slot === this.host?.slot || reserved.some(one => one.slot === slot)) continue
      const portId = this.nextPortId
      this.set({ nextPortId: portId + 1 })
      return { portId, slot }
    }
    throw new LimitError(`this node has reached the limit of ${PORTS_MAX} endpoints`)
  }

  exposureAt(portId: number): ExposureRecord | undefined {
    return this.exposures.size === 0 ? undefined : this.exposures.list().find(one => one.portId === portId)
  }

  /** Records a change of one endpoint of a task. */
  updateEndpoint({ endpoint: { portId }, task }: TaskEndpoint, patch: Partial<EndpointRecord>): void {
    const endpoints = task.endpoints.map(one => one.portId === portId ? { ...one, ...patch } : one)
    this.tasks.update(task, { endpoints })
  }

  #indexEndpoints(after: TaskRecord | undefined, before: TaskRecord | undefined): void {
    for (const { portId } of before?.endpoints ?? []) {
      if (after?.endpoints.some(one => one.portId === portId) !== true) this.endpoints.delete(portId)
    }
    for (const endpoint of after?.endpoints ?? []) {
      if (before?.endpoints.includes(endpoint) !== true) this.endpoints.set(endpoint.portId, { task: after!, endpoint })
    }
  }
}
