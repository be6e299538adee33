// With whom to compare digests and when: with one peer a second, sooner after news and while
// differences are found, and at once with those who have just come. But not sooner while much news is under way:
// then all differ, and to find out where costs more than the news itself.
import { pick, type Random32 } from '../../base/prng.ts'
import type { AntiEntropy } from './anti-entropy.ts'
import type { Gossiper } from './gossip.ts'
import type { Root } from './item-codec.ts'
import type { Parts } from './parts.ts'

export const DIGEST_MS = 1_000
/** From then on, a digest may go with other messages: a little less than three rounds of keepalives. */
const DIGEST_EARLY_MS = 850
/** News has been told to most by then, and who missed it need not wait for a second. */
export const DIGEST_NEWS_MS = 300
/** After somebody came, or a difference was found: so many rounds are this near each other. */
export const HOT_ROUNDS = 5
const DIGEST_HOT_MS = 200
/** Peers that are asked in each of them. */
export const HOT_PEERS = 2
/** After so many rows of news at once, no round comes early for so long. */
export const FLOOD_ROWS = 32
export const FLOOD_MS = 1_000
/** How many of those who have just come are asked at once. */
const GREETED = 3
/** A peer that is sending many rows is waited for so long, before another may. */
const BULK_SILENCE_MS = 1_000

/** What a peer's digests have shown since it came up. Busy tables are rarely all equal at once, so each counts alone. */
export type Match = Readonly<{
  /** True until it reports otherwise. */
  isComplete: boolean
  /** Every table without owners has been equal at this time or later. */
  sharedEqualMs: number
  allEqualMs: number
}>

export class Digests {
  readonly #parts: Parts
  readonly #antiEntropy: AntiEntropy
  readonly #gossiper: Gossiper
  readonly #equal = new Map<string, boolean>()
  /** By peer: when each of its tables last equalled ours. Null if its copy is incomplete. */
  readonly #equalMs = new Map<string, Map<string, number> | null>()
  /** rounds that follow each other quickly */
  #hotRounds = 0
  #lastMs = Infinity
  #floodUntilMs = -Infinity
  #bulkFrom = ''
  #bulkUntilMs = -1

  constructor(parts: Parts, antiEntropy: AntiEntropy, gossiper: Gossiper) {
    this.#parts = parts
    this.#antiEntropy = antiEntropy
    this.#gossiper = gossiper
  }

  /** Whether the peer's last digest was ours; null before it has sent one. */
  isEqual(peer: string): boolean | null {
    return this.#equal.get(peer) ?? null
  }

  matchOf(peer: string): Match {
    const times = this.#equalMs.get(peer)
    const since = (owned: boolean): number => times == null ? -Infinity
      : Math.min(...[...times].map(([name, ms]) => this.#parts.replica.table(name)!.owned === owned ? ms : Infinity))
    const sharedEqualMs = since(false)
    return { isComplete: times !== null, sharedEqualMs, allEqualMs: Math.min(sharedEqualMs, since(true)) }
  }

  forget(peer: string): void {
    this.#equalMs.delete(peer)
    this.#equal.delete(peer)
    this.#antiEntropy.forget(peer)
    if (this.#bulkFrom === peer) this.#bulkUntilMs = -1
  }

  isNear(nowMs: number): boolean {
    return nowMs - this.#lastMs >= DIGEST_EARLY_MS
  }

  advance(): void {
    const { nowMs, timers } = this.#parts
    if (this.isNear(nowMs)) timers.soon('digest', nowMs)
  }

  tick(): void {
    const { nowMs, random, timers } = this.#parts
    this.#lastMs = nowMs
    const isHot = this.#hotRounds > 0 && !this.#isFlooded
    for (const peer of this.#gossiper.choose(isHot ? HOT_PEERS : 1, null)) this.begin(peer)
    if (isHot) this.#hotRounds -= 1
    timers.soon('digest', nowMs + about(isHot ? DIGEST_HOT_MS : DIGEST_MS, random))
  }

  /** So many rows are under way together, from here or from others. */
  noteNews(rows: number): void {
    if (rows >= FLOOD_ROWS) this.#floodUntilMs = this.#parts.nowMs + FLOOD_MS
  }

  /** There was news of others. */
  newsCame(rows: number): void {
    const { nowMs, random, timers } = this.#parts
    this.noteNews(rows)
    if (!this.#isFlooded) timers.soon('digest', nowMs + about(DIGEST_NEWS_MS, random))
  }

  /** New peers are asked at once: a few of many, so that one who comes is not asked by all. */
  greet(came: readonly string[]): void {
    if (came.length > 0) this.hurry()
    const { random } = this.#parts
    const others = this.#gossiper.peers.length
    const isCrowd = came.length * 4 >= others
    const pool = [...came]
    for (let begun = 0; pool.length > 0 && begun < GREETED; begun += 1) {
      const [peer] = pool.splice(pick(random, pool.length), 1)
      if (isCrowd || pick(random, others) < 4) this.begin(peer!)
    }
  }

  begin(peer: string): void {
    this.#antiEntropy.begin(this.#parts.nowMs, peer, this.mayBulk(peer), this.#parts.watermarks.root)
  }

  /** A peer's digest came. */
  compare(peer: string, roots: readonly Root[], isComplete: boolean): void {
    const { nowMs, replica } = this.#parts
    const isEqual = this.#antiEntropy.isEqual(roots)
    this.#equal.set(peer, isEqual)
    if (!isEqual) this.hurry()
    if (!isComplete) return void this.#equalMs.set(peer, null)
    const times = this.#equalMs.get(peer) ?? new Map<string, number>()
    for (const root of roots.filter(({ table }) => replica.table(table) !== undefined)) {
      times.set(root.table, this.#antiEntropy.isEqual([root]) ? nowMs : times.get(root.table) ?? -Infinity)
    }
    if (times.size > 0) this.#equalMs.set(peer, times)
  }

  /** Rows came that were missing here. */
  differed(peer: string): void {
    const { nowMs } = this.#parts
    this.hurry()
    if (peer === this.#bulkFrom) this.#bulkUntilMs = nowMs + BULK_SILENCE_MS
  }

  /** Somebody differs, or may: the next rounds follow each other quickly. */
  hurry(): void {
    this.#hotRounds = HOT_ROUNDS
    if (!this.#isFlooded) this.#parts.timers.soon('digest', this.#parts.nowMs + DIGEST_HOT_MS)
  }

  /** Whether this peer may send many rows: one at a time, or all would send the same. */
  mayBulk(peer: string): boolean {
    const { nowMs } = this.#parts
    if (nowMs < this.#bulkUntilMs) return peer === this.#bulkFrom
    this.#bulkFrom = peer
    this.#bulkUntilMs = nowMs + BULK_SILENCE_MS
    return true
  }

  get #isFlooded(): boolean {
    return this.#parts.nowMs < this.#floodUntilMs
  }
}

/** A little more or less, so that not all do it at once. */
function about(ms: number, random: Random32): number {
  return ms * (900 + pick(random, 200)) / 1000
}
