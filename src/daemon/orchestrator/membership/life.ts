// One membership of this node in a cluster, from its start to its end: rows of the tables become
// networks, addresses and table images here, and what this node has becomes rows there.
import { cpus, totalmem } from 'node:os'
import { isDeepStrictEqual } from 'node:util'
import { messageOf, NoMajorityError, NotManagerError } from '../../../base/errors.ts'
import { type Family, familyOf } from '../../../base/ip.ts'
import type { Latency } from '../../../base/latency.ts'
import { componentLog } from '../../../base/log.ts'
import { StorageError, UnsavedChangeError } from '../../../base/storage-error.ts'
import type { Agreement } from '../../../cluster/agreement/agreement.ts'
import { notForced } from '../../../cluster/agreement/errors.ts'
import { FEATURE_LEVEL } from '../../../cluster/features/level.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { ReachCaller } from '../../../cluster/identity/reach.ts'
import { activeRole, isSteppingDown } from '../../../cluster/identity/roles.ts'
import type { MeshAddress } from '../../../cluster/mesh/address.ts'
import { type Contact, contactOf } from '../../../cluster/mesh/contact.ts'
import type { LagState } from '../../../cluster/mesh/lag.ts'
import { TUNNEL_MESSAGE } from '../../../cluster/path-probing/tunnel-message.ts'
import { RpcClient } from '../../../cluster/rpc/client.ts'
import { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { makeFloatingCounters } from '../../../cluster/floating/counters.ts'
import { makeDrainCounters } from '../../../cluster/services/tasks/drains.ts'
import type { ServiceTaskRow } from '../../../cluster/services/rows.ts'
import type { Change, Write } from '../../../cluster/tables/events.ts'
import type { ChangeOptions, Plan } from '../../../cluster/tables/plan.ts'
import { ownerOfKey, type Row } from '../../../cluster/tables/rows.ts'
import { ClusterNode, type Seeds } from '../../../overlay/gossip.ts'
import { type AddressPair, meshAddressFor, meshAddressOf } from '../../store/records/addresses.ts'
import { KEY_VOTERS } from '../../store/records/cluster-rows.ts'
import { tasksOf } from '../../store/records/facts.ts'
import { isManagers, needsMajority, SHARED_TABLES, writerOf } from '../../store/records/kinds.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { ClusterRecords, recordOf } from '../../store/records/records.ts'
import { encodeRow, nodeKey, type NodeRow, TABLE_CLUSTER, TABLE_NETWORK, TABLE_NODE } from '../../store/records/shapes.ts'
import { ownLabels } from '../../network/sealing/cipher.ts'
import { NetworkKeys } from '../../network/sealing/network-keys.ts'
import { DISK_LIMIT_SECONDS, type DiskProblem, DiskWatch } from '../../store/disk-watch.ts'
import { fillReserve } from '../../store/reserve.ts'
import { History } from '../../store/replica/history.ts'
import { Replica } from '../../store/replica/replica.ts'
import { WAITS_FOR } from '../../store/replica/state.ts'
import { openStore, type Store } from '../../store/store.ts'
import { StoreKeeper } from '../../store/store-keeper.ts'
import { ConflictResolver } from '../conflicts/resolver.ts'
import { familyFault } from './families.ts'
import { Followers, where } from './followers.ts'
import { ingressFaults } from '../../network/networks/free-addresses.ts'
import type { ClusterHost } from './host.ts'
import { ManagerWrites } from './manager-writes.ts'
import { OwnAddresses } from './own-addresses.ts'
import { PeerHealth } from './peer-health.ts'
import { settingsView, updateSettings } from './settings.ts'
import { isPresent } from './show.ts'
import { ClusterTrust } from './trust.ts'
import { unmarkRows } from './unmark.ts'
import type { SettingsChange, SettingsView } from './views.ts'
import { VoteStore } from '../../store/votes.ts'

type RowAddresses = Pick<NodeRow, 'address' | 'localAddress' | 'meshAddress' | 'localMeshAddress'>

const TABLES_WAIT_MS = 8000
const NO_SEEDS: Seeds = { seeds: [], behindNat: [] }

export class ClusterLife implements ClusterLink {
  readonly records = new ClusterRecords()
  readonly rpc: RpcClient
  readonly trust: ClusterTrust
  readonly sealing: NetworkKeys
  readonly node: ClusterNode
  readonly replica: Replica
  readonly health: PeerHealth
  readonly restoredTasks: Map<string, ServiceTaskRow>
  readonly drainCounters = makeDrainCounters()
  readonly floatingCounters = makeFloatingCounters()
  /** Calls newcomers back. */
  readonly reachCaller = new ReachCaller((to, octets) => this.node.transport.send(to, octets),
    family => family === this.own.family ? this.dataAddress.local : this.address6!.host)
  readonly own: OwnAddresses
  readonly #host: ClusterHost
  readonly #store: Store
  readonly #keeper: StoreKeeper
  readonly #diskWatch: DiskWatch
  readonly #followers: Followers
  readonly #ending = new AbortController()
  readonly #writes: ManagerWrites
  readonly #conflicts: ConflictResolver
  /** Changes that the packet path does not have yet. */
  readonly #pending: Change[] = []
  /** By node ID, this one included: when its last suspension ended. */
  readonly #resumedMs = new Map<string, number>()
  /** The addresses in this node's row. */
  #published: RowAddresses | undefined
  /** The second address in this node's row. */
  #published6: string | undefined
  /** Why gossip does not listen at the second address. */
  #listenFault: string | null = null
  #loggedFaults: readonly string[] = []
  #isClosed = false

  constructor(host: ClusterHost, identity: Identity, onRemoved: (by: string) => void,
    own = new OwnAddresses(host, identity.certificate.address), store?: Store) {
    const { disk, unsaved } = host.state
    const { clock, config, log } = host
    this.#host = host
    this.own = own
    this.records.setFamily(own.family)
    this.records.suspended.watch((id, after) => { if (after === undefined) this.#resumedMs.set(id, clock.nowMs()) })
    this.#conflicts = new ConflictResolver(host, this)
    this.sealing = new NetworkKeys(host, this)
    const path = `${config.paths.state}/cluster.db`
    this.#store = store ?? openStore(path, clock.wallMs())
    this.#keeper = new StoreKeeper(this.#store, { path, disk, unsaved, clock, log,
      onWrite: error => this.#diskWatch.note('write', error) })
    const { epoch, restored } = this.#keeper
    this.#diskWatch = new DiskWatch({ directory: config.paths.state, clock,
      limitSeconds: DISK_LIMIT_SECONDS * config.timers.failureDetectionMultiplier,
      probe: () => this.#probeDisk(), onChange: problem => this.#diskChanged(problem) })
    const votes = new VoteStore({
      directory: config.paths.state, clock, disk, stored: this.#store.votes,
      isCopy: this.#store.isCopy && this.#store.recordsBirth, sync: () => this.#keeper.sync(),
      save: stored => this.#keeper.saveVotes(stored, () => this.node.step({ type: 'flush' })),
    })
    const history = new History({ directory: config.paths.state, nodeId: identity.certificate.nodeId, store: this.#store,
      disk, isRolledBack: votes.isRolledBack,
      onError: err => log.warn({ err }, 'failed to record whether cluster.db is complete') })
    this.rpc = new RpcClient(this, host)
    const handlers = new RpcHandlers(host.handlers)
    handlers.register('network-key', this.sealing.give)
    this.trust = new ClusterTrust(host, identity, this, handlers, onRemoved)
    this.node = new ClusterNode({
      nodeId: identity.certificate.nodeId, name: identity.certificate.nodeName,
      label: identity.cluster.id, keys: this.trust.keys.meshKeys(), address: this.address,
      localHost: own.mesh.local, isAddressAbsent: !own.isPresent, clock,
      store: { epoch, restored, save: change => this.#keeper.save(change),
        sync: () => this.#diskWatch.follow(this.#keeper.sync()) },
      log: componentLog(log, 'cluster'), tables: SHARED_TABLES,
      order: { table: TABLE_CLUSTER, key: KEY_VOTERS, needsMajority,
        isManagers: place => isManagers(writerOf(place)) || ownerOfKey(place.key) !== identity.certificate.nodeId },
      failureDetectionMultiplier: config.timers.failureDetectionMultiplier,
      check: row => this.trust.faultOf(row), prove: row => this.trust.proofOf(row),
      hasOldLimits: () => !this.records.facts.allows('largeTables'),
      voidFromMs: node => this.trust.revocations.voidFromMs(node),
      isComplete: () => history.state === 'intact', onStep: ({ type }) => this.replica.follow(type === 'peers'),
      onTls: socket => this.trust.server.accept(socket),
      onOther: (octets, from) => this.reachCaller.hear(octets, from),
      onPaths: () => this.records.setLocalPaths(this.node.mesh.paths.inUse()),
      onDoubt: (name, isDoubtful) => this.records.doubtful.put(name, isDoubtful || undefined),
      onRows: changes => this.#changed(changes),
      onRestarting: nodes => this.#restartingChanged(nodes),
      onMembers: left => this.#membersChanged(left),
      onRemoved,
      onEvent: (what, name, detail) => host.notify({ what, name, detail }),
    })
    this.replica = new Replica({
      clock, history, nodeId: this.nodeId, records: this.records, tables: this.node.tables,
      step: event => this.node.step(event), save: () => this.save(), peerIds: () => this.peerIds,
      onChange: () => this.#replicaChanged(),
    })
    this.#writes = new ManagerWrites(host, this, votes, handlers)
    this.health = new PeerHealth(host, this, identity.certificate.nodeName)
    this.node.onMessage(TUNNEL_MESSAGE, (from, bytes) => this.health.tunnels.spoken(from.name, bytes))
    const { state } = host
    this.#followers = new Followers(this, [
      { follow: () => host.shared.follow(this), inputs: ({ records }) => [records.networks, state.networks,
        // A removed network stays until its last endpoint here is gone.
        where(state.endpoints, (_, after, before) =>
          after === undefined && state.endpointsIn(before!.endpoint.network).size === 0)] },
      { follow: () => this.#publish() },
      ...host.followers(this, this.#ending.signal),
      { follow: () => this.health.follow(), inputs: ({ records }) => [records.nodes, records.dataAddresses] },
      { follow: () => this.#serveOlderNodes(), inputs: ({ records }) => [records.nodes] },
      { follow: () => this.#keepReserve(), inputs: ({ records }) => [records.nodes] },
      { follow: () => this.#logFaults(), inputs: ({ records }) => [records.nodes] },
    ], host)
    const { tables } = this.node
    for (const { name } of SHARED_TABLES) {
      for (const { row, isShown } of tables.allRows(name)) {
        const change = { table: name, key: row.key, new: row, isShown }
        this.records.apply(recordOf(change))
        this.#conflicts.follow(change)
        this.trust.follow(change)
      }
    }
    this.restoredTasks = tasksOf(this.records, this.nodeId)
  }

  get identity(): Identity {
    return this.trust.identity
  }

  get nodeName(): string {
    return this.identity.certificate.nodeName
  }

  get nodeId(): string {
    return this.identity.certificate.nodeId
  }

  /** Where other nodes send gossip, or will as soon as this host has its address. */
  get address(): MeshAddress {
    return { host: this.own.mesh.advertised, port: this.#host.config.mesh.port }
  }

  /** The second gossip address of a dual-stack node. */
  get address6(): MeshAddress | undefined {
    const host = this.node.transport.host6
    return host === undefined ? undefined : { host, port: this.#host.config.mesh.port }
  }

  /** Problems with the addresses of this node, and their fixes. */
  get addressFaults(): string[] {
    const self = { name: this.identity.certificate.nodeName, address: this.address.host, address6: this.address6?.host }
    const others = [...this.records.nodes].filter(([id]) => id !== this.nodeId).map(([, node]) => node)
    return !this.own.isPresent ? []
      : [...this.own.faults, this.#listenFault, familyFault(self, others), ...ingressFaults(this.#host, this)]
        .filter(fault => fault !== null)
  }

  get localAddress(): MeshAddress {
    return { host: this.own.mesh.local, port: this.#host.config.mesh.port }
  }

  get dataAddress(): AddressPair {
    return this.own.data
  }

  /** Managers that are here, this node perhaps among them. @param all also those that are not, or are restarting */
  managers(all = false): { id: string; address: MeshAddress }[] {
    return this.#nodesWhere(all, (_, { role }) => role === 'manager')
  }

  steppingDown(all = false): { id: string; address: MeshAddress }[] {
    return this.#nodesWhere(all, id => isSteppingDown(this.records.roleOf(id)))
  }

  isRetired(nodeId: string): boolean {
    return this.records.roles.get(nodeId)?.retiredAt !== undefined
  }

  managerPlaces(): MeshAddress[] {
    const managers = this.managers()
    const at = (field: 'localMeshAddress' | 'address6', { address, id }: (typeof managers)[number]): MeshAddress[] => {
      const host = this.records.nodes.get(id)?.[field]
      return host === undefined ? [] : [{ ...address, host }]
    }
    return [...managers.flatMap(one => [one.address, ...at('localMeshAddress', one)]),
      ...managers.flatMap(one => at('address6', one))]
  }

  route(address: MeshAddress): MeshAddress {
    const routed = this.node.mesh.route(address)
    if (this.own.family === 4 || familyOf(routed.host) === 6) return routed
    // After a restart, the rows are known before the members.
    const node = [...this.records.nodes.values()].find(one => meshAddressOf(one).host === address.host)
    return node === undefined ? address : meshAddressFor(node, 6)
  }

  addressOf(nodeId: string): MeshAddress | undefined {
    const node = this.records.nodes.get(nodeId)
    return node && meshAddressOf(node)
  }

  /** Where gossip of this node and of the others that are here arrives. */
  places(family: Family): MeshAddress[] {
    return [...this.records.nodes.values()].filter(node => !node.hidden).map(node => meshAddressFor(node, family))
  }

  isRemoved(nodeId: string): boolean {
    return this.trust.revocations.has(nodeId)
  }

  get isManager(): boolean {
    return activeRole(this.trust.roles.own) === 'manager'
  }

  get isSplit(): boolean {
    return this.records.restarting.size > 0 || this.records.suspended.size > 0
      || this.health.members().some(member => member.state === 'dead' && member.id !== null)
  }

  isVoid(row: Row): boolean {
    return this.node.tables.order.isVoid(row)
  }

  get peerIds(): string[] {
    return this.node.tables.peers().flatMap(({ node, state }) => state === 'left' || this.isRemoved(node) ? [] : node)
  }

  get isFollowed(): boolean {
    return !this.#followers.isScheduled
  }

  /** Starts nothing if `close` is called meanwhile. @throws ConflictError when the address cannot be had */
  async open({ behindNat, seeds }: Seeds = NO_SEEDS): Promise<void> {
    const known = this.#knownSeeds()
    await this.node.open([...seeds, ...known.seeds], [...behindNat, ...known.behindNat], () => this.#listenOnIpv6())
    if (this.#isClosed) return
    this.#writeOwnNode()
    this.trust.begin()
    this.health.start()
    this.#writes.start()
    this.#followers.start()
  }

  /**
   * Follows this host to the addresses that it has now. Nothing happens when they are the same.
   * @throws ConflictError when gossip cannot listen there
   */
  async move(): Promise<void> {
    await this.own.refresh()
    if (!this.own.isPresent || this.#isClosed) return
    this.records.setFamily(this.own.family)
    this.#host.shared.follow(this) // the MTU of networks depends on that of the underlay
    await this.#listenOnIpv6()
    if (this.#isClosed) return
    if (!this.node.isAt(this.localAddress) || !isDeepStrictEqual(this.#published, this.#rowAddresses())) {
      await this.node.move(this.address, this.localAddress, this.#knownSeeds())
      if (this.#isClosed) return
      this.#writeOwnNode()
      this.health.move()
    }
    if (this.#published6 !== this.address6?.host) this.#writeOwnNode()
    this.health.followUnderlay()
    this.#serveOlderNodes()
    this.#logFaults()
  }

  /** @throws ConflictError if this node was demoted after the caller checked: no other node would accept the rows */
  write(writes: readonly Write[]): void {
    if (!this.isManager && writes.some(write => isManagers(writerOf(write)))) this.checkManager('change the cluster')
    this.#writes.write(this.#conflicts.prepare(writes, 'background'))
  }

  get agreement(): Agreement {
    return this.#writes.agreement
  }

  get agreementCounters(): Readonly<Record<string, number>> {
    return this.#writes.counters
  }

  flush(): Promise<void> {
    return this.#writes.flush()
  }

  async change<T = void>(plan: Plan<T>, options?: ChangeOptions): Promise<T> {
    this.checkDiskResponds()
    if (options?.isRemoval === true) this.#keeper.makeRoom()
    const isAlone = this.isManager && !this.agreement.isRequired
    if (isAlone && !this.replica.may('change alone')) await this.replica.until('change alone', TABLES_WAIT_MS)
    return this.agreement.change(this.#prepared(plan, options), options)
  }

  /** See Agreement.force(). The new cluster discards what this node lacks, so it first gets what is reachable. */
  async force<T>(plan: Plan<T>): Promise<T> {
    await this.replica.until('repair records', this.node.members().some(isPresent) ? TABLES_WAIT_MS : 0)
    const sources = this.node.tables.peers().filter(({ isComplete, state }) => state === 'alive' && isComplete)
    if (!this.replica.may('repair records') && sources.length > 0) {
      throw notForced(`${WAITS_FOR[this.replica.state]}; check the connection to `
        + `${sources.map(({ name }) => name).sort().join(', ')} with \`tapmesh doctor\`, or stop the daemon there`)
    }
    const result = await this.agreement.force(this.#prepared(() => {
      this.#checkChange({ what: 'force a new cluster' }) // before the plan rotates a secret
      return plan()
    }), this.replica.state !== 'fetching')
    this.replica.trust()
    return result
  }

  /** A change() whose plan may rotate the join secrets. The majority then has those too. */
  async changeKeys<T = void>(plan: Plan<T>, options?: ChangeOptions): Promise<T> {
    const { keys } = this.trust
    let hasRotated = false
    const result = await this.change(() => {
      this.#checkChange(options) // before the plan rotates a secret
      const before = this.identity.secrets
      const planned = plan()
      hasRotated ||= this.identity.secrets !== before
      return planned
    }, options).catch((error: unknown) => {
      if (hasRotated && error instanceof NoMajorityError && error.facts['outcome'] === 'unknown') keys.follow()
      else if (hasRotated) keys.undoRotation()
      throw error
    })
    if (hasRotated && this.isManager) await this.agreement.replicate('keys')
    return result
  }

  unmarkRows(): Promise<void> {
    return unmarkRows(this, this.node.tables)
  }

  replicateContents(): Promise<void> {
    return this.agreement.replicate('contents')
  }

  publishRole(isCopying: boolean): void {
    this.#writeOwnNode(isCopying)
  }

  send(to: string, octets: Uint8Array): void {
    this.node.sendWhenSaved(this.records.nodes.get(to)?.name ?? '', octets)
  }

  sendNow(to: string, bytes: Uint8Array): void {
    this.node.send(this.records.nodes.get(to)?.name ?? '', bytes)
  }

  onMessage(tag: number, handler: (from: string | null, bytes: Uint8Array) => void): void {
    this.node.onMessage(tag, (from, bytes) => handler(from.id, bytes))
  }

  /** A suspension of either node counts as a gap: disks that have stalled together recover some seconds apart. */
  contact(nodeId: string): Contact | null {
    const contact = contactOf(this.node.mesh, this.records.nodes.get(nodeId)?.name ?? '')
    if (contact === null || this.#resumedMs.size === 0) return contact
    const resumed = [nodeId, this.nodeId].map(id => this.#resumedMs.get(id) ?? -Infinity)
    return { ...contact, steadySinceMs: Math.max(contact.steadySinceMs, ...resumed) }
  }

  get lag(): LagState {
    return this.node.mesh.lag.stateAt(this.#host.clock.nowMs())
  }

  get laggingPeers(): string[] {
    return this.node.tables.laggingPeers()
  }

  ping(nodeIds: readonly string[]): void {
    this.node.ping(nodeIds.flatMap(id => this.records.nodes.get(id)?.name ?? []))
  }

  /** @throws ConflictError on a worker, and once this node has announced that it leaves: its writes are dropped */
  checkManager(what: string): void {
    if (this.node.tables.hasLeft) {
      throw new NotManagerError(
        `this node is leaving the cluster, and only managers can ${what}; run this command on another manager`)
    }
    if (this.isManager) return
    if (isSteppingDown(this.trust.roles.own) && this.managers().length === 0) {
      throw new NotManagerError(`this node is being demoted, and only managers can ${what}; start another manager, `
        + 'or cancel the demotion with `tapmesh node promote self`')
    }
    const managers = [...this.records.nodes.values()]
      .filter(node => node.role === 'manager' && !node.hidden).map(node => node.name)
    throw new NotManagerError(`this node is a worker, and only managers can ${what}; `
      + `run this command on a manager${managers.length > 0 ? `: ${managers.join(', ')}` : ''}`)
  }

  settings(): SettingsView {
    return settingsView(this)
  }

  updateSettings(change: SettingsChange): Promise<void> {
    return updateSettings(this, change, this.#host.clock.wallMs())
  }

  /** Resolves when the tables are on disk as they are now. @throws StorageError */
  save(): Promise<void> {
    this.node.step({ type: 'flush' })
    return this.#keeper.sync()
  }

  /** Resolves when the rows that a command has written are on disk. @throws UnsavedChangeError */
  async sync(): Promise<void> {
    this.#keeper.retry()
    try {
      await this.#keeper.sync()
    } catch (error) {
      throw error instanceof StorageError ? new UnsavedChangeError(error) : error
    }
  }

  syncRowsInJob(): Promise<void> {
    return this.#keeper.syncInJob()
  }

  get syncLatency(): Latency {
    return this.#keeper.syncLatency
  }

  get diskProblem(): DiskProblem | null {
    return this.#diskWatch.problem
  }

  checkDisk(): void {
    this.checkDiskResponds()
    this.#keeper.check()
    this.#keepReserve()
  }

  /** @throws StorageError instead of letting the caller wait for a disk that hangs */
  checkDiskResponds(): void {
    const problem = this.diskProblem
    if (problem?.fault === 'hung') throw new StorageError(problem.reason, this.#host.config.paths.state, null)
  }

  snapshot(): Uint8Array {
    return this.#store.snapshot()
  }

  /** Stops the components that live for this membership. Gossip goes on until close(). */
  end(): void {
    this.#ending.abort()
  }

  async close(): Promise<void> {
    this.end()
    this.#isClosed = true
    this.#diskWatch.close()
    this.#followers.stop()
    this.replica.close()
    this.#writes.close()
    this.trust.close()
    this.sealing.close()
    this.health.close()
    await this.node.close()
    await this.#keeper.close()
    this.#host.state.disk.keysFailure = null
    await this.#host.state.disk.run(() => this.#store.closeInBackground())
  }

  #checkChange({ isRemoval = false, what = 'change the cluster' }: ChangeOptions = {}): void {
    this.checkManager(what)
    if (!isRemoval) this.checkDisk()
  }

  /** Each run of the plan is checked, because the role and the disk can change while it waits. */
  #prepared<T>(plan: Plan<T>, options?: ChangeOptions): Plan<T> {
    return () => {
      const planned = plan()
      if (planned.writes.length > 0) this.#checkChange(options)
      return { ...planned, writes: this.#conflicts.prepare(planned.writes, 'command') }
    }
  }

  #nodesWhere(all: boolean, holds: (id: string, node: NodeRow) => boolean): { id: string; address: MeshAddress }[] {
    return [...this.records.nodes]
      .filter(([id, node]) => holds(id, node) && (all || !(node.hidden || this.records.restarting.has(id))))
      .map(([id, node]) => ({ id, address: meshAddressOf(node) }))
  }

  /** IPv4 does not depend on this. The next move() tries again. */
  async #listenOnIpv6(): Promise<void> {
    this.#listenFault = await this.node.moveIpv6(this.own.address6).then(() => null, messageOf)
  }

  #keepReserve(): void {
    if (this.isManager) fillReserve(this.#host.config.paths.state)
  }

  async #probeDisk(): Promise<void> {
    this.#keeper.check()
    await this.save()
  }

  #diskChanged(problem: DiskProblem | null): void {
    const { log } = this.#host
    if (problem === null) log.info('the disk works again; this node takes on work again')
    else log.error(problem, 'the disk does not work; this node keeps forwarding, but counts as down')
    this.node.setDiskFault(problem?.fault)
    this.#membersChanged(null)
  }

  #followSuspended(): void {
    const ids = this.node.members().filter(member => isPresent(member) && member.diskFault !== undefined)
      .map(({ id }) => id!)
    this.records.setSuspended(this.diskProblem === null ? ids : [...ids, this.nodeId], this.nodeId)
    this.replica.follow(false)
  }

  #replicaChanged(): void {
    this.#host.log.debug({ state: this.replica.state }, 'state of the cluster tables changed')
    this.#followers.schedule()
    this.trust.followDepartures()
  }

  #logFaults(): void {
    const faults = this.addressFaults
    for (const reason of faults) if (!this.#loggedFaults.includes(reason)) this.#host.log.warn({ reason }, 'address problem')
    this.#loggedFaults = faults
  }

  #writeOwnNode(isCopying = this.trust.roles.own.isCopying): void {
    this.#published6 = this.address6?.host
    this.#published = this.#rowAddresses()
    const value = encodeRow({ ...this.#ownNode(), ...isCopying && { isCopying } })
    this.write([{ table: TABLE_NODE, key: nodeKey(this.nodeId), value }])
  }

  #rowAddresses(): RowAddresses {
    const { data, mesh } = this.own
    const localOf = ({ advertised, local }: AddressPair): string | undefined => local === advertised ? undefined : local
    return { address: data.advertised, localAddress: localOf(data),
      meshAddress: mesh.advertised, localMeshAddress: localOf(mesh) }
  }

  /** Released nodes call a node at the address of its VTEP. */
  #serveOlderNodes(): void {
    const { data, mesh } = this.own
    const isNeeded = data.local !== mesh.local
      && [...this.records.nodes.values()].some(({ meshAddress }) => meshAddress === undefined)
    this.node.transport.listenAlso(isNeeded ? data.local : null, err =>
      this.#host.log.warn({ err }, 'failed to listen on the data path address for nodes of an older release'))
  }

  #ownNode(): NodeRow {
    const { clock, config, version } = this.#host
    const { nodeName, role } = this.identity.certificate
    const before = this.records.nodes.get(this.nodeId)
    return {
      name: nodeName, role, version, ...this.#rowAddresses(), address6: this.address6?.host,
      port: config.underlay.port, meshPort: config.mesh.port,
      joinedAt: before?.joinedAt ?? new Date(clock.wallMs()).toISOString(),
      remoteChecksum: config.plane.remoteChecksum && config.underlay.udpChecksum,
      level: FEATURE_LEVEL, labels: ownLabels(this.sealing.hasCipher),
      resources: { memoryOctets: totalmem(), nanoCpus: cpus().length * 1e9 },
    }
  }

  /** Where the others were when they were seen last. */
  #knownSeeds(): Seeds {
    const others = [...this.records.nodes].filter(([id]) => id !== this.nodeId).map(([, node]) => node)
    return {
      seeds: others.map(node => meshAddressFor(node, this.own.family)),
      behindNat: others.flatMap(node =>
        node.localMeshAddress === undefined ? [] : [{ advertised: meshAddressOf(node), local: node.localMeshAddress }]),
    }
  }

  #changed(changes: readonly Change[]): void {
    let acts = false
    for (const change of changes) {
      acts = this.records.apply(recordOf(change)) || acts
      this.#conflicts.follow(change)
      this.trust.follow(change)
    }
    this.#pending.push(...changes)
    // Who creates a network is shown it in the same breath.
    if (changes.some(({ table }) => table === TABLE_NETWORK)) this.#host.shared.follow(this)
    if (acts) this.#followers.schedule()
    if (this.isFollowed) this.#pending.splice(0).forEach(change => this.#notify(change))
  }

  #notify({ table, key, old, new: row, wasShown, isShown }: Change): void {
    const change = row === null || row.value === null ? 'delete'
      : old !== row || wasShown === isShown ? 'set' : isShown ? 'show' : 'hide'
    const detail = row === null ? null : { writtenAt: new Date(row.stamp.ms).toISOString() }
    this.#host.notify({ what: change, name: `${table}/${key}`, detail })
  }

  #publish(): void {
    this.#host.plane.publisher.publish()
    this.#pending.splice(0).forEach(change => this.#notify(change)) // the packet path has them, too
  }

  #restartingChanged(nodes: ReadonlySet<string>): void {
    this.records.setRestarting(nodes)
    this.health.follow()
    this.#followers.schedule()
  }

  #membersChanged(left: string | null): void {
    if (left !== null) this.trust.server.freeName(left)
    this.#followSuspended()
    this.health.follow()
    this.#followers.schedule()
  }
}
