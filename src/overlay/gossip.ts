// This node in its cluster: the mesh brings messages and says who lives, the tables keep what all
// nodes know, and each feeds the other. Nothing is decided here of networks or tasks.
import { randomInt } from 'node:crypto'
import type { Socket } from 'node:net'
import { z } from 'zod'
import { type Alarm, makeAlarm } from '../base/alarm.ts'
import type { Clock } from '../base/clock.ts'
import { ConflictError, LimitError } from '../base/errors.ts'
import type { Log } from '../base/log.ts'
import { parseJson } from '../base/parse-json.ts'
import { makeRandom } from '../base/prng.ts'
import { settlesWithin } from '../base/promises.ts'
import { RateLimitedLog } from '../base/rate-limited-log.ts'
import { formatMeshAddress, type MeshAddress, sameAddress, sameOctets } from '../cluster/mesh/address.ts'
import { MeshDriver } from '../cluster/mesh/driver.ts'
import type { MeshKeys, MeshNews } from '../cluster/mesh/events.ts'
import { failureDetectionTimings } from '../cluster/mesh/failure-detection.ts'
import type { NatAddress } from '../cluster/mesh/local-paths.ts'
import { Mesh } from '../cluster/mesh/mesh.ts'
import { makeNonces } from '../cluster/mesh/seal.ts'
import { STREAMS_MAX } from '../cluster/mesh/transport.ts'
import { NodeTransport } from '../cluster/mesh/transport.node.ts'
import { ipv6 } from '../cluster/rpc/protocol.ts'
import type { MemberView } from '../cluster/swim/members.ts'
import { TABLES_MESSAGE } from '../cluster/tables/codec.ts'
import type {
  Change, Notice, Peer, Persist, Restored, TablesEffect, TablesEvent, TablesOptions, Write,
} from '../cluster/tables/events.ts'
import { Inbox } from '../cluster/tables/inbox.ts'
import type { Row } from '../cluster/tables/rows.ts'
import { Tables } from '../cluster/tables/tables.ts'
import { reusedGcm } from '../kernel/aes-gcm.ts'
import { HeldMessages } from './held-messages.ts'

export const DISK_FAULTS = ['hung', 'failing'] as const
export type DiskFault = typeof DISK_FAULTS[number]

/** What SWIM knows of another member. */
export type GossipMember = Pick<MemberView, 'name' | 'address' | 'state' | 'heardMs' | 'roundTripMs'> & Readonly<{
  /** Node id, from its metadata; null for a foreign member. */
  id: string | null
  epoch: number
  /** Why it is not alive; may be empty. */
  reason: string
  /** The address that it binds, if it is behind NAT. */
  localHost?: string | undefined
  /** The second address of a dual-stack member. */
  host6?: string | undefined
  /** See ClusterNode.setDiskFault(). */
  diskFault?: DiskFault | undefined
  /** Of its last authenticated datagram. */
  source?: MeshAddress | undefined
}>

/** The advertised addresses at which to look for the cluster, and the local ones of those behind NAT. */
export type Seeds = Readonly<{ seeds: readonly MeshAddress[]; behindNat: readonly NatAddress[] }>

/** Who sent a message: the member at whose address it began, and its node ID. Both are null where there is none. */
type Sender = Readonly<{ name: string | null; id: string | null }>

type ClusterNodeParts = Pick<TablesOptions, 'tables' | 'order' | 'hasOldLimits'> & Readonly<{
  log: Log
  clock: Clock
  nodeId: string
  name: string
  /** Label of every packet: the cluster's id. */
  label: string
  keys: MeshKeys
  /** As advertised. */
  address: MeshAddress
  /** The address to bind; default: the advertised one. */
  localHost?: string
  /** The address is not this machine's yet: `move` says when it is. */
  isAddressAbsent: boolean
  /** It keeps rows also while the disk does not take them: saving never fails. */
  store: Readonly<{ epoch: number; restored: Restored | null; save(change: Persist): void; sync(): Promise<void> }>
  /** Announces that it responds to the queries of library/queries.ts. */
  acceptsQueries?: true
  /** Members leave in order to restart. A seed may have no seeds of its own, so the others keep calling it. */
  recallsLeftSeeds?: true
  /** See `failureDetectionTimings`; absent: 1. */
  failureDetectionMultiplier?: number
  /** Why a row that came from elsewhere is not taken; null when it is. */
  check: (row: Row) => string | null
  prove: (row: Row) => Uint8Array
  /** See TablesOptions. */
  isComplete?: () => boolean
  voidFromMs?: (node: string) => number | null
  /** After each step of the tables. */
  onStep?: (event: TablesEvent) => void
  /** A connection that begins with TLS: somebody wants to join, or asks for keys. */
  onTls: (socket: Socket) => void
  /** A datagram of another protocol, perhaps; false: it is for the mesh. */
  onOther?: (octets: Uint8Array, from: MeshAddress) => boolean
  /** A member behind NAT is now reached at its other address. */
  onPaths?: () => void
  /** The keepalives of the node with this name have stopped or resumed. */
  onDoubt?: (name: string, isDoubtful: boolean) => void
  onRows: (changes: readonly Change[]) => void
  /** The nodes that are waited for have changed. */
  onRestarting: (nodes: ReadonlySet<string>) => void
  /** @param left name of the member that has just said goodbye, if one has */
  onMembers: (left: string | null) => void
  /** A manager has taken this node out of the cluster. */
  onRemoved: (by: string) => void
  onEvent: (what: string, name: string, detail: unknown) => void
}>

const NO_RESPONSE = 'no node responded'

export class ClusterNode {
  readonly tables: Tables
  readonly mesh: Mesh
  readonly transport: NodeTransport
  readonly #parts: ClusterNodeParts
  readonly #driver: MeshDriver
  readonly #alarm: Alarm
  readonly #reasons = new Map<string, string>()
  readonly #handlers = new Map<number, (from: Sender, bytes: Uint8Array) => void>()
  readonly #joined = Promise.withResolvers<void>()
  readonly #gone = Promise.withResolvers<void>()
  readonly #waiting: TablesEvent[] = []
  /** Called after each step of the tables. */
  readonly #checks = new Set<() => void>()
  readonly #crowded: RateLimitedLog
  readonly #conflicts: RateLimitedLog
  readonly #twins: RateLimitedLog
  readonly #held: HeldMessages<Parameters<ClusterNode['send']>>
  #isBusy = false
  #joinFailure = NO_RESPONSE
  #epoch: number
  #host6: string | undefined
  #diskFault: DiskFault | undefined
  #nameHolder: MeshAddress | null = null
  #isClosed = false

  constructor(parts: ClusterNodeParts) {
    const { address, clock, isAddressAbsent, keys, label, localHost = address.host, name, onTls } = parts
    const { epoch, restored } = parts.store
    this.#parts = parts
    this.#alarm = makeAlarm(clock)
    this.#held = new HeldMessages({ clock, sync: () => parts.store.sync(), send: message => this.send(...message) })
    this.#epoch = epoch
    const random = makeRandom(randomInt(2 ** 32))
    const { keepAliveTimings, timings } = failureDetectionTimings(parts.failureDetectionMultiplier ?? 1)
    this.mesh = new Mesh({
      nowMs: clock.nowMs(), random, randomOctets: makeNonces(), gcm: reusedGcm, name, address,
      epoch, meta: this.#meta(address.host, localHost), label, keys,
      localHost, localHostOf: meta => decodeMeta(meta)?.local, host6Of: meta => decodeMeta(meta)?.ip6,
      bootOf: (meta, incarnation) => decodeMeta(meta)?.epoch ?? incarnation,
      hasKeepAlive: member => decodeMeta(member.meta) !== null,
      keepAliveTimings,
      timings: parts.recallsLeftSeeds ? { ...timings, reconnectLeftSeedMs: timings.leftKeepMs } : timings,
    })
    const limited = (sentence: string) => new RateLimitedLog(parts.log, clock, sentence)
    this.#crowded = limited('gossip connection limit reached, mostly by one source address')
    this.#conflicts = limited('node name conflict; the newer node must wait')
    this.#twins = limited(NOTICES.twin)
    this.transport = new NodeTransport({ address: isAddressAbsent ? null : { ...address, host: localHost }, onTls,
      ...parts.onOther === undefined ? {} : { onOther: parts.onOther },
      onCrowd: source => this.#crowded.warn(source, { limit: STREAMS_MAX }) })
    this.#driver = new MeshDriver({
      mesh: this.mesh, transport: this.transport, clock, onNews: news => this.#heard(news),
      onRound: () => { if (this.tables.awaitsKeepalives(clock.nowMs())) this.#step({ type: 'awake' }) },
    })
    this.tables = new Tables({
      name, node: parts.nodeId, epoch, tables: parts.tables, random, wallMs: () => clock.wallMs(),
      check: parts.check, prove: parts.prove, isComplete: parts.isComplete, voidFromMs: parts.voidFromMs, keepsRows: true,
      order: parts.order, isLagging: () => this.mesh.lag.isLagging(clock.nowMs()),
      isLossless: () => this.mesh.keepAlive.isLossless(clock.nowMs()),
      failureDetectionMultiplier: parts.failureDetectionMultiplier, hasOldLimits: parts.hasOldLimits,
      ...restored === null ? {} : { restored },
    }, clock.nowMs())
    const inbox = new Inbox({ nowMs: () => clock.nowMs(), defer: setImmediate, handle: event => this.#step(event),
      isSocketBehind: () => this.transport.isBehind, lag: this.mesh.lag, counters: this.tables.counters })
    this.onMessage(TABLES_MESSAGE, (from, bytes) => inbox.push(from.name, bytes))
  }

  get epoch(): number {
    return this.#epoch
  }

  /** The live node that has this node's name. This one stays out of the gossip meanwhile. */
  get nameHolder(): MeshAddress | null {
    return this.mesh.swim.phase === 'waiting' ? this.#nameHolder : null
  }

  /**
   * @param beforeJoining called once it listens
   * @throws ConflictError when the address is in use or is not this machine's
   */
  async open(seeds: readonly MeshAddress[], behindNat: readonly NatAddress[] = [], beforeJoining?: () => Promise<void>,
  ): Promise<void> {
    await this.#driver.open()
      .catch(error => Promise.reject(listenError(error, this.transport.address)))
    this.#step({ type: 'start' })
    await beforeJoining?.()
    this.#driver.handle({ type: 'join', seeds, behindNat })
  }

  /**
   * Listens at a second address and announces it; undefined stops that. Calls must not overlap.
   * @throws ConflictError when it cannot be had; this node then has only its IPv4 address
   */
  async moveIpv6(host: string | undefined): Promise<void> {
    try {
      await this.transport.moveIpv6(host ?? null)
    } catch (error) {
      throw listenError(error as NodeJS.ErrnoException, { ...this.transport.address, host: host! })
    } finally {
      this.#host6 = this.transport.host6
      this.#announceMeta()
    }
  }

  /** Announces that this node cannot publish its rows, or that it can again. The announcement needs no disk. */
  setDiskFault(fault: DiskFault | undefined): void {
    this.#diskFault = fault
    this.#announceMeta()
  }

  /** Whether its gossip is received there. */
  isAt(address: MeshAddress): boolean {
    return sameAddress(this.transport.address, address) && this.transport.isListening
  }

  /**
   * Be at another address from now on, and look for the others from there.
   * @throws ConflictError when it cannot be had; this node stays where it was
   */
  async move(address: MeshAddress, local: MeshAddress, seeds: Seeds): Promise<void> {
    await this.transport.move(local)
      .catch(error => Promise.reject(listenError(error, local)))
    const meta = this.#meta(address.host, local.host)
    this.#driver.handle({ type: 'address', address, localHost: local.host })
    if (!sameOctets(meta, this.mesh.swim.self.meta)) this.#driver.handle({ type: 'meta', meta })
    this.#driver.handle({ type: 'join', ...seeds })
  }

  /** Looks for the others at these addresses, which replace the earlier seeds. */
  join(seeds: readonly MeshAddress[]): void {
    this.#joinFailure = NO_RESPONSE
    this.#driver.handle({ type: 'join', seeds })
  }

  /** Why the last call of a seed has failed. */
  get joinFailure(): string {
    return this.#joinFailure
  }

  /** Settles when somebody has answered, or on `close`; rejects with the last reason when the time is over. */
  async joined(timeoutMs: number): Promise<void> {
    if (!await settlesWithin(this.#joined.promise, timeoutMs, this.#parts.clock)) throw new Error(this.#joinFailure)
  }

  /** Asks the others to wait for this node. @returns whether they all confirmed that within `timeoutMs` */
  announceRestart(waitMs: number, timeoutMs: number): Promise<boolean> {
    this.#step({ type: 'restart', waitMs })
    return this.until(() => this.tables.isRestartKnown, timeoutMs)
  }

  /** Whether the tables meet a condition, or are closed, within `timeoutMs`. */
  async until(holds: () => boolean, timeoutMs: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const check = (): void => { if (this.#isClosed || holds()) resolve() }
    this.#checks.add(check)
    check()
    return settlesWithin(promise, timeoutMs, this.#parts.clock).finally(() => this.#checks.delete(check))
  }

  write(writes: readonly Write[]): void {
    if (writes.length > 0) this.#step({ type: 'write', writes })
  }

  /** For the events of the agreement. */
  step(event: TablesEvent): void {
    this.#step(event)
  }

  /** Passes the messages whose first byte is `tag` to `handler`, which replaces an earlier one. Other tags are dropped. */
  onMessage(tag: number, handler: (from: Sender, bytes: Uint8Array) => void): void {
    this.#handlers.set(tag, handler)
  }

  /** To a member; with `isReliable` in a stream, else it may be lost. */
  send(to: string, octets: Uint8Array, isReliable = false): void {
    this.#driver.handle({ type: 'send', to, octets, reliable: isReliable })
  }

  /** As send(), for a message that relies on this node's rows: a power failure must not take those back. */
  sendWhenSaved(...message: Parameters<ClusterNode['send']>): void {
    this.#held.send(message)
  }

  /** Whether the member has announced `acceptsQueries`. */
  acceptsQueries(name: string): boolean {
    const member = this.mesh.swim.member(name)
    return member !== undefined && decodeMeta(member.meta)?.queries === true
  }

  /** Exchanges the lists of members with the node at this address. */
  meet(address: MeshAddress): void {
    this.#driver.handle({ type: 'meet', address })
  }

  ping(names: readonly string[]): void {
    this.#driver.handle({ type: 'call', names })
  }

  /** Everything of a node that is gone for good goes, up to its boot `epoch`. */
  remove(node: string, epoch: number, name: string): void {
    this.#step({ type: 'remove', node, epoch })
    this.#driver.handle({ type: 'forget', name })
  }

  setKeys(keys: MeshKeys): void {
    this.#driver.handle({ type: 'keys', keys })
  }

  /** Other nodes, and foreign members of the mesh. */
  members(): GossipMember[] {
    return this.mesh.swim.members().filter(({ name }) => name !== this.#parts.name).map(member => {
      const { address, heardMs, name, roundTripMs, state } = member
      const { disk, epoch = 0, id = null, ip6, local } = decodeMeta(member.meta) ?? {}
      return { name, id, epoch, address, state, heardMs, roundTripMs, reason: this.#reasons.get(name) ?? '',
        localHost: local, host6: ip6, diskFault: disk, source: this.mesh.sourceOf(name) }
    })
  }

  /**
   * Say goodbye, and wait until that was told, but not for long.
   * @param isHeard until then the others go on to speak to this node
   */
  async leave(timeoutMs: number, isHeard?: () => Promise<unknown>): Promise<void> {
    this.#step({ type: 'leave' })
    await settlesWithin(this.#held.released, timeoutMs, this.#parts.clock)
    await isHeard?.()
    this.#driver.handle({ type: 'leave' })
    if (this.members().length > 0) await settlesWithin(this.#gone.promise, timeoutMs, this.#parts.clock)
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#step({ type: 'stop' })
    this.#isClosed = true
    this.#alarm.clear()
    this.#held.close()
    this.#joined.resolve()
    for (const check of this.#checks) check()
    for (const limited of [this.#crowded, this.#conflicts, this.#twins]) limited.close()
    await this.#driver.close()
  }

  #meta(advertised: string, local: string): Uint8Array {
    return encodeMeta({ id: this.#parts.nodeId, epoch: this.#epoch, local: local === advertised ? undefined : local,
      ip6: this.#host6, disk: this.#diskFault, queries: this.#parts.acceptsQueries })
  }

  #announceMeta(): void {
    const meta = this.#meta(this.mesh.paths.own.advertised, this.mesh.paths.own.local)
    if (!sameOctets(meta, this.mesh.swim.self.meta)) this.#driver.handle({ type: 'meta', meta })
  }

  #heard(news: MeshNews): void {
    const { log, onEvent, onMembers } = this.#parts
    switch (news.type) {
      case 'user':
        return this.#handlers.get(news.octets[0]!)?.({ name: news.from, id: memberId(this.mesh, news.from) }, news.octets)
      case 'member': {
        const { change, member, reason } = news
        const isHere = member.state === 'alive' || change === 'forgotten'
        if (isHere) this.#reasons.delete(member.name)
        else this.#reasons.set(member.name, reason)
        log.info({ member: member.name, change, reason, mesh: formatMeshAddress(member.address) },
          'member state changed')
        this.#step({ type: 'peers', peers: tablePeers(this.mesh, this.#parts.name) })
        onEvent('member', member.name, { change, reason })
        return onMembers(change === 'left' ? member.name : null)
      }
      case 'doubt':
        log.info({ member: news.name, doubt: news.reason, silentMs: news.silentMs },
          news.reason === null ? 'tunnel keepalives restored' : 'tunnel keepalives missed')
        this.#parts.onDoubt?.(news.name, news.reason !== null)
        return onEvent('tunnel', news.name, { doubt: news.reason })
      case 'path':
        log.info({ mesh: formatMeshAddress(news.advertised), local: news.local },
          news.local === null ? 'no longer using the local address of a node' : 'using the local address of a node')
        return this.#parts.onPaths?.()
      case 'joined':
        log.info({ by: formatMeshAddress(news.by), members: news.members }, 'joined the gossip cluster')
        return this.#joined.resolve()
      case 'join-failed':
        this.#joinFailure = `${formatMeshAddress(news.by)}: ${news.reason}`
        return log.warn({ by: formatMeshAddress(news.by), reason: news.reason }, 'failed to join the gossip cluster')
      case 'conflict':
        if (news.role === 'waiting') this.#nameHolder = news.there
        return this.#conflicts.warn(news.there.host, { member: news.name, role: news.role,
          here: formatMeshAddress(news.here), there: formatMeshAddress(news.there) })
      case 'refusal':
        return log.warn({ ...news }, 'gossip message rejected')
      case 'undelivered':
        return log.debug({ to: news.to, reason: news.reason }, 'message not delivered')
      case 'gone': return this.#gone.resolve()
    }
  }

  /** One after the other, also when an effect leads to the next event. */
  #step(event: TablesEvent): void {
    if (this.#isClosed) return
    this.#waiting.push(event)
    if (this.#isBusy) return
    this.#isBusy = true
    const { clock } = this.#parts
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
        if (next.type === 'write' && this.tables.hasLeft) continue // by who has not heard of it
        for (const effect of this.#effectsOf(next, next !== event)) this.#do(effect)
        this.#parts.onStep?.(next)
      }
    } finally {
      this.#isBusy = false
    }
    this.#alarm.set(this.tables.nextMs() - clock.nowMs(), () => this.#step({ type: 'tick' }))
    for (const check of this.#checks) check()
  }

  /** The author of a deferred write has already returned, so its refusal would reach an unrelated caller or a socket. */
  #effectsOf(event: TablesEvent, isDeferred: boolean): TablesEffect[] {
    try {
      return this.tables.step(this.#parts.clock.nowMs(), event)
    } catch (err) {
      if (!isDeferred || !(err instanceof LimitError)) throw err
      this.#parts.log.error({ err }, 'failed to write cluster state')
      return []
    }
  }

  #do(effect: TablesEffect): void {
    const { log, onRestarting, onRows, store } = this.#parts
    switch (effect.type) {
      case 'persist':
        store.save(effect.change)
        return void (effect.hasOwnRows && this.#held.noteWrite())
      case 'send': return this.sendWhenSaved(effect.to, effect.octets, effect.reliable)
      case 'changed': return onRows(effect.changes)
      case 'restarting': return onRestarting(effect.nodes)
      case 'epoch':
        this.#epoch = effect.epoch
        return this.#driver.handle({ type: 'epoch', epoch: effect.epoch,
          meta: this.#meta(this.mesh.paths.own.advertised, this.mesh.paths.own.local) })
      case 'notice': return this.#notice(effect.notice)
      default: return log.warn({ effect }, 'unknown table effect')
    }
  }

  #notice(notice: Notice): void {
    if (notice.what === 'twin') return this.#twins.warn(notice.table, { notice })
    this.#parts.log.warn({ notice }, NOTICES[notice.what])
    if (notice.what === 'removed') this.#parts.onRemoved(notice.by)
  }
}

// ---- members of the mesh in the words of the tables and of people ----

/** What of the tables is said in the log. */
const NOTICES: Readonly<Record<Notice['what'], string>> = {
  stale: 'cluster.db is older than the deletions that other nodes remember; resynchronizing the cluster tables',
  void: 'discarding changes that the current managers have not agreed on',
  removed: 'a manager has removed this node from the cluster',
  twin: "another node is running with this node's ID",
  excluded: 'ignoring nodes of an older release, which cannot read services or policies over 4 KiB; upgrade them',
  'clock-repaired': 'the system clock was ahead; rewrote the rows of this node with the time of the cluster',
  'epoch-raised': 'system clock moved backwards; boot epoch raised past the previous one',
}

/** What to say when the mesh's port cannot be had. */
export function listenError(error: NodeJS.ErrnoException, address: MeshAddress): ConflictError {
  const place = formatMeshAddress(address)
  const hint = error.code === 'EADDRINUSE'
    ? 'another process is using the port; stop it, or change mesh.port on all nodes' : 'check mesh.port'
  return new ConflictError(
    `cannot listen for gossip on ${place} (UDP and TCP): ${error.code ?? error.message}; ${hint}`, { address: place })
}

/** Members that keep tables, as these want to know them. @param self left out */
function tablePeers(mesh: Mesh, self: string): Peer[] {
  return mesh.swim.members().flatMap((member): Peer[] => {
    const meta = decodeMeta(member.meta)
    if (meta === null || member.name === self) return []
    const state = member.state === 'left' ? 'left' : member.state === 'dead' ? 'failed' : 'alive'
    return [{ name: member.name, node: meta.id, epoch: meta.epoch, state, isLegacy: meta.large !== true,
      keepsRows: meta.keeps === true, isSuspended: meta.disk !== undefined }]
  })
}

/** Id of the node of that name; null when it is no member, or no node of ours. */
function memberId(mesh: Mesh, name: string | null): string | null {
  const member = name === null ? undefined : mesh.swim.member(name)
  return member === undefined ? null : decodeMeta(member.meta)?.id ?? null
}

// ---- what a node says of itself in every gossip message about it ----
// memberlist carries up to 512 octets for the program above. Here they tie the member's name to the
// node id of the tables.

const META_OCTETS_MAX = 512

const shape = z.object({
  /** 2 with `disk`. Releases below feature level 9 then take the member for a foreign one, and so its node for down. */
  tapmesh: z.literal([1, 2]),
  id: z.string().regex(/^[0-9a-z]{25}$/),
  /** Unix seconds of its start, higher than those of any start before. */
  epoch: z.int().min(1).max(0xffff_ffff),
  /** It reads large rows. */
  large: z.boolean().optional(),
  /** It keeps its rows when it restarts. */
  keeps: z.boolean().optional(),
  /** The address that it binds, if it is behind NAT. */
  local: z.ipv4().optional(),
  /** The second address of a dual-stack node. */
  ip6: ipv6.optional(),
  disk: z.enum(DISK_FAULTS).optional(),
  queries: z.boolean().optional(),
})

type NodeMeta = Omit<z.output<typeof shape>, 'tapmesh'>

function encodeMeta({ disk, id, epoch, ip6, local, queries }: NodeMeta): Uint8Array {
  const tapmesh = disk === undefined ? 1 : 2
  return new TextEncoder()
    .encode(JSON.stringify({ tapmesh, id, epoch, large: true, keeps: true, local, ip6, disk, queries }))
}

/** Metadata is replaced, never changed, so each is parsed once. */
const decoded = new WeakMap<Uint8Array, NodeMeta | null>()

/** null: this member is no node of ours, but another program that speaks the same gossip. */
function decodeMeta(octets: Uint8Array): NodeMeta | null {
  if (octets.length === 0 || octets.length > META_OCTETS_MAX) return null
  if (!decoded.has(octets)) decoded.set(octets, parseJson(Buffer.from(octets).toString('utf8'), shape))
  return decoded.get(octets)!
}
