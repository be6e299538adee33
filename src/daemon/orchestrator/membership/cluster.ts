// The cluster as people and programs of this node see it: begin one, join one, leave it, look
// into it. One membership at a time; between two of them there is none, and then what it takes
// (certificates, gossip, store) is not loaded either.
import { rmSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Clock } from '../../../base/clock.ts'
import { checkWritable } from '../../../base/durable-files.ts'
import { ConflictError, messageOf, NotManagerError, TapmeshError, UsageError } from '../../../base/errors.ts'
import { findNamed } from '../../../base/ids.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { isThere, unwritable } from '../../../base/storage-error.ts'
import type { Identity } from '../../../cluster/identity/identity.ts'
import { isSteppingDown, pendingRole } from '../../../cluster/identity/roles.ts'
import { formatMeshAddress, shellWordOf } from '../../../cluster/mesh/address.ts'
import { subnetPoolOf } from '../../../cluster/networks/subnet-pool.ts'
import { Exclusive } from '../../common/exclusive.ts'
import { notInCluster } from '../../store/records/link.ts'
import { writeMarker } from '../../store/replica/history.ts'
import { namedServices, serviceTaskViews } from '../services/show.ts'
import type { ServiceTaskView } from '../services/views.ts'
import { peerSealing } from '../../network/sealing/show.ts'
import { removeVault } from '../../runtime/secrets/vault.ts'
import type { ClusterVolumeView } from '../../runtime/volumes/views.ts'
import { volumesInUse } from '../../../cluster/services/volumes-in-use.ts'
import type { Seeds } from '../../../overlay/gossip.ts'
import type { NodeState } from '../../store/node-state.ts'
import { removeReserve } from '../../store/reserve.ts'
import { timeoutMsOf } from '../../store/replica/state.ts'
import type { LastCluster } from '../../store/state.ts'
import { setPathMtu } from '../../network/underlay/path-mtu.ts'
import { chooseAddresses, type WayBack } from './address.ts'
import type { ClusterHost } from './host.ts'
import { clusterView, tableRows, tableSums } from './inspect.ts'
import type { ClusterLife } from './life.ts'
import { planNewCluster, planNodeRemoval, planNodeUpdate } from './node-decisions.ts'
import { OwnAddresses } from './own-addresses.ts'
import { renameNotes } from './own-name.ts'
import { sizeAdvice } from './partition-advice.ts'
import type { Reconnection } from './reconnection.ts'
import { ROLE_WAIT_MS } from './role-decisions.ts'
import { nodeViews, specFields } from './show.ts'
import type { TunnelFault } from '../../../overlay/tunnel-faults.ts'
import type {
  ClusterChangeView, ClusterView, InitSpec, JoinedView, JoinSpec, NodeChange,
  NodeRole, NodeView, PeerView, PingView, SettingsChange, SettingsView, TableRowView, TableView, TokenView,
  TriedDatagrams, UpdatedNodeView,
} from './views.ts'
import { clusterVolumes } from './volumes.ts'
import { untilVoting } from './voting.ts'
import { Watchers } from './watch.ts'
import { removeVoterFile } from '../../store/votes.ts'

const CLUSTER_NAME = 'tapmesh'
const JOIN_TIMEOUT_MS = 15_000
/** How long a planned restart waits for the other nodes to confirm its announcement. */
const ANNOUNCE_TIMEOUT_MS = 3000

function localNetworkNotices({ networks }: ClusterHost['state']): string[] {
  const names = networks.list().filter(({ bridge, scope }) => scope === 'local' && !bridge).map(({ name }) => name)
  return names.length === 0 ? [] : [`existing networks stay local to this node: ${names.join(', ')}; to use one for `
    + 'services or on other nodes, remove it and create it again on a manager']
}

const hasIdentity = (stateDirectory: string): boolean => isThere(`${stateDirectory}/identity`)

const noticesField = (notices: readonly string[]): { notices?: string[] } =>
  notices.length === 0 ? {} : { notices: [...notices] }

/** Load now what a member will need, while something else is waited for. What fails is told by start(). */
export async function preloadCluster(stateDirectory: string): Promise<void> {
  try {
    if (hasIdentity(stateDirectory)) await Promise.all([import('../../../cluster/identity/files.ts'), import('./life.ts')])
  } catch {
    // It is tried again there.
  }
}

export class Cluster {
  readonly #host: ClusterHost
  readonly #turns = new Exclusive()
  readonly #watchers: Watchers
  #life: ClusterLife | null = null
  /** Id that this node has in the cluster that it is about to leave, or has left last. */
  #parting = ''
  #isStopped = false

  constructor(host: Omit<ClusterHost, 'notify'>) {
    this.#watchers = new Watchers(host.clock)
    this.#host = { ...host, notify: event => this.#watchers.notify(event) }
  }

  /** It was in a cluster when it stopped, or is. */
  get isMember(): boolean {
    return hasIdentity(this.#stateDirectory)
  }

  /**
   * Go on where this node was when it stopped.
   * @throws ConfigError when its identity or its store is damaged
   */
  start(): Promise<void> {
    return this.#turns.run(async () => {
      if (!this.isMember) {
        await release(this.#host)
        return this.#forgetPaths()
      }
      const { loadIdentity, replaceLostRing } = await import('../../../cluster/identity/files.ts')
      if (await replaceLostRing(this.#stateDirectory)) {
        this.#host.log.warn('identity/keyring is missing; fetching the gossip keys')
      }
      const identity = loadIdentity(this.#stateDirectory)
      const { renewExpired } = await import('./certificate-renewal.ts')
      if (identity !== null) await this.#begin(await renewExpired(identity, this.#host))
    })
  }

  /**
   * Does not wait for an `init` or `join` in progress, which can take longer than the daemon has to stop. That command
   * fails, and leaves the disk as it is: if the identity was saved, this node is a member at its next start.
   */
  stop(): Promise<void> {
    this.#isStopped = true
    return this.#close()
  }

  /**
   * Asks the other nodes to wait `timers.restartSeconds` for this one. Settles when they have confirmed that, or after
   * ANNOUNCE_TIMEOUT_MS, and never rejects. Call it before stopping anything.
   */
  async announceRestart(): Promise<void> {
    const { config: { timers: { restartSeconds } }, log } = this.#host
    if (this.#life === null) return
    try {
      const isConfirmed = await this.#life.node.announceRestart(restartSeconds * 1000, ANNOUNCE_TIMEOUT_MS)
      await nextTurn() // the orchestrator withdraws the tasks that have not started
      if (isConfirmed) log.info({ seconds: restartSeconds }, 'restart announced to the cluster')
      else log.warn({ seconds: restartSeconds }, 'restart announced, but not all nodes confirmed it')
    } catch (error) {
      log.error({ err: error }, 'failed to announce the restart; other nodes may move the tasks of this node')
    }
  }

  /**
   * Read it after start(). Settles when this node has the changes that it missed and has acted on them: at once if it
   * is alone or in no cluster, and after a timeout at the latest. It never rejects.
   */
  get rowsLoaded(): Promise<void> {
    const life = this.#life
    if (life === null) return Promise.resolve()
    const purpose = 'replace resumed forwarding'
    return life.replica.until(purpose, timeoutMsOf(purpose)).then(() => nextTurn())
  }

  /** The underlay may have another address now. */
  move(): Promise<void> {
    return this.#turns.run(async () => this.#life?.move())
  }

  /** null: this node is in no cluster */
  view(): ClusterView | null {
    return this.#life === null ? null : clusterView(this.#life)
  }

  /** Why this node is in no cluster any more, when nobody here wanted that. */
  last(): LastCluster | null {
    return this.#life === null ? this.#host.state.lastCluster : null
  }

  /** @throws ConflictError when this node is in a cluster already */
  init(spec: InitSpec): Promise<{ cluster: ClusterView; worker: TokenView; notices?: string[] }> {
    return this.#turns.run(async () => {
      if (spec.forceNewCluster === true) return this.#forceNew(spec)
      this.#checkAlone()
      const { clock, config } = this.#host
      const { createCluster } = await import('../../../cluster/identity/identity.ts')
      const { checkLabels, writeFirstSettings } = await import('./settings.ts')
      const pool = subnetPoolOf(spec.addressPool, spec.subnetSize)
      checkLabels(spec.labels)
      const { goBack, notices, own } = await chooseAddresses(this.#host, spec, null)
      const life = await this.#becomeOr(goBack, async () => this.#become(await createCluster({
        clusterName: spec.name ?? CLUSTER_NAME, insecure: spec.insecure,
        nodeName: config.node.name, address: own.mesh.advertised,
      }, clock.wallMs())))
      writeFirstSettings(life, spec, pool, clock.wallMs())
      await life.sync()
      return { cluster: clusterView(life), worker: life.trust.token('worker'),
        ...noticesField([...notices, ...localNetworkNotices(this.#host.state)]) }
    })
  }

  /** Makes this manager the only one. @throws ConflictError on a worker, or if there is a majority */
  async #forceNew(spec: InitSpec): Promise<{ cluster: ClusterView; worker: TokenView; notices?: string[] }> {
    const life = this.#life
    if (life === null) {
      throw new NotManagerError('--force-new-cluster needs the state of a manager, and this node is not part of a cluster; '
        + 'run `tapmesh restore` first, or omit the option to create an empty cluster')
    }
    life.checkManager('force a new cluster')
    checkUnchanged(life, spec)
    const notices = await life.force(() => planNewCluster(life, this.nodes()))
    this.#host.log.warn({ notices }, 'forced a new cluster with this node as its only manager')
    return { cluster: clusterView(life), worker: life.trust.token('worker'), ...noticesField(notices) }
  }

  /** A member reconnects instead. @throws ConflictError in another cluster already, or what the others refuse */
  async join(spec: JoinSpec): Promise<JoinedView> {
    const member = this.#life
    if (member !== null) {
      const { isRejoin, rejoin } = await import('./rejoin.ts')
      if (isRejoin(member, spec)) return rejoin(member, spec, this.#host.clock)
    }
    return this.#turns.run(async () => {
      this.#checkAlone(', or omit the token to reconnect under the same identity')
      const { token } = spec
      if (token === undefined) {
        throw new UsageError('this node is not part of a cluster, so it needs a join token; specify either --token or '
          + '--token-file; to get a token, run `tapmesh join-token worker` on a manager')
      }
      checkCanSaveIdentity(this.#stateDirectory)
      const { ingressNotices, joinCluster, targetsOf } = await import('./join.ts')
      const { goBack, notices, own } = await chooseAddresses(this.#host, spec, targetsOf(spec.seeds))
      return this.#becomeOr(goBack, async () => {
        const joined = await joinCluster(this.#host, { ...spec, token }, own)
        const life = await this.#become(joined.identity, joined)
        await this.#untilJoined(life)
        await untilVoting(life, life.nodeId)
        const all = [...notices, ...joined.notices, ...sizeAdvice(life.records), ...localNetworkNotices(this.#host.state),
          ...await ingressNotices(this.#host, life)]
        return { ...clusterView(life), through: joined.place, ...noticesField(all) }
      })
    })
  }

  /** @throws ConflictError when the last manager leaves without `force` */
  leave(force: boolean): Promise<void> {
    return this.#turns.run(async () => {
      const life = this.#needed()
      if (await life.trust.reconnection.findClone() !== null) return this.#discardClone(life, force)
      if (!force) checkLeave(life, this.nodes(), this.#host.state)
      if (life.isManager) await resign(life, force)
      this.#parting = life.nodeId
      await release(this.#host)
      life.end()
      this.#host.state.set({ link: null }) // our rows go with the goodbye, and are not written again
      const last = await sayGoodbye(life, this.#host.clock)
      if (last !== null) {
        this.#host.log.warn({ id: last.nodeId, until: last.certificateUntil },
          'no manager acknowledged that this node left; its certificate remains valid')
      }
      await this.#end(last)
    })
  }

  /** A resignation or a goodbye would also end the membership of the other host. */
  async #discardClone(life: ClusterLife, force: boolean): Promise<void> {
    if (!force) {
      throw new ConflictError("another host is running with this node's identity; if this host is the copy, use --force, "
        + 'which leaves the other one in the cluster')
    }
    this.#parting = life.nodeId
    await this.#end()
  }

  /** For diagnoses. @throws NotManagerError in no cluster */
  get reconnection(): Pick<Reconnection, 'compare' | 'findClone' | 'nameHolder' | 'refusal'> {
    return this.#needed().trust.reconnection
  }

  /** @param what completes "only managers can …" @throws NotManagerError */
  checkManager(what: string): void {
    this.#needed().checkManager(what)
  }

  settings(): SettingsView {
    return this.#needed().settings()
  }

  /** @throws ConflictError on a worker, or for a stale version */
  async updateSettings(change: SettingsChange): Promise<ClusterView> {
    const life = this.#needed()
    await life.updateSettings(change)
    return clusterView(life)
  }

  /** The UDP port of VXLAN. */
  get dataPathPort(): number {
    return this.#host.config.underlay.port
  }

  /** @throws ConflictError on a worker */
  token(role: NodeRole): TokenView {
    return this.#needed().trust.token(role)
  }

  async rotateToken(role: NodeRole): Promise<TokenView> {
    const life = this.#needed()
    return life.changeKeys(() => ({ writes: [life.trust.keys.rotateSecrets([role])], result: () => life.trust.token(role) }),
      { what: 'rotate join tokens' })
  }

  async rotateKeys(): Promise<ClusterView> {
    const life = this.#needed()
    await life.change(() => ({ writes: [], result: () => life.trust.keys.rotate() }))
    await life.agreement.replicate('keys')
    return clusterView(life)
  }

  nodes(): NodeView[] {
    const life = this.#needed()
    const { epoch } = life.node
    return nodeViews({ records: life.records, nodeId: life.nodeId, epoch, diskFault: life.diskProblem?.fault,
      members: life.health.members(), restarts: life.node.tables.restarts(this.#host.clock.nowMs()) })
  }

  node(which: string): NodeView {
    const nodes = this.nodes()
    if (which === 'self') return nodes.find(node => node.self)!
    // A replacement can have the name of a node that is down.
    return nodes.find(({ name, status }) => name === which && status !== 'Down') ?? findNamed('node', nodes, which)
  }

  /**
   * Waits up to ROLE_WAIT_MS for a node that is up to take a new role.
   * @throws ConflictError on a worker, or if the role cannot be changed
   */
  async updateNode(which: string, change: NodeChange): Promise<UpdatedNodeView> {
    const life = this.#needed()
    const isStranded = isSteppingDown(life.trust.roles.own) && life.managers().length === 0 && !life.agreement.isRequired
    if (isStranded && change.role === 'manager' && this.node(which).self) life.trust.roles.remain()
    const { isNewRole, node, spec, warnings } = await life.changeKeys(() => {
      const found = this.node(which)
      const planned = planNodeUpdate(life, this.nodes(), found, change)
      return { writes: planned.writes, result: () => ({ ...planned, node: found }) }
    }, { what: 'update nodes' })
    const { id } = node
    if (isNewRole && node.status === 'Ready') {
      await life.node.until(() => pendingRole(life.records.roleOf(id)) !== change.role, ROLE_WAIT_MS)
      if (change.role === 'manager') await untilVoting(life, id)
    }
    return { ...this.nodes().find(one => one.id === id) ?? node, ...specFields(life.records.nodes.get(id), spec),
      ...warnings.length > 0 && { warnings } }
  }

  /** The tasks of services on a node, by service and slot. */
  nodeTasks(which: string): ServiceTaskView[] {
    const { records } = this.#needed()
    const { id } = this.node(which)
    return namedServices(records).flatMap(one => serviceTaskViews(records, one)).filter(task => task.node?.id === id)
  }

  /** The named volumes of all nodes. */
  volumes(all = false): ClusterVolumeView[] {
    return clusterVolumes(this.#needed().records.facts, all)
  }

  /** @throws ConflictError for a node that is alive, unless `force` is true */
  async removeNode(which: string, force: boolean): Promise<void> {
    const life = this.#needed()
    await life.changeKeys(() => planNodeRemoval(life, this.nodes(), which, force), { what: 'remove nodes' })
  }

  peers(): PeerView[] {
    const life = this.#needed()
    const sealed = [...life.records.networks].filter(([, { encrypted }]) => encrypted === true)
      .map(([id, { name }]) => ({ name, sealing: life.sealing.view(id) }))
    return life.health.peers()
      .map(peer => sealed.length === 0 ? peer : { ...peer, sealed: peerSealing(peer.name, sealed) })
  }

  /** Find out now whether the tunnels to all nodes are open. It takes 3 seconds at most. */
  async lookAtTunnels(): Promise<void> {
    await this.#needed().health.tunnels.look()
  }

  /** What is wrong with tunnels that begin or end here. */
  tunnelFaults(): TunnelFault[] {
    return this.#needed().health.tunnels.allFaults()
  }

  /** How many of the datagrams of each kind get to a node through its tunnel; null: it does not say. */
  tryTunnel(which: string, kinds: readonly TriedDatagrams[]): Promise<number[] | null> {
    return this.#needed().health.tunnels.tryOut(this.node(which).name, kinds)
  }

  tables(): TableView[] {
    return tableSums(this.#needed())
  }

  table(name: string): TableRowView[] {
    return tableRows(this.#needed(), name)
  }

  /** Changes from now on, until the signal fires. */
  watch(signal: AbortSignal): AsyncIterable<ClusterChangeView> {
    this.#needed()
    return this.#watchers.watch(signal)
  }

  async ping(which: string, count: number, signal: AbortSignal): Promise<PingView> {
    const life = this.#needed()
    const node = this.node(which)
    if (node.self) throw new UsageError(`"${which}" is this node; specify another node`)
    return life.health.ping(node, count, signal)
  }

  get #stateDirectory(): string {
    return this.#host.config.paths.state
  }

  #needed(): ClusterLife {
    if (this.#life !== null) return this.#life
    throw notInCluster()
  }

  #checkRunning(): void {
    if (this.#isStopped) throw new TapmeshError('TM_STOPPING', 'the daemon is shutting down')
  }

  #checkAlone(alternative = ''): void {
    if (this.#life === null) return
    throw new ConflictError(
      `this node is already part of cluster "${this.#life.identity.cluster.name}"; run \`tapmesh leave\` first${alternative}`)
  }

  /** Who is in no cluster in the end has the address that it had before. */
  async #becomeOr<T>(goBack: WayBack, become: () => Promise<T>): Promise<T> {
    try {
      return await become()
    } catch (error) {
      this.#checkRunning()
      await goBack().catch(err => this.#host.log.error({ err }, 'failed to restore the previous underlay address'))
      throw error
    }
  }

  async #untilJoined(life: ClusterLife): Promise<void> {
    try {
      await life.node.joined(JOIN_TIMEOUT_MS)
    } catch (error) {
      await this.#end()
      const { port } = this.#host.config.mesh
      throw new ConflictError(
        `the cluster admitted this node, but gossip on TCP and UDP port ${port} failed: ${(error as Error).message}`)
    }
    this.#checkRunning()
  }

  /** On disk first: a daemon that dies at any later line is a member at its next start. */
  async #become(identity: Identity, seeds?: Seeds): Promise<ClusterLife> {
    const { createIdentity } = await import('../../../cluster/identity/files.ts')
    const { disk } = this.#host.state
    await disk.saved() // the addresses
    this.#checkRunning()
    await disk.run(async () => {
      removeStore(this.#stateDirectory)
      await removeVault(this.#stateDirectory)
      await writeMarker(this.#stateDirectory, identity.certificate.nodeId, seeds === undefined ? 'alone' : 'fetching')
      await createIdentity(this.#stateDirectory, identity)
    })
    this.#checkRunning()
    this.#host.state.set({ lastCluster: null })
    try {
      return await this.#begin(identity, seeds)
    } catch (error) {
      this.#checkRunning()
      await this.#end()
      throw error
    }
  }

  async #begin(identity: Identity, seeds?: Seeds): Promise<ClusterLife> {
    const { ClusterLife } = await import('./life.ts')
    const own = new OwnAddresses(this.#host, identity.certificate.address)
    await own.refresh().catch(err => this.#host.log.warn({ err }, 'waiting for the gossip address'))
    const { startStore } = await import('../../store/store.ts')
    this.#checkRunning()
    const store = await this.#host.state.disk.run(() =>
      startStore(`${this.#stateDirectory}/cluster.db`, this.#host.clock.wallMs()))
    if (this.#isStopped) store.close()
    this.#checkRunning()
    const life = new ClusterLife(this.#host, identity,
      by => this.#removed(identity.certificate.nodeId, by), own, store)
    this.#life = life
    this.#host.state.set({ link: life })
    try {
      await life.open(seeds)
      await this.#host.state.disk.lastJob
    } catch (error) {
      await this.#close()
      throw error
    }
    this.#checkRunning()
    const { cluster, certificate } = identity
    this.#host.log.info({ cluster: cluster.name, id: cluster.id, role: certificate.role },
      'cluster membership active')
    for (const note of renameNotes(this.#host.config)) this.#host.log.warn(note)
    return life
  }

  async #close(): Promise<void> {
    const life = this.#life
    this.#life = null
    this.#host.state.set({ link: null })
    await life?.close()
  }

  /**
   * Be in no cluster any more. Its networks that tasks still have become this node's own.
   * @param last what `status` is to say of it
   */
  async #end(last: LastCluster | null = null): Promise<void> {
    const { removeIdentity } = await import('../../../cluster/identity/files.ts')
    await release(this.#host)
    await this.#close()
    await this.#host.state.disk.run(async () => {
      await removeIdentity(this.#stateDirectory)
      this.#host.state.set({ clusterAddresses: null, advertise6: null })
      removeStore(this.#stateDirectory)
      await removeVault(this.#stateDirectory)
      this.#host.state.set({ lastCluster: last })
    })
    this.#host.shared.release()
    await this.#forgetPaths()
    this.#host.log.info('not part of a cluster')
  }

  /** Nobody measures the paths to the other nodes any more. */
  #forgetPaths(): Promise<void> {
    return this.#host.changes.runSurely(() => setPathMtu(this.#host, null))
  }

  /** The cluster has said that it does not know this node, which has `nodeId` there, any more. */
  #removed(nodeId: string, by: string): void {
    const { clock, log } = this.#host
    if (this.#parting === nodeId) return // by itself, or this was said before
    this.#parting = nodeId
    void this.#turns.run(async () => {
      if (this.#life?.nodeId !== nodeId) return
      const last = lastCluster(this.#life, 'removed', by, clock.wallMs())
      log.error({ by: last.by, again: last.again },
        'this node was removed by a manager; leaving the cluster')
      await this.#end(last)
    }).catch(error => log.error({ err: error }, 'failed to leave the cluster'))
  }
}

/** Docker users pass this node's address out of habit. @throws UsageError for an option that would change something */
function checkUnchanged({ address, dataAddress, localAddress }: ClusterLife, spec: InitSpec): void {
  const { advertise, dataPath, forceNewCluster: _, insecure, labels = {}, listen, ...others } = spec
  const isCurrent = (given: string | undefined, ...hosts: string[]): boolean => given === undefined
    || hosts.some(host => [host, formatMeshAddress({ ...address, host }), formatMeshAddress({ host, port: 2377 })].includes(given))
  if (isCurrent(advertise, address.host) && isCurrent(listen, localAddress.host, '0.0.0.0')
    && isCurrent(dataPath, dataAddress.advertised) && !insecure && Object.keys(labels).length === 0
    && Object.values(others).every(value => value === undefined)) return
  throw new UsageError(`--force-new-cluster keeps the settings of the cluster and this node's address, ${address.host}; `
    + 'omit the other options')
}

// ---- leaving: what speaks against it, and what goes with it ----

/** The others hear the goodbye within this time, or find out by themselves. */
const LEAVE_TIMEOUT_MS = 2000
/** A manager says within this time that the certificate of this node counts no more. */
const OUT_TIMEOUT_MS = 5000

/** @throws ConflictError when something would be lost that is not to be lost by mistake */
function checkLeave(life: ClusterLife, nodes: readonly NodeView[], state: NodeState): void {
  const used = state.networks.list().filter(network => network.scope === 'swarm'
    && state.tasks.list().some(task => task.service === null
      && task.endpoints.some(endpoint => endpoint.network === network.id)))
  if (used.length > 0) {
    throw new ConflictError('tasks on this node are connected to cluster networks '
      + `(${used.map(({ name }) => name).join(', ')}); remove the tasks with \`tapmesh rm\`, or use --force`)
  }
  const managers = nodes.filter(node => node.role === 'manager' && node.status === 'Ready')
  const isLast = life.isManager && managers.length === 1
  const volumes = volumesInUse(clusterVolumes(life.records.facts), life.nodeId)
  if (!isLast && volumes === null) return
  if (!isLast) {
    throw new ConflictError(`services keep data in volumes on this node: ${volumes}; they would start on other nodes `
      + 'without it; move the volumes first, or use --force')
  }
  const data = volumes === null ? '' : `; services keep data in volumes on this node: ${volumes}`
  const down = nodes.filter(({ role, status }) => role === 'manager' && status === 'Down').map(({ name }) => name)
  if (down.length > 0) {
    throw new ConflictError(`this node is the last manager that is up (down: ${down.join(', ')}): leaving erases the `
      + `changes that only it has${data}; start another manager first, or use --force to leave anyway`)
  }
  const rest = nodes.length > 1 ? ', and no new nodes can join' : ''
  throw new ConflictError(
    `this node is the last manager: leaving erases the cluster state${rest}${data}; use --force to leave anyway`)
}

/** Otherwise the others would go on counting this manager, and might have no majority to remove it. */
async function resign(life: ClusterLife, force: boolean): Promise<void> {
  try {
    await life.agreement.resign()
  } catch (error) {
    if (!force) throw new ConflictError(`this manager cannot leave: ${messageOf(error)}; use --force to leave anyway`)
  }
}

/**
 * Say goodbye to the others.
 * @returns what is to be remembered of the cluster: null when all is well
 */
async function sayGoodbye(life: ClusterLife, clock: Clock): Promise<LastCluster | null> {
  const hasManagers = (all: boolean) => life.managers(all).some(({ id }) => id !== life.nodeId)
  let isOut = !hasManagers(true) // nobody is left who would believe the certificate
  const isHere = hasManagers(false)
  await life.node.leave(LEAVE_TIMEOUT_MS, async () => {
    if (isHere) isOut = await settlesWithin(life.trust.isOut, OUT_TIMEOUT_MS, clock)
  })
  return isOut ? null : lastCluster(life, 'left', null, clock.wallMs())
}

/** @param by id or name of the manager that removed this node */
function lastCluster(life: ClusterLife, end: LastCluster['end'], by: string | null,
  wallMs: number): LastCluster {
  const { certificate, cluster } = life.identity
  // A node that was down or restored may list managers that are gone.
  const others = [...life.managers(), ...life.managers(true)].filter(({ id }) => id !== certificate.nodeId)
  const manager = others.find(({ id }) => id === by || life.records.nodes.get(id)?.name === by) ?? others[0]
  const place = manager === undefined ? 'MANAGER' : shellWordOf(life.route(manager.address))
  return {
    name: cluster.name, nodeId: certificate.nodeId, role: certificate.role, end,
    by: by === null ? null : life.records.nodes.get(by)?.name ?? by,
    at: new Date(wallMs).toISOString(),
    again: ['tapmesh join --token TOKEN', ...life.own.options, place].join(' '),
    certificateUntil: new Date(certificate.notAfterMs).toISOString(),
  }
}

/** What this node has only as a member of its cluster goes. */
async function release({ leavers }: ClusterHost): Promise<void> {
  for (const leave of leavers) await leave()
}

/** A manager reserves the name of a node that it admits, so a join that fails later also delays the next attempt. */
function checkCanSaveIdentity(stateDirectory: string): void {
  try {
    checkWritable(stateDirectory)
  } catch (error) {
    throw unwritable(`${stateDirectory}/identity`, error)
  }
}

/** The tables on disk. */
function removeStore(stateDirectory: string): void {
  for (const ending of ['', '-wal', '-shm', '-journal']) {
    rmSync(`${stateDirectory}/cluster.db${ending}`, { force: true })
  }
  removeVoterFile(stateDirectory)
  removeReserve(stateDirectory)
}
