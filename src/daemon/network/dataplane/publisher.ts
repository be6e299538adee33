// Connects the daemon to the overlay. It translates changes of the local state and of the cluster's rows into the
// overlay's values, decides when the packet workers get them, and announces the local endpoints to the cluster. Each
// part notes its changed keys, so the work depends only on the size of the change.
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { LogOnce } from '../../../base/log-once.ts'
import { nextTurn } from '../../../base/next-turn.ts'
import { Forwarding } from '../../../overlay/forwarding/forwarding.ts'
import type { Datapath } from '../../../overlay/workers/datapath.ts'
import type { TrafficTable } from '../../../overlay/workers/traffic.ts'
import type { Tunnel } from '../../../overlay/workers/tunnel.ts'
import { MEMBER_SEALED, MEMBER_WORDS, NETWORK_SEALED, NETWORK_WORDS } from '../../../path/fib/image.ts'
import { findMember, findNetwork, makeTables, type Tables } from '../../../path/fib/tables.ts'
import type { PrivatePeer } from '../../../path/private-peers.ts'
import type { SealedTunnel } from '../../../path/sealing/associations.ts'
import type { NodeState } from '../../store/node-state.ts'
import { Directory } from '../directory/directory.ts'
import { presence, watchLocalEndpoints, watchRows } from '../directory/sources.ts'
import { NodePolicies } from '../policy-tables/policies.ts'
import { RuleSetRows } from '../policy-tables/rule-sets.ts'
import { NetworkValues } from './networks.ts'
import { OwnRows } from './own-rows.ts'
import { PortValues } from './ports.ts'
import { RemoteValues } from './remotes.ts'
import { Balancing } from './services.ts'

export type PublisherParts = Readonly<{
  log: Log
  clock?: Clock
  state: NodeState
  /** Its workers are replaced when the underlay address changes. */
  tunnel: Readonly<{
    datapath: Pick<Datapath, 'generation' | 'publish'> & Partial<Pick<Datapath, 'prepareGuards' | 'sealing'>>
    underlay: Readonly<{ mtu: number; address?: string }>
    traffic: TrafficTable
  }> & Partial<Pick<Tunnel, 'resumed' | 'save' | 'setPrivatePeers'>>
  /** This node completes inner checksums. */
  remoteChecksum: boolean
}>

export class Publisher {
  readonly directory: Directory
  readonly balancing: Balancing
  readonly policies: NodePolicies
  readonly remotes: RemoteValues
  readonly #parts: PublisherParts
  readonly #forwarding: Forwarding
  readonly #networks: NetworkValues
  readonly #ruleSets: RuleSetRows
  readonly #ports: PortValues
  readonly #own: OwnRows
  readonly #once = new LogOnce()
  readonly #released = Promise.withResolvers<void>()
  #isReleased = false
  #isFrozen = false
  #tunnels: readonly SealedTunnel[]
  #areKeysStale = true
  #arePeersUnsaved = false
  #isDue = false
  #isWorkingOff = false

  constructor(parts: PublisherParts) {
    const { remoteChecksum, state } = parts
    const forwarding = this.#forwarding = new Forwarding(parts.tunnel)
    this.#tunnels = parts.tunnel.datapath.sealing?.tunnels ?? []
    const touchKeys = (): void => { this.#areKeysStale = true }
    this.#parts = parts
    this.#networks = new NetworkValues(state, forwarding)
    const networks = forwarding.placedNetworks
    const soon = (): void => this.#publishSoon()
    this.policies = new NodePolicies(state, soon, () => parts.tunnel.datapath.prepareGuards?.() ?? true)
    this.#ruleSets = new RuleSetRows({ state, networks, policies: this.policies, editor: forwarding.policy })
    this.#ports = new PortValues(state, forwarding, this.#ruleSets.guards)
    this.remotes = new RemoteValues(state, forwarding, remoteChecksum)
    this.#own = new OwnRows(state, touchKeys)
    this.directory = new Directory(state, parts.clock, soon)
    this.balancing = new Balancing(this.directory.services, forwarding)
    networks.watch(touchKeys)
    watchRows(state, records => records.networks, touchKeys)
    watchRows(state, ({ nodes }) => nodes, touchKeys)
    watchRows(state, ({ dataAddresses }) => dataAddresses, touchKeys)
    watchRows(state, ({ sealings }) => sealings, touchKeys)
    state.watch('link', touchKeys)
    // The first turn of this node is the number of nodes with a lower ID, so each starts with another backend.
    const lower = new Set<string>()
    watchRows(state, ({ nodes }) => nodes, presence(({ hidden }, isPresent, id) => {
      if (isPresent && !hidden && id < state.link!.nodeId) lower.add(id)
      else lower.delete(id)
      forwarding.setFirstTurn(lower.size)
    }))
    watchLocalEndpoints(state, soon)
    state.networks.watch(soon)
    state.vteps.watch(soon)
    state.watch('pathMtu', soon)
    state.watch('hasIpv6Nodes', soon)
  }

  get generation(): number {
    return this.#forwarding.generation
  }

  /** The packet workers use the last update, and no local change is waiting. */
  get isCurrent(): boolean {
    return !this.#isDue && !this.isHeld && this.#parts.tunnel.datapath.generation >= this.generation
  }

  /** The workers still use resumed tables, because this daemon's are incomplete. */
  get isHeld(): boolean {
    return !this.#isReleased && this.#parts.tunnel.resumed != null
  }

  /** Resolves at release() or freeze(). */
  get released(): Promise<void> {
    return this.#released.promise
  }

  /** Replaces the resumed tables. */
  release(): void {
    this.policies.update(Infinity) // a task in the backlog would lose the rules that it has in those tables
    this.#isReleased = true
    this.#released.resolve()
    this.publish()
  }

  /** The daemon is stopping. The workers and the snapshot keep their tables, whatever its components undo. */
  freeze(): void {
    if (this.policies.hasBacklog) {
      this.policies.update(Infinity)
      this.publish()
    }
    this.#isFrozen = true
    this.policies.freeze()
    this.#released.resolve()
  }

  /** A copy of a worker's tables, for simulated packets. These are not encrypted where the worker has a key. */
  tablesOf(worker: number): Tables {
    this.publish()
    const { resumed } = this.#parts.tunnel
    const tables = makeTables(resumed?.words.slice() ?? this.#forwarding.copy(), worker)
    for (const { address, outbound, vni } of this.#tunnels) {
      const member = findMember(tables, findNetwork(tables, vni), address | 0)
      if (member >= 0 && outbound !== null) tables.words[tables.members + member * MEMBER_WORDS + MEMBER_SEALED] = 0
    }
    for (let n = 0; n < tables.networkCount; n++) tables.words[tables.networks + n * NETWORK_WORDS + NETWORK_SEALED] = 0
    return tables
  }

  /** The `distance` of the backends that get the new flows of a service; Infinity if none does. @param mark of its row */
  distanceInUse(mark: number): number {
    return this.#forwarding.distanceInUse(mark)
  }

  /** The keys of encrypted networks have changed, or what this node announces about them. */
  publishKeys(): void {
    this.#areKeysStale = true
    this.publish()
  }

  /** The workers get them at once, even while resumed tables are held. Returns whether they have changed. */
  publishPrivatePeers(peers: readonly PrivatePeer[]): boolean {
    if (this.#isFrozen || this.#parts.tunnel.setPrivatePeers?.(peers) !== true) return false
    this.#arePeersUnsaved = true
    this.#publishSoon()
    return true
  }

  /**
   * Sends the workers one update with all changes so far, if there are any. Local changes cause this by themselves; the
   * membership calls it after each batch of rows.
   */
  publish(): void {
    const { state: { link }, tunnel: { underlay } } = this.#parts
    const forwarding = this.#forwarding
    this.#isDue = false
    this.#areKeysStale ||= forwarding.hasNewWorkers
    this.#networks.update(underlay.mtu, underlay.address)
    forwarding.placeNetworks()
    const writes = this.#own.endpointWrites(this.isHeld)
    const refusal = link && this.#own.write(link, writes, this.#areKeysStale && !this.#isFrozen)
    if (refusal === null) this.#once.forget('refused')
    else if (this.#once.isNew('refused')) {
      this.#parts.log.warn({ err: refusal }, 'failed to announce local endpoints to the cluster; will retry')
    }
    this.#ruleSets.update(!this.#isWorkingOff)
    if (this.#ruleSets.hasBacklog) void this.#workOffBacklog()
    const maySend = !this.isHeld && !this.#isFrozen
    if (maySend) this.#ports.update()
    this.remotes.update()
    this.directory.update()
    this.balancing.update(link?.nodeId ?? '')
    if (maySend) {
      forwarding.publish({ force: this.#areKeysStale || this.#arePeersUnsaved, node: link?.nodeId ?? null,
        tunnels: generation => this.#takeTunnels(generation), otherAddresses: () => this.#vtepsInUse() })
    } else forwarding.prepare()
    this.#reportLeftOut()
  }

  /** The keys for an update that is about to be saved and sent. A node outside a cluster has no keys and no peers. */
  #takeTunnels(generation: number): readonly SealedTunnel[] {
    const { state: { link }, tunnel } = this.#parts
    if (this.#areKeysStale) this.#tunnels = link?.sealing.tunnels(generation) ?? []
    if (link === null) {
      tunnel.datapath.sealing?.clear()
      tunnel.setPrivatePeers?.([])
    }
    this.#areKeysStale = false
    this.#arePeersUnsaved = false
    return this.#tunnels
  }

  /** Changes that are made without an `await` between them reach the workers together. */
  #publishSoon(): void {
    if (!this.#isDue) queueMicrotask(() => { if (this.#isDue) this.publish() })
    this.#isDue = true
  }

  async #workOffBacklog(): Promise<void> {
    if (this.#isWorkingOff) return
    this.#isWorkingOff = true
    await nextTurn()
    this.#isWorkingOff = false
    if (!this.#isFrozen) this.publish()
  }

  #vtepsInUse(): string[] {
    const { link, vteps } = this.#parts.state
    return [...vteps.list().map(({ address }) => address),
      ...[...link?.records.dataAddresses.values() ?? []].flatMap(({ advertised, local }) => [advertised, local])]
  }

  #reportLeftOut(): void {
    const { leftOut } = this.#forwarding
    const counts = Object.values(leftOut)
    if (!this.#once.isNew('left out', counts.join()) || counts.every(count => count === 0)) return
    this.#parts.log.warn({ leftOut }, 'forwarding tables are full; some cluster entries were omitted')
  }
}
