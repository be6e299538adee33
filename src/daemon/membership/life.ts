// One membership of this node in a cluster, from its start to its end: rows of the tables become
// networks, addresses and table images here, and what this node has becomes rows there.
import { cpus, totalmem } from 'node:os'
import { ConflictError } from '../../base/errors.ts'
import { Throttle } from '../../base/throttle.ts'
import type { Identity } from '../../cluster/identity/identity.ts'
import { ReachCaller } from '../../cluster/identity/reach.ts'
import type { MeshAddress } from '../../cluster/mesh/address.ts'
import { type Contact, contactOf } from '../../cluster/mesh/contact.ts'
import { TABLE_SEALING } from '../../cluster/sealing/rows.ts'
import { takesMarks } from '../../cluster/services/abilities.ts'
import { makeDrainCounters } from '../../cluster/services/drains.ts'
import type { ServiceTaskRow } from '../../cluster/services/rows.ts'
import type { Change, Write } from '../../cluster/tables/events.ts'
import { tasksOf } from '../records/facts.ts'
import type { ClusterRows, RemoteEndpoint } from '../records/image-rows.ts'
import type { ClusterLink } from '../records/link.ts'
import { endpointWrites, ownWrites } from '../records/own-endpoints.ts'
import { byStamp, type Known, ClusterRecords, recordOf } from '../records/records.ts'
import {
  encodeRow, type EndpointRow, nodeKey, type NodeRow, ownerOf, SHARED_TABLES, TABLE_NETWORK,
  TABLE_NODE,
} from '../records/shapes.ts'
import { ownLabels } from '../sealing/cipher.ts'
import { NetworkKeys } from '../sealing/network-keys.ts'
import { openStore, type Store } from '../storage/store.ts'
import { StoreKeeper } from '../storage/store-keeper.ts'
import { NO_UNDERLAY } from '../underlay/address.ts'
import type { ClusterHost } from './host.ts'
import { ClusterNode } from './node.ts'
import { ClusterPaths } from './paths.ts'
import { type SeenMember, withoutReturn } from './show.ts'
import { ClusterTrust } from './trust.ts'
import { ClusterTunnels } from './tunnels.ts'

/**
 * With hundreds of tasks that start, rows change hundreds of times a second, and each table image
 * costs milliseconds. But a change is to rule packets soon.
 */
const FOLLOW_GAP = { times: 8, minMs: 10, maxMs: 500 }

export class ClusterLife implements ClusterLink {
  readonly records = new ClusterRecords()
  readonly trust: ClusterTrust
  readonly sealing: NetworkKeys
  readonly node: ClusterNode
  readonly paths: ClusterPaths
  readonly tunnels: ClusterTunnels
  readonly restoredTasks: ReadonlyMap<string, ServiceTaskRow>
  readonly drainCounters = makeDrainCounters()
  /** Calls newcomers back. */
  readonly reachCaller = new ReachCaller((to, octets) => this.node.transport.send(to, octets),
    () => this.address.host)
  readonly #host: ClusterHost
  readonly #store: Store
  readonly #keeper: StoreKeeper
  /** As the packet path wants them; the same object as long as the row is the same. */
  readonly #remotes = new WeakMap<Known<EndpointRow>, RemoteEndpoint>()
  readonly #following: Throttle
  /** Changes that the packet path does not have yet. */
  readonly #pending: Change[] = []
  #isFirst = false
  /** The daemon is making tables for the packet path: it goes on with the rows that it writes now. */
  #isPublishing = false

  constructor(host: ClusterHost, identity: Identity, onRemoved: (by: string) => void) {
    const { core, clock, log } = host
    this.#host = host
    this.#following = new Throttle(clock, () => this.#follow(), FOLLOW_GAP)
    this.sealing = new NetworkKeys(host, this)
    const path = `${core.config.paths.state}/cluster.db`
    this.#store = openStore(path, clock.wallMs())
    this.#keeper = new StoreKeeper(this.#store, { path, unsaved: core.unsaved, clock, log })
    this.trust = new ClusterTrust(host, identity, this, onRemoved)
    this.node = new ClusterNode({
      nodeId: identity.certificate.nodeId, name: identity.certificate.nodeName,
      label: identity.cluster.id, keys: this.trust.meshKeys(), address: this.address,
      isAddressAbsent: core.underlay === NO_UNDERLAY, store: this.#keeper, clock,
      log: log.child({ room: 'cluster' }),
      failureDetectionMultiplier: core.config.timers.failureDetectionMultiplier,
      check: row => this.trust.faultOf(row), prove: row => this.trust.proofOf(row),
      onTls: socket => this.trust.accept(socket),
      onOther: octets => this.reachCaller.hear(octets),
      onRows: changes => this.#changed(changes),
      onMembers: left => this.#membersChanged(left),
      onTunnel: (from, octets) => this.tunnels.spoken(from, octets),
      onRemoved, onDrain: (from, octets) => host.onDrain(this, from, octets),
      onEvent: (what, name, detail) => host.notify({ what, name, detail }),
    })
    this.paths = new ClusterPaths(host, this.node)
    this.tunnels = new ClusterTunnels(host, this.node, this.records, identity.certificate.nodeName)
    const { tables } = this.node
    for (const { name } of SHARED_TABLES) {
      for (const { row, isShown } of tables.allRows(name)) {
        const change = { table: name, key: row.key, new: row, isShown }
        this.records.apply(recordOf(change))
        this.trust.follow(change)
      }
    }
    this.restoredTasks = tasksOf(this.records, this.nodeId)
  }

  get identity(): Identity {
    return this.trust.identity
  }

  get nodeId(): string {
    return this.identity.certificate.nodeId
  }

  /** Where this node's gossip arrives, or is to arrive as soon as the underlay has an address. */
  get address(): MeshAddress {
    const { config, underlay } = this.#host.core
    const host = underlay === NO_UNDERLAY ? this.identity.certificate.address : underlay.address
    return { host, port: config.mesh.port }
  }

  /** Managers that are here, this node perhaps among them. @param all also those that are not */
  managers(all = false): { id: string; address: MeshAddress }[] {
    return [...this.records.nodes]
      .filter(([, node]) => node.role === 'manager' && (all || !node.hidden))
      .map(([id, node]) => ({ id, address: { host: node.address, port: node.meshPort } }))
  }

  /** Where gossip of this node and of the others that are here arrives. */
  places(): MeshAddress[] {
    return [...this.records.nodes.values()].filter(node => !node.hidden)
      .map(node => ({ host: node.address, port: node.meshPort }))
  }

  isRemoved(nodeId: string): boolean {
    return this.trust.revocations.has(nodeId)
  }

  members(): SeenMember[] {
    return this.node.members().map(member => {
      const tunnel = this.tunnels.view(member.name)
      return { ...withoutReturn(member, id => this.isRemoved(id)),
        pathMtuOctets: this.paths.mtuTo(member.name), ...tunnel !== null && { tunnel } }
    })
  }

  get isManager(): boolean {
    return this.identity.certificate.role === 'manager'
  }

  get isSplit(): boolean {
    return this.node.members().some(member => member.state === 'dead' && member.id !== null)
  }

  get isCaughtUp(): boolean {
    return this.#isFirst || this.node.tables.peers().some(peer => peer.isEqual === true)
  }

  get isFollowed(): boolean {
    return !this.#following.isAwaited
  }

  /** @throws ConflictError when the address cannot be had */
  async open(seeds: readonly MeshAddress[]): Promise<void> {
    this.#isFirst = seeds.length + this.#knownPlaces().length === 0
    await this.node.open([...seeds, ...this.#knownPlaces()])
    this.node.write([{ table: TABLE_NODE, key: nodeKey(this.nodeId),
      value: encodeRow(this.#ownNode()) }])
    this.trust.begin()
    this.paths.start()
    this.tunnels.start()
    this.#following.call()
  }

  /**
   * Follow the underlay to the address that it has now. Nothing happens when it has the same.
   * @throws ConflictError when gossip cannot listen there
   */
  async move(): Promise<void> {
    if (this.#host.core.underlay === NO_UNDERLAY || this.node.isAt(this.address)) return
    await this.node.move(this.address, this.#knownPlaces())
    this.write([{ table: TABLE_NODE, key: nodeKey(this.nodeId), value: encodeRow(this.#ownNode()) }])
    this.paths.move()
    this.#following.call()
  }

  write(writes: readonly Write[]): void {
    this.node.write([...writes])
  }

  send(to: string, octets: Uint8Array): void {
    this.node.send(this.records.nodes.get(to)?.name ?? '', octets)
  }

  contact(nodeId: string): Contact | null {
    return contactOf(this.node.mesh, this.records.nodes.get(nodeId)?.name ?? '')
  }

  callAll(): void {
    this.node.callAll()
  }

  /** @throws ConflictError on a worker, and once this node has announced that it leaves: its writes are dropped */
  checkManager(what: string): void {
    if (this.node.tables.hasLeft) {
      throw new ConflictError(
        `this node is leaving the cluster, and only managers can ${what}; run this command on another manager`)
    }
    if (this.isManager) return
    const managers = [...this.records.nodes.values()]
      .filter(node => node.role === 'manager' && !node.hidden).map(node => node.name)
    throw new ConflictError(`this node is a worker, and only managers can ${what}; `
      + `run this command on a manager${managers.length > 0 ? `: ${managers.join(', ')}` : ''}`)
  }

  checkDisk(): void {
    this.#keeper.check()
  }

  setEndpoints(rows: ReadonlyMap<number, EndpointRow>): void {
    this.#isPublishing = true
    try {
      const { node, nodeId, records } = this
      const sealings = this.sealing.serve(new Set([...rows.values()].map(({ network }) => network)))
      node.write([...ownWrites(node.tables, TABLE_SEALING, records.sealings.keys(), nodeId, sealings),
        ...endpointWrites(node.tables, records, nodeId, rows)])
    } finally {
      this.#isPublishing = false
    }
  }

  /** What the packet path is told of the other nodes. */
  imageRows(): ClusterRows {
    const networks = this.#host.core.state.networks.filter(({ scope }) => scope === 'swarm')
    const nodes = new Map([...this.records.nodes]
      .filter(([id, node]) => id !== this.nodeId && !node.hidden))
    const endpoints: RemoteEndpoint[] = []
    const rows = [...this.records.endpoints.values()].filter(row => !row.hidden)
    for (const row of rows.sort(byStamp)) {
      const node = nodes.get(ownerOf(row.key))
      if (node !== undefined) endpoints.push(this.#remoteOf(row, node))
    }
    return {
      networks: new Set(networks.map(network => network.id)),
      members: [...nodes.values()].map(({ address, labels, port, remoteChecksum }) => ({ address, port,
        remoteChecksum: remoteChecksum && this.#finishesChecksums(), takesMarks: takesMarks(labels) })),
      endpoints,
    }
  }

  async close(): Promise<void> {
    this.#following.close()
    this.trust.close()
    this.sealing.close()
    this.paths.close()
    this.tunnels.close()
    await this.node.close()
    this.#keeper.close()
    this.#store.close()
  }

  #remoteOf(row: Known<EndpointRow>, node: Known<NodeRow>): RemoteEndpoint {
    const known = this.#remotes.get(row)
    if (known !== undefined && known.vtep === node.address) return known
    const { network, mac, address, promiscuous } = row
    const remote = { network, mac, address, vtep: node.address, promiscuous }
    this.#remotes.set(row, remote)
    return remote
  }

  /** Remote checksum offload is agreed on when both sides say so. */
  #finishesChecksums(): boolean {
    const { plane, underlay } = this.#host.core.config
    return plane.remoteChecksum && underlay.udpChecksum
  }

  #ownNode(): NodeRow {
    const { core, clock, version } = this.#host
    const { nodeName, role } = this.identity.certificate
    const before = this.records.nodes.get(this.nodeId)
    return {
      name: nodeName, role, version, address: this.address.host,
      port: core.config.underlay.port, meshPort: core.config.mesh.port,
      joinedAt: before?.joinedAt ?? new Date(clock.wallMs()).toISOString(),
      remoteChecksum: this.#finishesChecksums(), labels: ownLabels(before?.labels, this.sealing.hasCipher),
      resources: { memoryOctets: totalmem(), nanoCpus: cpus().length * 1e9 },
    }
  }

  /** Where the others were when they were seen last. */
  #knownPlaces(): MeshAddress[] {
    return [...this.records.nodes].filter(([id]) => id !== this.nodeId)
      .map(([, node]) => ({ host: node.address, port: node.meshPort }))
  }

  #changed(changes: readonly Change[]): void {
    let acts = false
    for (const change of changes) {
      acts = this.records.apply(recordOf(change)) || acts
      this.trust.follow(change)
    }
    this.#pending.push(...changes)
    // Who creates a network is shown it in the same breath.
    if (changes.some(({ table }) => table === TABLE_NETWORK)) this.#host.shared.follow(this)
    if (acts && this.#isPublishing) this.#following.callIn(0)
    else if (acts) this.#following.call()
    if (this.#following.isAwaited) return
    this.#pending.splice(0).forEach(change => this.#notify(change))
  }

  #notify({ table, key, old, new: row, wasShown, isShown }: Change): void {
    const change = row === null || row.value === null ? 'delete'
      : old !== row || wasShown === isShown ? 'set' : isShown ? 'show' : 'hide'
    const detail = row === null ? null : { writtenAt: new Date(row.stamp.ms).toISOString() }
    this.#host.notify({ what: change, name: `${table}/${key}`, detail })
  }

  /** Make everything here what the rows say now. */
  #follow(): void {
    const { core, followers, shared } = this.#host
    if (shared.follow(this) || !core.hasPublished(this)) core.publish()
    for (const follow of followers) follow(this)
    this.tunnels.follow(this.node.members())
    this.#pending.splice(0).forEach(change => this.#notify(change)) // the packet path has them, too
  }

  #membersChanged(left: string | null): void {
    if (left !== null) this.trust.joinAuthority.freeName(left)
    this.paths.follow(this.node.members())
    this.tunnels.follow(this.node.members())
    setImmediate(() => this.#following.call())
  }
}
