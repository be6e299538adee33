// What the shared tables say, understood: nodes, networks and endpoints by their keys. It follows
// every change of a row and is never written to by anything else.
import { isDeepStrictEqual } from 'node:util'
import type { z } from 'zod'
import type { Family } from '../../../base/ip.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { levelOf } from '../../../cluster/features/level.ts'
import { activeRole, type RoleState } from '../../../cluster/identity/roles.ts'
import { LeaseBook } from '../../../cluster/leases/book.ts'
import { COUNTER_BITS } from '../../../cluster/leases/space.ts'
import { type PolicyRow, TABLE_POLICY } from '../../../cluster/policy/rows.ts'
import { TargetIndex } from '../../../cluster/policy/target-index.ts'
import type { ContentKind } from '../../../cluster/secrets/limits.ts'
import type { ContentRow } from '../../../cluster/secrets/rows.ts'
import { ClusterFacts, type NodeFact } from '../../../cluster/services/facts.ts'
import { existingRow, serviceOfKey } from '../../../cluster/services/removals.ts'
import { previousKey } from '../../../cluster/services/rows.ts'
import { volumeFactOf } from '../../../cluster/services/volume-rows.ts'
import type { Change } from '../../../cluster/tables/events.ts'
import { type DataAddresses, dataAddressesOf } from './addresses.ts'
import { DisplacedEndpoints } from './displaced-endpoints.ts'
import { kindAt, type KindName, KINDS } from './kinds.ts'
import { decodeRow, type EndpointRow, type NodeRow, ownerOf, TABLE_ENDPOINT } from './shapes.ts'

/** A row as it is taken up: null when it was deleted. */
type TableRow = Readonly<{
  table: string
  key: string
  value: Uint8Array | null
  /** Its node is not there: kept, but without effect. */
  hidden: boolean
  /** Greater means written later; equal stamps are of the same writing. */
  stamp: bigint
  /** Id of the node that wrote it. */
  writer: string
}>

export function recordOf(
  { table, key, new: row, isShown }: Pick<Change, 'table' | 'key' | 'new' | 'isShown'>,
): TableRow {
  if (row === null) return { table, key, value: null, hidden: true, stamp: 0n, writer: '' }
  const { counter, ms, node } = row.stamp
  const stamp = BigInt(ms) << COUNTER_BITS | BigInt(counter)
  return { table, key, value: row.value, hidden: !isShown, stamp, writer: node }
}

export type Known<T> = T & Readonly<{ key: string; hidden: boolean; stamp: bigint; writer: string }>

type ShapeOf<Name extends KindName> = typeof KINDS[Name] extends { shape: infer Shape } ? z.output<Shape> : never
type Maps = {
  readonly [Name in keyof typeof KINDS as [ShapeOf<Name>] extends [never] ? never : Name]: WatchedMap<Known<ShapeOf<Name>>>
}

/** One map for each kind that has a shape. */
const KindMaps = class {
  constructor() {
    for (const [name, kind] of Object.entries(KINDS)) if ('shape' in kind) Object.assign(this, { [name]: new WatchedMap() })
  }
} as new () => Maps

export class ClusterRecords extends KindMaps {
  /** By node id. `role` is the one in which the node acts: see activeRole(). */
  readonly nodes = new WatchedMap<Known<NodeRow>>()
  /** By node id, for every entry of `nodes`. An entry is updated before other watchers of `nodes` are called. */
  readonly dataAddresses = new WatchedMap<DataAddresses>()
  /** By node id: the nodes that are waited for. Their rows are shown, but their daemons may not answer. */
  readonly restarting = new WatchedMap<true>()
  /**
   * By node id: the nodes whose disks hang or keep failing, this one included. They forward, so their rows are shown, but
   * in `facts` the other ones are down.
   */
  readonly suspended = new WatchedMap<true>()
  /** By node name: the nodes whose keepalives are missing. */
  readonly doubtful = new WatchedMap<true>()
  /** By node name: the nodes to or from which frames are known not to get through. Only ClusterTunnels writes it. */
  readonly closedTunnels = new WatchedMap<true>()
  /** IDs of this node's tasks that only a restored backup lists, until the node has the changes that it missed. */
  readonly absentTasks = new Set<string>()
  readonly policyTargets = new TargetIndex<Known<PolicyRow>>()
  /** Secrets and configs by id, without their content. */
  readonly contents: Readonly<Record<ContentKind, WatchedMap<Known<ContentRow>>>> = {
    secret: this.secrets, config: this.configs,
  }
  /** Rows that do not have the shape of their table. */
  misshapen = 0
  /** The rows as the state machines of cluster/services/ take them. */
  readonly facts: ClusterFacts = new ClusterFacts(this)
  /** Updated after `policies`. */
  readonly policyStamps: WatchedMap<bigint> = this.facts.policyStamps
  readonly leaseBook: LeaseBook = new LeaseBook(this.facts, this)
  readonly #endpointsIn = this.endpoints.index(({ hidden, network }) => hidden ? null : network)
  readonly #displaced = new DisplacedEndpoints(this.endpoints)
  #suspendedPeers: ReadonlySet<string> = new Set()
  #family: Family = 4
  #localPaths: ReadonlyMap<string, string> = new Map()

  constructor() {
    super()
    const { facts } = this
    for (const table of [this.nodeRows, this.roles]) table.watch(id => this.#updateNode(id))
    this.nodes.watch(id => this.#updateAddresses(id))
    for (const table of [this.nodes, this.nodeSpecs, this.restarting, this.suspended]) {
      table.watch(id => facts.nodes.put(id, this.#nodeFact(id)))
    }
    this.policies.watch((_, after, before) => this.policyTargets.replace(before, after))
    this.settings.watch((key, row) => facts.settings.put(key, row))
    this.rollouts.watch((id, row) => facts.rollouts.put(id, row && plainRow(row)))
    this.tasks.watch(key => this.#updateTask(key))
    this.suspended.watch(id => {
      for (const key of this.tasks.keys()) if (ownerOf(key) === id) this.#updateTask(key)
    })
    this.volumeRows.watch((key, row) => facts.volumes.put(key, row && volumeFactOf(key, row)))
    this.services.watch((key, row) => {
      facts.rows.put(key, row && plainRow(row))
      const id = serviceOfKey(key)
      if (key === previousKey(id)) return
      const found = existingRow(facts.rows, id)
      facts.services.put(id, found && { id, spec: found.spec, version: found.version, generation: found.generation,
        spreads: found.spreads, givenUp: found.givenUp, slots: found.slots, kept: found.kept, origins: found.origins })
    })
  }

  /** Take up a change; answers whether anything that the daemon acts on is different now. */
  apply(row: TableRow): boolean {
    const { idOf, name, shape } = kindAt(row) ?? {}
    if (shape === undefined) return false
    const isChanged = this.#put(this[name as keyof Maps] as Map<string, Known<object>>, idOf?.(row.key) ?? row.key, row, shape)
    if (row.table === TABLE_ENDPOINT) this.#displaced.follow(row.key)
    if (row.table !== TABLE_POLICY) return isChanged
    this.policyStamps.put(row.key, row.stamp === 0n ? undefined : row.stamp)
    return true
  }

  setRestarting(nodes: ReadonlySet<string>): void {
    for (const id of this.restarting.keys()) if (!nodes.has(id)) this.restarting.delete(id)
    for (const id of nodes) if (!this.restarting.has(id)) this.restarting.set(id, true)
  }

  setSuspended(nodes: readonly string[], self: string): void {
    if (nodes.length === this.suspended.size && nodes.every(id => this.suspended.has(id))) return
    this.#suspendedPeers = new Set(nodes.filter(id => id !== self))
    for (const id of this.suspended.keys()) if (!nodes.includes(id)) this.suspended.delete(id)
    for (const id of nodes) if (!this.suspended.has(id)) this.suspended.set(id, true)
    this.#displaced.setSuspended(this.#suspendedPeers)
  }

  /** Whether a node is known, is here, and has a disk that works. */
  isWorking(nodeId: string): boolean {
    return this.nodes.get(nodeId)?.hidden === false && !this.suspended.has(nodeId)
  }

  /** @param paths the local addresses in use, by advertised gossip address */
  setLocalPaths(paths: ReadonlyMap<string, string>): void {
    this.#localPaths = paths
    for (const id of this.nodes.keys()) this.#updateAddresses(id)
  }

  /** @param family of the main address of this node */
  setFamily(family: Family): void {
    this.#family = family
    for (const id of this.nodes.keys()) this.#updateAddresses(id)
  }

  /** The endpoints of a network that are there now. */
  endpointsOf(networkId: string): Known<EndpointRow>[] {
    return [...this.#endpointsIn(networkId).values()]
  }

  roleOf(nodeId: string): RoleState {
    const { isCopying = false, role = 'worker' } = this.nodeRows.get(nodeId) ?? {}
    return { certified: role, decision: this.roles.get(nodeId), isCopying }
  }

  #updateNode(id: string): void {
    const row = this.nodeRows.get(id)
    if (row === undefined) this.nodes.delete(id)
    else this.nodes.set(id, { ...row, role: activeRole(this.roleOf(id)) })
  }

  #updateTask(key: string): void {
    const [row, node] = [this.tasks.get(key), ownerOf(key)]
    this.facts.tasks.put(key, row && { ...plainRow(row), id: key.slice(key.indexOf('/') + 1), node,
      isHidden: row.hidden || this.#suspendedPeers.has(node) })
  }

  #updateAddresses(id: string): void {
    const node = this.nodes.get(id)
    if (node === undefined) return void this.dataAddresses.delete(id)
    const addresses = dataAddressesOf(node, this.#family, this.#localPaths)
    if (!isDeepStrictEqual(addresses, this.dataAddresses.get(id))) this.dataAddresses.set(id, addresses)
  }

  #nodeFact(id: string): NodeFact | undefined {
    const node = this.nodes.get(id)
    const spec = this.nodeSpecs.get(id)
    const isAlive = node?.hidden === false && !this.#suspendedPeers.has(id)
    return node && {
      id, name: node.name, role: node.role, isAlive, availability: spec?.availability ?? 'active',
      level: levelOf(node), labels: { ...node.labels, ...spec?.labels }, resources: node.resources, joinedAt: node.joinedAt,
      address: node.meshAddress ?? node.address,
      ...this.restarting.has(id) && { isRestarting: true },
      ...isAlive && this.suspended.has(id) && { isSuspended: true },
      ...!node.hidden && this.#suspendedPeers.has(id) && { hasDiskFault: true },
    }
  }

  #put<T>(map: Map<string, Known<T>>, key: string, row: TableRow,
    schema: Parameters<typeof decodeRow>[0]): boolean {
    const value = row.value === null ? null : decodeRow(schema, row.value) as T | null
    if (value === null) {
      if (row.value !== null) this.misshapen += 1
      return map.delete(key)
    }
    const { hidden, stamp, writer } = row
    map.set(key, { ...value, key: row.key, hidden, stamp, writer })
    return true
  }
}

/** A row as it is written again with a change: without when, and by whom. */
function plainRow<T extends object>(known: Known<T>): T {
  const { key: _, hidden: __, stamp: ___, writer: ____, ...row } = known
  return row as T
}
