// Takes messages in: whether each is whole, meant for this node, and new; then its rows go to the
// intake and the rest to anti-entropy.
import { forgetOldest } from '../../base/lru.ts'
import { ReplayWindow } from '../mesh/replay-window.ts'
import type { AntiEntropy } from './anti-entropy.ts'
import { AWAY_MAX_MS, DECIDE_MS } from './away.ts'
import { DATAGRAM_OCTETS_MAX, decodeMessage, type Header, INCOMPLETE, KEEP_STALE, STEADY, WANTS_BULK } from './codec.ts'
import type { Digests } from './digests.ts'
import type { Gossiper } from './gossip.ts'
import { hashText } from './hash.ts'
import type { Intake } from './intake.ts'
import type { Item, Root, RowsItem } from './item-codec.ts'
import type { Membership } from './membership.ts'
import type { Parts } from './parts.ts'
import { RESTARTS_TABLE } from './restarts.ts'

/** Senders whose messages are told from copies of them. */
const WINDOWS_MAX = 4096
/**
 * On a slow link, datagrams overtake a large message by more than a replay window, so large messages have a window of
 * their own. They may be this far behind; sequence numbers grow by at least one per millisecond.
 */
const OVERTAKEN_MAX = 60_000

/** Whether most of the cluster is here is looked at so often: it is a look at every member. */
const MOST_HERE_LOOK_MS = 1000

/** A claim to have taken part all the time counts for so long, by wall clocks, which may be off. */
const CLAIM_MAX_MS = AWAY_MAX_MS / 2

/** A replicated mark that has moved is saved after this, unless a change saves it sooner. */
const MARK_SAVE_MS = 5000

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
  readonly #self: number
  #isMostHere = false
  #lookedAtMs = -Infinity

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

  /** @param sender null when only the message itself can tell: it came over a stream */
  receive(sender: string | null, octets: Uint8Array): void {
    const { counters, nowMs, options, stale } = this.#parts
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
    if (standing === 'current' && !this.#isHere(from, header)) return
    // A copy that this sender completes proves no deletion either.
    if ((header.flags & KEEP_STALE) !== 0 && (!stale.isEmpty || options.isComplete?.() === false)) {
      stale.settlingPeers = new Set(this.#gossiper.peers)
    }
    for (const item of items) {
      if (item.kind === 'rows') this.#takeRows(from, item, isSmall)
    }
    if (standing === 'current') this.#answer(from, header, items)
    if (standing === 'current' && items.length === 0) this.#digests.begin(from)
    this.#gossiper.flush(nowMs, from)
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

  /** False while this node is back from far away and finds out whether it missed anything. */
  #isHere(from: string, { flags, wallMs }: Header): boolean {
    const { away, nowMs, peerClocks, timers } = this.#parts
    peerClocks.heard(nowMs, from, wallMs)
    if (nowMs - this.#lookedAtMs >= MOST_HERE_LOOK_MS) {
      this.#isMostHere = this.#membership.isMostHere()
      this.#lookedAtMs = nowMs
    }
    const most = this.#isMostHere ? this.#parts.agreedMs : null
    // Who slept for long finds what was sent before: that says nothing of the time between.
    const isSteady = (flags & STEADY) !== 0 && this.#parts.wallMs - wallMs < CLAIM_MAX_MS
    const isBack = away.heard(nowMs, from, isSteady, most)
    if (isBack) timers.soon('decide', nowMs + DECIDE_MS)
    return away.state === 'here'
  }

  /** News, and differences that are small, are passed on; a bulk is left to the digests. */
  #takeRows(from: string, item: RowsItem, isSmall: boolean): void {
    const { counters } = this.#parts
    let accepted = 0
    for (const aged of item.rows) {
      const verdict = this.#intake.take(aged)
      if (verdict === 'known') this.#gossiper.heard(aged.row)
      if (verdict !== 'accepted') continue
      accepted += 1
      if (isSmall) counters.newsDropped += this.#gossiper.put(aged.row, aged.ageMs, false)
    }
    if (accepted === 0) return
    if (item.isNews) this.#digests.newsCame(accepted)
    else this.#digests.differed(from)
  }

  #compare(from: string, roots: readonly Root[], flags: number): void {
    const isComplete = (flags & INCOMPLETE) === 0
    if (isComplete) this.#parts.stale.settlingPeers.delete(from)
    const peer = this.#membership.peer(from)!
    this.#digests.compare(from, roots, isComplete)
    const owner = this.#parts.replica.owners.get(peer.node)
    if (owner !== undefined && this.#antiEntropy.isEqual(roots)) owner.equalEpoch = peer.epoch
    this.#noteEqualTables(peer.node, roots, isComplete, (flags & KEEP_STALE) !== 0)
    const announcements = roots.filter(({ table }) => table === RESTARTS_TABLE)
    if (this.#antiEntropy.isEqual(announcements)) this.#membership.restarts.agreed(peer)
  }

  #noteEqualTables(node: string, roots: readonly Root[], isComplete: boolean, keepsStale: boolean): void {
    const { agreedMs, nowMs, replica, replicated, runMs, stale, timers } = this.#parts
    const equal = new Set(roots.filter(root => this.#antiEntropy.isEqual([root])).map(({ table }) => table))
    if (isComplete && keepsStale) stale.keep(table => equal.has(table), row => this.#parts.isVoid(row), runMs)
    else if (isComplete) stale.drop(table => equal.has(table))
    // A row that is written later must have a stamp above the mark.
    if (replica.newestUnownedMs <= replicated.ms || replica.newestUnownedMs >= agreedMs) return
    if (![...replica.tables()].every(({ name, owned }) => owned || equal.has(name))) return
    if (replicated.confirm(node, replica.newestUnownedMs, this.#membership.count())) {
      timers.soon('mark', nowMs + MARK_SAVE_MS)
    }
  }

  #answer(from: string, { flags }: Header, items: readonly Item[]): void {
    for (const item of items) if (item.kind === 'roots') this.#compare(from, item.roots, flags)
    const rest = items.filter(item => item.kind !== 'rows' || !item.isNews)
    if (rest.length === 0) return
    // Only who saw a difference says more than its roots. What follows may be lost: ask again soon.
    if (rest.some(({ kind }) => kind === 'sums' || kind === 'list')) this.#digests.hurry()
    this.#antiEntropy.answer(this.#parts.nowMs, from, rest, (flags & WANTS_BULK) !== 0,
      () => this.#digests.mayBulk(from))
  }
}
