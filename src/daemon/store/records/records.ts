// What the shared tables say, understood: nodes, networks and endpoints by their keys. It follows
// every change of a row and is never written to by anything else.
import { isDeepStrictEqual } from 'node:util'
import type { Family } from '../../../base/ip.ts'
import { WatchedMap } from '../../../base/watched-map.ts'
import { type VotersRow, votersRow } from '../../../cluster/agreement/messages.ts'
import { levelOf } from '../../../cluster/features/level.ts'
import { activeRole, type RoleRow, roleRow, type RoleState } from '../../../cluster/identity/roles.ts'
import { LeaseBook } from '../../../cluster/leases/book.ts'
import { COUNTER_BITS } from '../../../cluster/leases/space.ts'
import { type PolicyRow, policyRow, TABLE_POLICY } from '../../../cluster/policy/rows.ts'
import { TargetIndex } from '../../../cluster/policy/target-index.ts'
import { type SealingRow, sealingRow, TABLE_SEALING } from '../../../cluster/sealing/rows.ts'
import { CONTENT_KINDS, type ContentKind } from '../../../cluster/secrets/limits.ts'
import { contentRow, type ContentRow } from '../../../cluster/secrets/rows.ts'
import { ClusterFacts, type NodeFact } from '../../../cluster/services/facts.ts'
import { existingRow, serviceOfKey } from '../../../cluster/services/removals.ts'
import {
  type LeaseRow, leaseRow, type NodeSpecRow, nodeSpecRow, previousKey, type RequestRow, requestRow,
  type RolloutRow, rolloutRow, type ServiceRow, type ServiceTaskRow, TABLE_LEASE,
  TABLE_NODE_SPEC, TABLE_REQUEST, TABLE_ROLLOUT, TABLE_SERVICE, TABLE_TASK, taskRow,
} from '../../../cluster/services/rows.ts'
import { serviceRow } from '../../../cluster/services/service-codec.ts'
import { TABLE_VOLUME, volumeFactOf, type VolumeRow, volumeRow } from '../../../cluster/services/volume-rows.ts'
import type { Change } from '../../../cluster/tables/events.ts'
import { type DataAddresses, dataAddressesOf } from './addresses.ts'
import { KEY_SETTINGS, KEY_VOTERS, ROLE_PREFIX, type SettingsRow, settingsRow } from './cluster-rows.ts'
import {
  decodeRow, type EndpointRow, endpointRow, type NetworkRow, networkRow, type NodeRow, nodeRow,
  ownerOf, portsRow, type PortsRow, subnetsRow, type SubnetsRow, TABLE_ENDPOINT, TABLE_NETWORK,
  LOST_PREFIX, type LostRow, lostRow, TABLE_CLUSTER, TABLE_NODE, TABLE_PORTS, TABLE_SUBNETS,
  removedKey, type RemovedRow, removedRow,
} from './shapes.ts'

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

export class ClusterRecords {
  /** By node id. `role` is the one in which the node acts: see activeRole(). */
  readonly nodes = new WatchedMap<Known<NodeRow>>()
  /** By node id: promotions and demotions. */
  readonly roles = new WatchedMap<Known<RoleRow>>()
  /** By node id, for every entry of `nodes`. An entry is updated before other watchers of `nodes` are called. */
  readonly dataAddresses = new WatchedMap<DataAddresses>()
  /** By node id: the nodes that are waited for. Their rows are shown, but their daemons may not answer. */
  readonly restarting = new WatchedMap<true>()
  /** By network id. */
  readonly networks = new WatchedMap<Known<NetworkRow>>()
  /** By node id. */
  readonly subnets = new WatchedMap<Known<SubnetsRow>>()
  /** By node id. */
  readonly ports = new WatchedMap<Known<PortsRow>>()
  /** By "NODE/PORT". */
  readonly endpoints = new WatchedMap<Known<EndpointRow>>()
  /** By "NODE/NETWORK". */
  readonly sealings = new WatchedMap<Known<SealingRow>>()
  /** By service id, and by previousKey() of it. */
  readonly services = new WatchedMap<Known<ServiceRow>>()
  /** By service id. */
  readonly rollouts = new WatchedMap<Known<RolloutRow>>()
  /** By lostKey(). */
  readonly lostChanges = new WatchedMap<Known<LostRow>>()
  /** By removedKey(). */
  readonly removed = new WatchedMap<Known<RemovedRow>>()
  /** Has only KEY_SETTINGS. */
  readonly settings = new WatchedMap<Known<SettingsRow>>()
  /** IDs of this node's tasks that only a restored backup lists, until the node has the changes that it missed. */
  readonly absentTasks = new Set<string>()
  /** Has only KEY_VOTERS. */
  readonly voters = new WatchedMap<Known<VotersRow>>()
  /** By node id. */
  readonly nodeSpecs = new WatchedMap<Known<NodeSpecRow>>()
  /** By leaseKey(). */
  readonly leases = new WatchedMap<Known<LeaseRow>>()
  /** By taskKey(). */
  readonly tasks = new WatchedMap<Known<ServiceTaskRow>>()
  /** By "NODE/REQUEST". */
  readonly requests = new WatchedMap<Known<RequestRow>>()
  /** By policy id. */
  readonly policies = new WatchedMap<Known<PolicyRow>>()
  readonly policyTargets = new TargetIndex<Known<PolicyRow>>()
  /** Secrets and configs by id, without their content. */
  readonly contents: Readonly<Record<ContentKind, WatchedMap<Known<ContentRow>>>> = {
    secret: new WatchedMap(), config: new WatchedMap(),
  }
  /** Rows that do not have the shape of their table. */
  misshapen = 0
  /** The rows as the state machines of cluster/services/ take them. */
  readonly facts: ClusterFacts = new ClusterFacts(this)
  /** Updated after `policies`. */
  readonly policyStamps: WatchedMap<bigint> = this.facts.policyStamps
  readonly leaseBook: LeaseBook = new LeaseBook(this.facts, this)
  /** As the nodes wrote them, with the roles of their certificates. */
  readonly #nodeRows = new WatchedMap<Known<NodeRow>>()
  readonly #volumeRows = new WatchedMap<Known<VolumeRow>>()
  #family: Family = 4
  #localPaths: ReadonlyMap<string, string> = new Map()

  constructor() {
    const { facts } = this
    for (const table of [this.#nodeRows, this.roles]) table.watch(id => this.#updateNode(id))
    this.nodes.watch(id => this.#updateAddresses(id))
    for (const table of [this.nodes, this.nodeSpecs, this.restarting]) {
      table.watch(id => facts.nodes.put(id, this.#nodeFact(id)))
    }
    this.policies.watch((_, after, before) => this.policyTargets.replace(before, after))
    this.settings.watch((key, row) => facts.settings.put(key, row))
    this.rollouts.watch((id, row) => facts.rollouts.put(id, row && plainRow(row)))
    this.tasks.watch((key, row) => facts.tasks.put(key, row && { ...plainRow(row),
      id: key.slice(key.indexOf('/') + 1), node: ownerOf(key), isHidden: row.hidden }))
    this.#volumeRows.watch((key, row) => facts.volumes.put(key, row && volumeFactOf(key, row)))
    this.services.watch((key, row) => {
      facts.rows.put(key, row && plainRow(row))
      const id = serviceOfKey(key)
      if (key === previousKey(id)) return
      const found = existingRow(facts.rows, id)
      facts.services.put(id, found && { id, spec: found.spec, version: found.version, generation: found.generation,
        spreads: found.spreads, givenUp: found.givenUp })
    })
  }

  /** Take up a change; answers whether anything that the daemon acts on is different now. */
  apply(row: TableRow): boolean {
    switch (row.table) {
      case TABLE_NODE: return this.#put(this.#nodeRows, ownerOf(row.key), row, nodeRow)
      case TABLE_NETWORK: return this.#put(this.networks, row.key, row, networkRow)
      case TABLE_SUBNETS:
        return this.#put(this.subnets, ownerOf(row.key), row, subnetsRow)
      case TABLE_PORTS: return this.#put(this.ports, ownerOf(row.key), row, portsRow)
      case TABLE_ENDPOINT: return this.#put(this.endpoints, row.key, row, endpointRow)
      case TABLE_SEALING: return this.#put(this.sealings, row.key, row, sealingRow)
      case TABLE_SERVICE: return this.#put(this.services, row.key, row, serviceRow)
      case TABLE_ROLLOUT: return this.#put(this.rollouts, row.key, row, rolloutRow)
      case TABLE_NODE_SPEC: return this.#put(this.nodeSpecs, row.key, row, nodeSpecRow)
      case TABLE_LEASE: return this.#put(this.leases, row.key, row, leaseRow)
      case TABLE_TASK: return this.#put(this.tasks, row.key, row, taskRow)
      case TABLE_VOLUME: return this.#put(this.#volumeRows, row.key, row, volumeRow)
      case TABLE_REQUEST: return this.#put(this.requests, row.key, row, requestRow)
      case TABLE_POLICY:
        this.#put(this.policies, row.key, row, policyRow)
        this.policyStamps.put(row.key, row.stamp === 0n ? undefined : row.stamp)
        return true
      case TABLE_CLUSTER:
        if (row.key.startsWith(ROLE_PREFIX)) return this.#put(this.roles, row.key.slice(ROLE_PREFIX.length), row, roleRow)
        if (row.key.startsWith(removedKey(''))) return this.#put(this.removed, row.key, row, removedRow)
        if (row.key === KEY_VOTERS) return this.#put(this.voters, row.key, row, votersRow)
        if (row.key === KEY_SETTINGS) return this.#put(this.settings, row.key, row, settingsRow)
        return row.key.startsWith(LOST_PREFIX) && this.#put(this.lostChanges, row.key, row, lostRow)
      default: {
        const kind = CONTENT_KINDS.find(one => one === row.table)
        return kind !== undefined && this.#put(this.contents[kind], row.key, row, contentRow)
      }
    }
  }

  setRestarting(nodes: ReadonlySet<string>): void {
    for (const id of this.restarting.keys()) if (!nodes.has(id)) this.restarting.delete(id)
    for (const id of nodes) if (!this.restarting.has(id)) this.restarting.set(id, true)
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
    return [...this.endpoints.values()].filter(one => one.network === networkId && !one.hidden)
  }

  roleOf(nodeId: string): RoleState {
    const { isCopying = false, role = 'worker' } = this.#nodeRows.get(nodeId) ?? {}
    return { certified: role, decision: this.roles.get(nodeId), isCopying }
  }

  #updateNode(id: string): void {
    const row = this.#nodeRows.get(id)
    if (row === undefined) this.nodes.delete(id)
    else this.nodes.set(id, { ...row, role: activeRole(this.roleOf(id)) })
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
    return node && {
      id, name: node.name, role: node.role, isAlive: !node.hidden, availability: spec?.availability ?? 'active',
      level: levelOf(node), labels: { ...node.labels, ...spec?.labels }, resources: node.resources, joinedAt: node.joinedAt,
      ...this.restarting.has(id) && { isRestarting: true },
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
