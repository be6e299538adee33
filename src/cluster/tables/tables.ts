// The replicated tables of one node, as a machine without clock, sockets and chance of its own:
// rows are written here or come in messages, and every node ends up with the same. It knows the
// membership only as a list of peers.
import { pick } from '../../base/prng.ts'
import { AntiEntropy } from './anti-entropy.ts'
import { Bulk } from './bulk.ts'
import { repairClock } from './clock-repair.ts'
import type { TablesCounters } from './counters.ts'
import { DIGEST_MS, Digests, type Match } from './digests.ts'
import type { Peer, Persist, TablesEffect, TablesEvent, TablesOptions, Write } from './events.ts'
import { cutTombstones, expireTombstones } from './expiry.ts'
import { Gossiper } from './gossip.ts'
import { Intake } from './intake.ts'
import type { LogOrder } from './log-order.ts'
import { Mailbox } from './mailbox.ts'
import { Membership } from './membership.ts'
import type { Entry } from './merkle-tree.ts'
import { OwnRows } from './own-rows.ts'
import { Parts } from './parts.ts'
import { Post } from './post.ts'
import type { AgedRow } from './row-codec.ts'
import { isAgreed, type Row } from './rows.ts'

/** Between two looks for graces that are over and tombstones that may go. */
const UPKEEP_MS = 10_000
/** Rows that came from elsewhere are on disk after so long: others have them, too. */
const PERSIST_MS = 50
/** The same for unsigned rows of one node, such as those of tasks. Most are replaced sooner. */
const PERSIST_UNSIGNED_MS = 1000
/** Without a change, the running time is written so often. */
const MARK_MS = 10 * 60_000
const VOID_KEYS_LOGGED = 20

/** How often peers are asked whether they have this node's announcement of a restart. */
const INFORM_MS = 100
/** A step that is later than this means that the process was stalled. */
const STALL_MS = 250

/** How a peer looks from here. */
export type PeerView = Match & Readonly<{
  name: string
  node: string
  state: Peer['state']
  /** whether its last digest was ours, or null before it sent one */
  isEqual: boolean | null
  /** how far its wall clock is ahead of ours, or null when it was not heard for a minute */
  clockAheadMs: number | null
}>

type TablesSizes = Readonly<{
  rows: number
  tombstones: number
  quarantined: number
  ownNews: number
  relayedNews: number
  bulk: number
}>

export class Tables {
  readonly counters: TablesCounters
  readonly #parts: Parts
  readonly #membership: Membership
  readonly #own: OwnRows
  readonly #intake: Intake
  readonly #post: Post
  readonly #gossiper: Gossiper
  readonly #bulk: Bulk
  readonly #antiEntropy: AntiEntropy
  readonly #digests: Digests
  readonly #mailbox: Mailbox
  #mustPersist = false
  /** As the membership last reported them. */
  #peers: readonly Peer[] = []
  #hadLargeRows = false
  /** The order makes some of the stale rows void. */
  #hasVoidRows = false
  #hasNewRemoval = false

  /** @param nowMs of the clock that every step goes by */
  constructor(options: TablesOptions, nowMs: number) {
    const parts = new Parts(options, nowMs)
    const { counters, held, random, replica, timers } = parts
    this.#parts = parts
    this.counters = counters
    this.#membership = new Membership(parts)
    this.#own = new OwnRows(parts, this.#membership)
    this.#intake = new Intake(parts, this.#membership, this.#own)
    this.#post = new Post({
      name: options.name, epoch: () => parts.epoch, wallMs: options.wallMs,
      isSteady: to => parts.watermarks.isSteadyFor(this.#membership.owner(to)) && this.#isComplete,
      isComplete: () => this.#isComplete, isLagging: options.isLagging,
    }, counters)
    this.#gossiper = new Gossiper(this.#post, timers, random, parts.pressure)
    this.#bulk = new Bulk(replica, this.#post, timers, parts.ageMs)
    const antiEntropy = this.#antiEntropy = new AntiEntropy({
      replica, held, stale: parts.stale, counters, ageMs: parts.ageMs, post: this.#post, bulk: this.#bulk,
    })
    this.#digests = new Digests(parts, antiEntropy, this.#gossiper)
    this.#mailbox = new Mailbox(parts, this.#membership, this.#intake, this.#gossiper,
      this.#digests, antiEntropy)
    timers.soon('digest', nowMs + pick(random, DIGEST_MS))
    timers.soon('upkeep', nowMs + UPKEEP_MS)
  }

  /**
   * What has to be done because of `event`; time never runs back.
   * @throws UsageError, LimitError, ConflictError for a write that cannot be; nothing has changed
   */
  step(nowMs: number, event: TablesEvent): TablesEffect[] {
    const parts = this.#parts
    const lateMs = nowMs - parts.timers.nextMs()
    if (lateMs > STALL_MS) this.#membership.stalled(lateMs)
    parts.setNow(nowMs)
    const { isOutdated, wasAway } = this
    this.#handle(event)
    this.#mustPersist ||= isOutdated !== this.isOutdated || wasAway !== this.wasAway
    this.#runTimers()
    cutTombstones(parts)
    if (parts.order.takeChange() || this.#hasNewRemoval) this.#findVoidRows()
    this.#hasVoidRows &&= !parts.stale.isEmpty
    if (this.#hadLargeRows !== this.hasLargeRows) this.#setPeers(this.#peers)
    return this.#effects(this.#tellOwn(event.type === 'write' && event.writes.every(({ mayWait }) => mayWait)))
  }

  /** When the next tick is due. */
  nextMs(): number {
    return this.#parts.timers.nextMs()
  }

  /** Whether the event `awake` would send anything. */
  awaitsKeepalives(nowMs: number): boolean {
    return this.#digests.isNear(nowMs) || this.#gossiper.awaitsKeepalives(nowMs)
  }

  /** This node's boot epoch. */
  get epoch(): number {
    return this.#parts.epoch
  }

  /** The row, if it is to be seen: it lives, and so does its owner. */
  get(table: string, key: string): Row | null {
    const entry = this.#parts.replica.get(table, key)
    return entry?.isShown === true ? entry.row : null
  }

  /** The row, also if it is hidden or a tombstone. */
  latest(table: string, key: string): Row | null {
    return this.#parts.replica.get(table, key)?.row ?? null
  }

  /** For how long a tombstone has been known. */
  ageMs(row: Row): number {
    return this.#parts.ageMs(row)
  }

  /** The rows of the entry at this position, to be stored later by an `agreed` event. @throws as step() does for a write */
  stamp(nowMs: number, writes: readonly Write[], position?: number): Row[] {
    this.#parts.setNow(nowMs)
    return this.#own.stamp(writes, position)
  }

  get order(): Pick<LogOrder, 'isOrderRow' | 'isVoid' | 'newest'> {
    return this.#parts.order
  }

  /** `voidFromMs` has changed, so the next step judges the stored rows again. */
  noteRemoval(): void {
    this.#hasNewRemoval = true
  }

  get hasMarkedRows(): boolean {
    return this.#parts.replica.marked > 0
  }

  /** No row that this node has seen, and that needs a majority, has a later stamp. */
  latestStampMs(nowMs: number): number {
    this.#parts.setNow(nowMs)
    return Math.floor(Math.max(this.#parts.agreedMs, this.#parts.clock.last.ms))
  }

  /** Whether a row would be held back, because its stamp is in the future. */
  isEarly(nowMs: number, row: Row): boolean {
    this.#parts.setNow(nowMs)
    return row.stamp.ms > this.#parts.horizonMs && !isAgreed(row)
  }

  /** See stale-rows.ts. */
  get hasStaleRows(): boolean {
    return !this.#parts.stale.isEmpty
  }

  /** See watermarks.ts. */
  get wasAway(): boolean {
    return this.#parts.watermarks.wasAway
  }

  /** See watermarks.ts. */
  get isOutdated(): boolean {
    return this.#parts.watermarks.isOutdated
  }

  /** The rows of a table that are to be seen, in no order. */
  * rows(table: string): Generator<Row> {
    for (const entry of this.#parts.replica.table(table)?.tree.entries() ?? []) {
      if (entry.isShown) yield entry.row
    }
  }

  /** All rows of a table, also tombstones and those of members that are not here. */
  * allRows(table: string): Generator<Readonly<{ row: Row; isShown: boolean }>> {
    for (const { row, isShown } of this.#parts.replica.table(table)?.tree.entries() ?? []) {
      yield { row, isShown }
    }
  }

  tableNames(): string[] {
    return [...this.#parts.replica.tables()].map(({ name }) => name)
  }

  /** A hash of everything in a table; two nodes that have the same rows have the same. */
  digest(table: string): string {
    const tree = this.#parts.replica.table(table)?.tree
    if (tree === undefined) return ''
    return [tree.high, tree.low].map(half => (half >>> 0).toString(16).padStart(8, '0')).join('')
  }

  peers(): PeerView[] {
    const { nowMs, peerClocks, wallMs } = this.#parts
    return [...this.#membership.peers()].map(({ name, node, state }) => ({
      name, node, state, isEqual: this.#digests.isEqual(name), ...this.#digests.matchOf(name),
      clockAheadMs: peerClocks.aheadMs(nowMs, wallMs, name),
    }))
  }

  /** The names of the peers whose latest messages have shown that they lag. */
  laggingPeers(): string[] {
    return this.#mailbox.laggingPeers
  }

  /** The nodes that are waited for, by id: for how much longer, and whether they have not announced it. */
  restarts(nowMs: number): Map<string, Readonly<{ leftMs: number; isAssumed: boolean }>> {
    return new Map(Array.from(this.#membership.restarts.awaited, ({ node, restart }) =>
      [node, { leftMs: Math.max(0, restart!.untilMs - nowMs), isAssumed: restart!.isAssumed }]))
  }

  /** Whether a node has announced a restart and has not come back in time. */
  isOverdue(node: string): boolean {
    return this.#parts.replica.owners.get(node)?.isOverdue === true
  }

  /** No running peer lacks this node's announcement of a restart. */
  get isRestartKnown(): boolean {
    return this.#membership.restarts.uninformed().length === 0
  }

  /** The time of the cluster, if other nodes confirm it. */
  get confirmedMs(): number | null {
    const { agreedMs, nowMs, peerClocks, wallMs } = this.#parts
    return peerClocks.isConfirmed(nowMs, wallMs) ? agreedMs : null
  }

  /** This node has left, or was taken out: it writes nothing any more. */
  get hasLeft(): boolean {
    return this.#own.hasLeft
  }

  get hasLargeRows(): boolean {
    return this.#parts.replica.largeOctets > 0
  }

  sizes(): TablesSizes {
    const { held, replica } = this.#parts
    const { own, relayed } = this.#gossiper
    return {
      rows: replica.rows, tombstones: replica.dead.size, quarantined: held.quarantined,
      ownNews: own.size, relayedNews: relayed.size, bulk: this.#bulk.waiting,
    }
  }

  get #isComplete(): boolean {
    return !(this.isOutdated && this.hasStaleRows) && !this.#hasVoidRows && this.#parts.options.isComplete?.() !== false
  }

  #handle(event: TablesEvent): void {
    switch (event.type) {
      case 'start': return this.#start()
      case 'write':
        this.#parts.pressure.note(this.#parts.nowMs, event.writes.length)
        return this.#own.write(event.writes)
      case 'rows': return event.rows.forEach(aged => this.#intake.take(aged))
      case 'agreed': return this.#adopt(event.rows, event.isNews)
      case 'rewrite': return this.#own.rewriteAll()
      case 'ask': return this.#digests.request(event.peers)
      case 'trust':
      case 'settle': return this.#keepStaleRows(event.type === 'trust')
      case 'message': return this.#mailbox.receive(event.from, event.octets, event.waitedMs)
      case 'peers': return this.#setPeers(event.peers)
      case 'awake':
        this.#gossiper.advance(this.#parts.nowMs)
        return this.#digests.advance()
      case 'tick': return
      case 'leave': return this.#own.leave()
      case 'remove': return this.#own.remove(event.node, event.epoch)
      case 'restart':
        this.#own.announceRestart(event.waitMs)
        return this.#parts.timers.soon('inform', this.#parts.nowMs + 1)
      case 'flush':
      case 'stop': {
        this.#mustPersist = true
      }
    }
  }

  #adopt(rows: readonly AgedRow[], isNews: boolean): void {
    const accepted = rows.filter(aged => this.#intake.take(aged) === 'accepted')
    // So that a repair of the clock never writes an agreed row again.
    const { horizonMs, replicated } = this.#parts
    for (const { row: { stamp } } of rows) if (stamp.ms <= horizonMs) replicated.raise(stamp.ms)
    if (!isNews) return
    this.#parts.pressure.note(this.#parts.nowMs, accepted.length)
    for (const { row } of accepted) this.counters.newsDropped += this.#gossiper.put(row, 0, true)
    this.#gossiper.flush(this.#parts.nowMs, null)
  }

  #start(): void {
    this.#own.start()
    this.#membership.start()
    this.#parts.watermarks.start()
  }

  /** A peer whose disk has failed cannot ask for the rows that it lacks, so each node sends it its own. */
  #supplySuspended(peers: readonly Peer[]): void {
    const { node, nowMs, replica } = this.#parts
    const needsRows = ({ isSuspended, state }: Peer): boolean => isSuspended === true && state === 'alive'
    for (const { name } of peers.filter(needsRows)) {
      if (this.#peers.some(before => before.name === name && needsRows(before))) continue
      const rows = [...replica.tables()].flatMap(({ tree }) => Array.from(tree.entries(), ({ row }) => row))
      this.#bulk.start(nowMs, name, rows.filter(({ stamp }) => stamp.node === node))
    }
  }

  #setPeers(peers: readonly Peer[]): void {
    this.#supplySuspended(peers)
    this.#peers = peers
    this.#hadLargeRows = this.hasLargeRows
    const excluded = peers.filter(peer => peer.state === 'alive' && this.#membership.isExcluded(peer))
    if (excluded.length > 0) this.#parts.notice({ what: 'excluded', peers: excluded.map(({ name }) => name) })
    const { came, went } =
      this.#membership.set(peers.map(peer => excluded.includes(peer) ? { ...peer, state: 'failed' } : peer))
    if (came.length === 0 && went.length === 0) return
    this.#presenceChanged()
    for (const name of went) this.#digests.forget(name)
    const wasAlone = this.#gossiper.peers.length === 0
    this.#gossiper.setPeers(this.#parts.nowMs, this.#membership.alive())
    if (wasAlone) this.#own.tellAll()
    this.#digests.greet(came)
  }

  /** The next start needs to know who is present. */
  #presenceChanged(): void {
    const { nowMs, options, timers } = this.#parts
    if (options.keepsRows === true) timers.soon('persist', nowMs + PERSIST_MS)
  }

  /** A peer answers an empty message with its digests, which show whether it has the announcement. */
  #inform(): void {
    const { nowMs, timers } = this.#parts
    const names = this.#membership.restarts.uninformed()
    for (const name of names) this.#antiEntropy.hail(nowMs, name)
    if (names.length > 0) timers.soon('inform', nowMs + INFORM_MS)
  }

  #runTimers(): void {
    const { nowMs, timers } = this.#parts
    if (timers.take('news', nowMs)) this.#gossiper.tick(nowMs)
    if (timers.take('bulk', nowMs)) this.#bulk.tick(nowMs)
    if (timers.take('digest', nowMs)) {
      repairClock(this.#parts, this.#own)
      this.#release()
      this.#digests.tick()
    }
    if (timers.take('inform', nowMs)) this.#inform()
    if (timers.take('restart', nowMs)) this.#membership.restarts.expire()
    if (timers.take('upkeep', nowMs)) {
      this.#awaitNewBoots()
      this.#purgeTombstones()
    }
    if (timers.take('persist', nowMs) || timers.take('mark', nowMs)) this.#mustPersist = true
  }

  /** An exchange brings all rows that its peer has, so asking several at once would only fetch them several times. */
  #awaitNewBoots(): void {
    const names = this.#membership.upkeep(new Set(this.#mailbox.laggingPeers))
    if (names.length > 0) this.#digests.request([names[pick(this.#parts.random, names.length)]!])
  }

  /** What was in the future is not any more. */
  #release(): void {
    const { held, horizonMs, nowMs } = this.#parts
    if (held.quarantined === 0) return
    for (const aged of held.release(horizonMs, nowMs)) this.#intake.take(aged)
  }

  #purgeTombstones(): void {
    const { watermarks, nowMs, replica, runMs, timers } = this.#parts
    const isMissingAny = this.#membership.isMissingAny()
    if (this.#isComplete) watermarks.advance(isMissingAny)
    expireTombstones(this.#parts, isMissingAny)
    timers.soon('upkeep', nowMs + Math.ceil(replica.dead.nextRunMs(runMs + UPKEEP_MS) - runMs))
  }

  #keepStaleRows(isTrusted: boolean): void {
    const { watermarks, runMs, stale } = this.#parts
    stale.confirmWhere(row => !this.#parts.isVoid(row), runMs)
    if (isTrusted) watermarks.trust()
    // A void row may have replaced a valid one, which this copy then lacks.
    else if (!stale.isEmpty || watermarks.isOutdated) watermarks.reset()
    stale.drop(() => true)
    this.#mustPersist = true
  }

  /** They stay visible until a peer has sent the valid rows: a service that is missing meanwhile would lose its tasks. */
  #findVoidRows(): void {
    const { order, replica, stale } = this.#parts
    const found: Entry[] = []
    const removed: Entry[] = []
    this.#hasNewRemoval = false
    for (const { owned, tree } of replica.tables()) {
      for (const entry of tree.entries()) {
        if (order.isOrderRow(entry.row)) continue
        if (!this.#parts.isVoid(entry.row)) order.note(entry.row)
        else if (owned && !order.isVoid(entry.row)) removed.push(entry)
        else if (!stale.has(entry)) found.push(entry)
      }
    }
    // No valid row takes the place of what a removed node has written about itself.
    for (const entry of removed) if (replica.get(entry.row.table, entry.row.key) === entry) replica.drop(entry)
    if (found.length === 0) return
    for (const entry of found) stale.add(entry)
    this.#hasVoidRows ||= found.some(({ row }) => order.isVoid(row))
    this.#digests.hurry()
    this.#parts.notice({ what: 'void', rows: found.length,
      keys: found.slice(0, VOID_KEYS_LOGGED).map(({ row }) => `${row.table}/${row.key}`) })
  }

  /** @returns whether this step has written rows */
  #tellOwn(mayWait: boolean): boolean {
    const written = this.#own.take()
    if (written.length === 0) return false
    this.#mustPersist = true
    const isDeferred = mayWait && this.#parts.pressure.isQuietAt(this.#parts.nowMs)
    for (const row of written) this.counters.newsDropped += this.#gossiper.put(row, 0, true, isDeferred)
    this.#gossiper.flush(this.#parts.nowMs, null)
    return true
  }

  #effects(hasOwnRows: boolean): TablesEffect[] {
    const { effects, nowMs, replica, timers } = this.#parts
    this.#parts.effects = []
    const all: TablesEffect[] = []
    const changes = replica.takeChanges()
    const isUrgent = changes.some(({ new: row }) => row !== null && (row.proof.length > 0 || replica.rankOf(row) !== 'owned'))
    if (this.#mustPersist) all.push({ type: 'persist', change: this.#persist(), hasOwnRows })
    else if (replica.dirty > 0) timers.soon('persist', nowMs + (isUrgent ? PERSIST_MS : PERSIST_UNSIGNED_MS))
    this.#mustPersist = false
    const { restarts } = this.#membership
    if (restarts.takeChange()) {
      all.push({ type: 'restarting', nodes: new Set(Array.from(restarts.awaited, ({ node }) => node)) })
      this.#presenceChanged()
    }
    if (changes.length > 0) all.push({ type: 'changed', changes })
    return [...all, ...effects, ...this.#post.take()]
  }

  /** What the disk is to be told: the changes, and for how long this replica has been running. */
  #persist(): Persist {
    const { clock, epoch, watermarks, nowMs, replica, replicated, runMs, timers, wallMs } = this.#parts
    timers.clear('persist')
    timers.clear('mark')
    timers.soon('mark', nowMs + MARK_MS)
    const { ms, counter } = clock.last
    return {
      ...replica.takeDirty(),
      meta: {
        epoch, hlcMs: ms, hlcCounter: counter, runMs, wallMs,
        ...watermarks.meta, replicatedMs: replicated.ms,
        ...this.hasMarkedRows && { hasMarks: true },
        ...this.#parts.options.keepsRows === true && { present: this.#membership.present() },
      },
    }
  }
}
