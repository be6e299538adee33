// Takes messages in: whether each is whole, meant for this node, and new; then its rows go to the
// intake and the rest to anti-entropy.
import { forgetOldest } from '../../base/lru.ts'
import { ReplayWindow } from '../mesh/replay-window.ts'
import type { AntiEntropy } from './anti-entropy.ts'
import { DATAGRAM_OCTETS_MAX, decodeMessage, FOR_ALL, type Header, INCOMPLETE, LAGGING, WANTS_BULK } from './codec.ts'
import type { Digests } from './digests.ts'
import { EPOCHS_TABLE } from './epochs.ts'
import type { Gossiper } from './gossip.ts'
import { hashText } from './hash.ts'
import type { Intake } from './intake.ts'
import type { Item, Root, RowsItem } from './item-codec.ts'
import type { Membership } from './membership.ts'
import type { Parts } from './parts.ts'
import { RESTARTS_TABLE } from './restarts.ts'
import { isLasting } from './watermarks.ts'

/** Senders whose messages are told from copies of them. */
const WINDOWS_MAX = 4096
/**
 * On a slow link, datagrams overtake a large message by more than a replay window, so large messages have a window of
 * their own. They may be this far behind; sequence numbers grow by at least one per millisecond.
 */
const OVERTAKEN_MAX = 60_000

/** A replicated mark that has moved is saved after this, unless a change saves it sooner. */
const MARK_SAVE_MS = 5000

/** A message that has waited longer no longer shows the sender's tables or clock, so only its rows count. */
export const OUTDATED_MS = 1000
/** A peer counts as lagging until its messages have not reported that for so long. */
const PEER_LAG_MS = 30_000

/** Under pressure, the rows that arrive within this time are passed on together, and not in a datagram each. */
export const RELAY_MS = 20
/** In a smaller cluster, writers under pressure reach every node themselves. */
const UNBATCHED_PEERS_MAX = 64

/** Of the boot that the membership knows, of a later one, or to be dropped. */
type Standing = 'current' | 'early' | 'replayed'

export class Mailbox {
  readonly #parts: Parts
  readonly #membership: Membership
  readonly #intake: Intake
  readonly #gossiper: Gossiper
  readonly #digests: Digests
  readonly #antiEntropy: AntiEntropy
  readonly #windows = new Map<string, { small: ReplayWindow; large?: ReplayWindow }>()
  /** By peer: when it last reported that it lags. */
  readonly #laggedMs = new Map<string, number>()
  readonly #self: number

  constructor(parts: Parts, membership: Membership, intake: Intake, gossiper: Gossiper,
    digests: Digests, antiEntropy: AntiEntropy) {
    this.#parts = parts
    this.#membership = membership
    this.#intake = intake
    this.#gossiper = gossiper
    this.#digests = digests
    this.#antiEntropy = antiEntropy
    this.#self = hashText(parts.options.name)
  }

  get laggingPeers(): string[] {
    return [...this.#laggedMs].filter(([, atMs]) => this.#parts.nowMs - atMs <= PEER_LAG_MS).map(([name]) => name)
  }

  /** @param sender null when only the message itself can tell: it came over a stream */
  receive(sender: string | null, octets: Uint8Array, waitedMs = 0): void {
    const { counters, watermarks, nowMs, peerClocks } = this.#parts
    counters.messagesIn += 1
    counters.octetsIn += octets.length
    const message = decodeMessage(octets)
    if (typeof message === 'string') {
      counters.malformed += 1
      return
    }
    const { header, items } = message
    const from = sender ?? this.#membership.named(header.from)
    if (from === null || header.to !== this.#self || header.from !== hashText(from)) {
      counters.misdirected += 1
      return
    }
    if (this.#membership.isExcluded(this.#membership.peer(from))) return
    const isSmall = octets.length <= DATAGRAM_OCTETS_MAX
    const standing = this.#standing(from, header, isSmall)
    if (standing === 'replayed') {
      counters.replayed += 1
      return
    }
    const isCurrent = standing === 'current' && waitedMs <= OUTDATED_MS
    if (standing === 'current') {
      this.#noteLag(from, header)
      if (isCurrent) peerClocks.heard(nowMs, from, header.wallMs)
      watermarks.noteHeader(header)
    }
    for (const item of items) {
      if (item.kind === 'rows') this.#takeRows(from, header, item, isSmall)
    }
    if (isCurrent) this.#answer(from, header, items)
    if (isCurrent && items.length === 0) this.#digests.begin(from)
    this.#relay(from)
  }

  #relay(from: string): void {
    const { nowMs, pressure, timers } = this.#parts
    const isBatched = this.#gossiper.peers.length > UNBATCHED_PEERS_MAX && pressure.levelAt(nowMs) !== 'calm'
    if (!isBatched) this.#gossiper.flush(nowMs, from)
    else if (this.#gossiper.relayed.size > 0) timers.soon('news', nowMs + RELAY_MS)
  }

  #noteLag(from: string, { flags }: Header): void {
    if ((flags & LAGGING) === 0) return
    if (!this.#laggedMs.has(from)) forgetOldest(this.#laggedMs, WINDOWS_MAX)
    this.#laggedMs.set(from, this.#parts.nowMs)
  }

  /**
   * What a later boot says than the membership knows of is merged, for rows are checked; no more.
   * When the membership has gone back to an earlier one, the clock of that node has, and it has
   * lost its disk: it is listened to, and learns from the answers what its epoch must be.
   */
  #standing(from: string, { epoch, sequence }: Header, isSmall: boolean): Standing {
    const peer = this.#membership.peer(from)
    if (peer === undefined || epoch > peer.epoch) return 'early'
    if (epoch < peer.epoch) return 'replayed'
    let windows = this.#windows.get(from)
    if (windows === undefined || epoch !== windows.small.epoch && epoch !== windows.large?.epoch) {
      forgetOldest(this.#windows, WINDOWS_MAX)
      windows = { small: new ReplayWindow() }
      this.#windows.set(from, windows)
    }
    if (sequence < windows.small.highest - OVERTAKEN_MAX) return 'replayed'
    const window = isSmall ? windows.small : windows.large ??= new ReplayWindow()
    return window.accept(epoch, sequence) ? 'current' : 'replayed'
  }

  /** Only gossip is passed on. A row from a repair may be of any age, and most nodes have it. */
  #takeRows(from: string, header: Header, item: RowsItem, isSmall: boolean): void {
    const { counters, watermarks, nowMs, pressure } = this.#parts
    const owner = this.#membership.owner(from)
    const rows = item.rows.filter(({ row }) => !watermarks.refuses(row, owner, header))
    counters.staleRefused += item.rows.length - rows.length
    if (rows.length < item.rows.length && owner !== undefined && !watermarks.hasReport(owner)) {
      this.#antiEntropy.hail(nowMs, from)
    }
    const hasReachedAll = (header.flags & FOR_ALL) !== 0 && !pressure.isRedundantAt(nowMs)
    const isRelayed = isSmall && item.isNews && !hasReachedAll
    let accepted = 0
    for (const aged of rows) {
      const verdict = this.#intake.take(aged)
      if (verdict === 'known') this.#gossiper.heard(aged.row)
      if (verdict !== 'accepted') continue
      accepted += 1
      if (isRelayed) counters.newsDropped += this.#gossiper.put(aged.row, aged.ageMs, false)
    }
    if (accepted === 0) return
    if (!item.isNews) this.#digests.differed(from, !isSmall)
    else if (hasReachedAll) pressure.note(nowMs, accepted)
    else this.#digests.newsCame(accepted)
  }

  #compare(from: string, roots: readonly Root[], header: Header): void {
    const { watermarks, replica, stale } = this.#parts
    const peer = this.#membership.peer(from)!
    const owner = this.#membership.owner(from)
    const lasting = roots.filter(({ table }) => isLasting(replica, table))
    const isMatch = (): boolean => (header.flags & INCOMPLETE) === 0
      && lasting.some(({ table }) => table === EPOCHS_TABLE) && this.#antiEntropy.isEqual(lasting)
    if (owner !== undefined) watermarks.noteDigest(owner, header, roots, isMatch())
    const isComplete = (header.flags & INCOMPLETE) === 0
      && (!watermarks.isOutdated || stale.isEmpty || (owner !== undefined && watermarks.isCovered(owner)))
    this.#digests.compare(from, roots, isComplete)
    this.#noteEqualTables(peer.node, roots, isComplete)
    if (owner !== undefined) {
      if (this.#antiEntropy.isEqual(roots)) owner.equalEpoch = peer.epoch
      if (isMatch()) watermarks.inherit(owner)
      if (watermarks.mustInform(owner)) this.#digests.begin(from)
    }
    const announcements = roots.filter(({ table }) => table === RESTARTS_TABLE)
    if (this.#antiEntropy.isEqual(announcements)) this.#membership.restarts.agreed(peer)
  }

  #noteEqualTables(node: string, roots: readonly Root[], isComplete: boolean): void {
    const { agreedMs, nowMs, replica, replicated, stale, timers } = this.#parts
    const equal = new Set(roots.filter(root => this.#antiEntropy.isEqual([root])).map(({ table }) => table))
    if (isComplete) stale.drop(table => equal.has(table))
    // A row that is written later must have a stamp above the mark.
    if (replica.newestUnownedMs <= replicated.ms || replica.newestUnownedMs >= agreedMs) return
    if (![...replica.tables()].every(({ name, owned }) => owned || equal.has(name))) return
    if (replicated.confirm(node, replica.newestUnownedMs, this.#membership.count())) {
      timers.soon('mark', nowMs + MARK_SAVE_MS)
    }
  }

  #answer(from: string, header: Header, items: readonly Item[]): void {
    for (const item of items) if (item.kind === 'roots') this.#compare(from, item.roots, header)
    const rest = items.filter(item => item.kind !== 'rows' || !item.isNews)
    if (rest.length === 0 || this.#digests.isFetching) return
    // Only who saw a difference says more than its roots. What follows may be lost: ask again soon.
    if (rest.some(({ kind }) => kind === 'sums' || kind === 'list')) this.#digests.suspect()
    this.#antiEntropy.answer(this.#parts.nowMs, from, rest, (header.flags & WANTS_BULK) !== 0,
      () => this.#digests.mayBulk(from))
  }
}
