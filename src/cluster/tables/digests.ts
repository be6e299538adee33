// With whom to compare digests and when: with one peer a second, sooner after news and while
// differences are found, and at once with those who have just come. But not sooner while much news is under way:
// then all differ, and to find out where costs more than the news itself. Nor while the differences bring no rows, and a
// node that lags compares less often.
import { pick, type Random32 } from '../../base/prng.ts'
import type { AntiEntropy } from './anti-entropy.ts'
import type { Gossiper } from './gossip.ts'
import type { Root } from './item-codec.ts'
import type { Parts } from './parts.ts'
import type { PressureLevel } from './pressure.ts'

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
/** After so many quick rounds that brought no row, a difference causes no more of them. */
export const FRUITLESS_ROUNDS_MAX = 2 * HOT_ROUNDS
/** Between the rounds of a node that lags. */
export const DIGEST_LAGGING_MS = 2_000
/** How many of those who have just come are asked at once. */
const GREETED = 3
/** A peer that is sending many rows is waited for so long, before another may. */
const BULK_SILENCE_MS = 1_000
/** The messages of a full sync follow each other more closely than this. */
export const FETCH_GAP_MS = 100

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
  /** Quick rounds since a repair last brought a row, less the later rounds in which no difference was seen. */
  #fruitlessRounds = 0
  #hasSeenDifference = false
  #requestedMs = -Infinity
  #bulkFrom = ''
  #bulkUntilMs = -1
  #fetchedMs = -Infinity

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
    return nowMs - this.#lastMs >= DIGEST_EARLY_MS && this.#parts.pressure.levelAt(nowMs) !== 'lagging'
  }

  advance(): void {
    const { nowMs, timers } = this.#parts
    if (this.isNear(nowMs)) timers.soon('digest', nowMs)
  }

  tick(): void {
    const { nowMs, random, timers } = this.#parts
    this.#lastMs = nowMs
    const isHot = this.#hotRounds > 0 && this.#level === 'calm'
    for (const peer of this.#gossiper.choose(isHot ? HOT_PEERS : 1, null)) this.begin(peer)
    if (isHot) {
      this.#hotRounds -= 1
      this.#fruitlessRounds += 1
    } else if (!this.#hasSeenDifference) this.#fruitlessRounds = Math.max(0, this.#fruitlessRounds - 1)
    this.#hasSeenDifference = false
    const intervalMs = this.#level === 'lagging' ? DIGEST_LAGGING_MS : DIGEST_MS
    timers.soon('digest', nowMs + about(isHot ? DIGEST_HOT_MS : intervalMs, random))
  }

  /** Asks peers for their digests. The caller repeats that until they match, so a node that lags may skip some. */
  request(peers: readonly string[]): void {
    const { nowMs } = this.#parts
    if (this.#level === 'lagging' && nowMs < this.#requestedMs + DIGEST_MS) return
    this.#requestedMs = nowMs
    for (const peer of peers) this.#antiEntropy.hail(nowMs, peer)
  }

  /** There was news of others. */
  newsCame(rows: number): void {
    const { nowMs, pressure, random, timers } = this.#parts
    pressure.note(nowMs, rows)
    if (this.#level === 'calm') timers.soon('digest', nowMs + about(DIGEST_NEWS_MS, random))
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
    if (!isEqual) this.suspect()
    if (!isComplete) return void this.#equalMs.set(peer, null)
    const times = this.#equalMs.get(peer) ?? new Map<string, number>()
    for (const root of roots.filter(({ table }) => replica.table(table) !== undefined)) {
      times.set(root.table, this.#antiEntropy.isEqual([root]) ? nowMs : times.get(root.table) ?? -Infinity)
    }
    if (times.size > 0) this.#equalMs.set(peer, times)
  }

  /** A full sync is arriving. To respond to a difference now would request its remaining rows again. */
  get isFetching(): boolean {
    return this.#parts.nowMs < this.#fetchedMs + FETCH_GAP_MS
  }

  /** Rows came that were missing here. @param isBulk in a large message */
  differed(peer: string, isBulk = false): void {
    const { nowMs } = this.#parts
    if (isBulk) this.#fetchedMs = nowMs
    this.hurry()
    if (peer === this.#bulkFrom) this.#bulkUntilMs = nowMs + BULK_SILENCE_MS
  }

  /** Rows are probably missing here: the next rounds follow each other quickly. */
  hurry(): void {
    this.#fruitlessRounds = 0
    this.#hotRounds = HOT_ROUNDS
    this.suspect()
  }

  /** A peer differs. That may be its rows in transit, or a difference that no repair ends. */
  suspect(): void {
    this.#hasSeenDifference = true
    // Without loss, this exchange finds what is missing, if anything is.
    if (this.#hotRounds === 0 && this.#parts.pressure.isQuietAt(this.#parts.nowMs)) return
    this.#hotRounds = Math.min(HOT_ROUNDS, FRUITLESS_ROUNDS_MAX - this.#fruitlessRounds)
    if (this.#hotRounds === 0 || this.#level !== 'calm') return
    this.#parts.timers.soon('digest', this.#parts.nowMs + DIGEST_HOT_MS)
  }

  /** Whether this peer may send many rows: one at a time, or all would send the same. */
  mayBulk(peer: string): boolean {
    const { nowMs } = this.#parts
    if (nowMs < this.#bulkUntilMs) return peer === this.#bulkFrom
    this.#bulkFrom = peer
    this.#bulkUntilMs = nowMs + BULK_SILENCE_MS
    return true
  }

  get #level(): PressureLevel {
    return this.#parts.pressure.levelAt(this.#parts.nowMs)
  }
}

/** A little more or less, so that not all do it at once. */
function about(ms: number, random: Random32): number {
  return ms * (900 + pick(random, 200)) / 1000
}
