// Gossip of new rows: at once to some peers, who pass on at once what is new to them, and then again
// every NEWS_TICK_MS to others, until it was told often enough. What is missed all the same, the
// digests bring (anti-entropy.ts). Under pressure (pressure.ts) more is left to them.
//
// While all is quiet, a writer sends its rows to every node, and once more in the datagrams of its next keepalives, for
// which the others wake anyway. Nobody passes them on.
import { pick, type Random32 } from '../../base/prng.ts'
import { Bodies, DATAGRAM_BODY_OCTETS, encodeRow } from './bodies.ts'
import { ITEM_OCTETS_MAX } from './codec.ts'
import type { Post } from './post.ts'
import type { Pressure } from './pressure.ts'
import { rowId } from './replica.ts'
import { compareStamps, type Row } from './rows.ts'
import type { Timers } from './timers.ts'

const OWN_NEWS_MAX = 8192
const RELAYED_NEWS_MAX = 4096
const NEWS_TICK_MS = 100
/** While all is quiet, if no keepalives are sent sooner. */
const QUIET_TICK_MS = 400
/** Between two flushes while news waits that nobody was told yet. */
const BACKLOG_TICK_MS = 20
/** Rows told in one flush. */
const FLUSH_ROWS_MAX = 512
/** Rows told again in one tick. */
const AGAIN_ROWS_MAX = 256
/** Own news goes at once to everybody when there are no more others than this, else to so many. */
const OWN_FANOUT = 12
/** Under pressure or without loss it goes to all of up to so many, which costs the cluster far less than their relays. */
const DIRECT_FANOUT_MAX = 64
/** Peers that are told again in one tick. */
const AGAIN_FANOUT = 3
/** Own news of more octets at once goes over streams, if all others get it and so many streams are enough. */
const BURST_OCTETS = 16_384
const BURST_STREAMS_MAX = 32

type Piece = { readonly id: string; readonly row: Row; readonly octets: Uint8Array; told: number }

/** How many are passed what is new, at once, in a cluster with so many others. */
function relayFanout(others: number): number {
  return others <= 2 ? 1 : others <= 6 ? 2 : others <= 20 ? 4 : 7
}

/** How often a piece is told from one node. */
function tellLimit(others: number, isOwn: boolean): number {
  const rounds = 2 * Math.ceil(Math.log2(others + 2))
  return isOwn ? Math.min(others, OWN_FANOUT) + rounds : rounds
}

/** In datagrams it would fill the sockets of the others, and come to each of them many times. */
function isBurstFor(others: number, pieces: readonly Piece[]): boolean {
  const octets = pieces.reduce((sum, piece) => sum + piece.octets.length, 0)
  return octets > BURST_OCTETS && Math.ceil(octets / ITEM_OCTETS_MAX) * others <= BURST_STREAMS_MAX
}

export class Gossiper {
  /** This node's own news is told before what it only passes on. */
  readonly own = new BroadcastQueue(OWN_NEWS_MAX)
  readonly relayed = new BroadcastQueue(RELAYED_NEWS_MAX)
  readonly #post: Post
  readonly #timers: Timers
  readonly #random: Random32
  readonly #pressure: Pressure
  /** names of those who can be told */
  #peers: readonly string[] = []

  constructor(post: Post, timers: Timers, random: Random32, pressure: Pressure) {
    this.#post = post
    this.#timers = timers
    this.#random = random
    this.#pressure = pressure
  }

  get peers(): readonly string[] {
    return this.#peers
  }

  setPeers(nowMs: number, peers: readonly string[]): void {
    this.#peers = peers
    if (this.#hasNews) this.#timers.soon('news', nowMs)
  }

  /**
   * A row is new here. Alone there is nobody to tell: who comes later asks by its digest.
   * @param isDeferred it waits for the next tick
   * @returns how many older pieces of news had to be given up
   */
  put(row: Row, ageMs: number, isOwn: boolean, isDeferred = false): number {
    if (this.#peers.length === 0) return 0
    const id = rowId(row.table, row.key)
    this.own.delete(id)
    this.relayed.delete(id)
    return (isOwn ? this.own : this.relayed).put({ id, row, octets: encodeRow(row, ageMs), told: 0 }, isDeferred)
  }

  /** Somebody told us what we know. */
  heard(row: Row): void {
    const id = rowId(row.table, row.key)
    this.own.heard(id, row)
    this.relayed.heard(id, row)
  }

  /** Tell what nobody was told yet. @param except who told us */
  flush(nowMs: number, except: string | null): void {
    const others = this.#peers.length
    if (!this.#hasNews || others === 0) return
    const own = this.own.some(true, FLUSH_ROWS_MAX)
    const reachesAll = others <= (this.#pressure.isRedundantAt(nowMs) ? OWN_FANOUT : DIRECT_FANOUT_MAX)
    this.#tell(nowMs, own, true, reachesAll ? others : OWN_FANOUT, null)
    const relayed = this.relayed.some(true, FLUSH_ROWS_MAX - own.length)
    // In a small cluster a writer of any release has sent its rows to every node.
    const isRelayed = this.#pressure.levelAt(nowMs) === 'calm' || others > OWN_FANOUT
    this.#tell(nowMs, relayed, false, isRelayed ? relayFanout(others) : 0, except)
    const isBacklog = own.length + relayed.length >= FLUSH_ROWS_MAX
    if (!this.#hasNews) return
    const tickMs = this.#isDirect(nowMs) && this.relayed.size === 0 ? QUIET_TICK_MS : NEWS_TICK_MS
    this.#timers.soon('news', nowMs + (isBacklog ? BACKLOG_TICK_MS : tickMs))
  }

  awaitsKeepalives(nowMs: number): boolean {
    return this.own.size > 0 && this.#isDirect(nowMs)
  }

  /** Keepalives are being sent. */
  advance(nowMs: number): void {
    if (this.awaitsKeepalives(nowMs)) this.#timers.soon('news', nowMs)
  }

  tick(nowMs: number): void {
    if (this.#peers.length > 0) {
      const level = this.#pressure.levelAt(nowMs)
      const own = this.own.some(false, AGAIN_ROWS_MAX)
      const again = level === 'lagging' ? 0 : this.#isDirect(nowMs) ? this.#peers.length : AGAIN_FANOUT
      this.#tell(nowMs, own, true, again, null)
      const relayed = this.relayed.some(false, AGAIN_ROWS_MAX - own.length)
      this.#tell(nowMs, relayed, false, level === 'calm' ? AGAIN_FANOUT : 0, null)
    }
    this.own.release()
    this.flush(nowMs, null)
  }

  /** So many peers by chance, none twice. */
  choose(count: number, except: string | null): string[] {
    const pool = this.#peers.filter(name => name !== except)
    const chosen: string[] = []
    while (chosen.length < count && pool.length > 0) {
      const at = pick(this.#random, pool.length)
      chosen.push(pool[at]!)
      pool[at] = pool.at(-1)!
      pool.pop()
    }
    return chosen
  }

  get #hasNews(): boolean {
    return this.own.size + this.relayed.size > 0
  }

  #isDirect(nowMs: number): boolean {
    return this.#peers.length <= DIRECT_FANOUT_MAX && this.#pressure.isQuietAt(nowMs)
  }

  /** @param fanout 0 drops the pieces */
  #tell(nowMs: number, pieces: readonly Piece[], isOwn: boolean, fanout: number,
    except: string | null): void {
    const queue = isOwn ? this.own : this.relayed
    if (fanout === 0) for (const { id } of pieces) queue.delete(id)
    if (fanout === 0 || pieces.length === 0) return
    const isBurst = isOwn && fanout >= this.#peers.length && isBurstFor(this.#peers.length, pieces)
    const bodies = new Bodies(true, isBurst)
    for (const { row, octets } of pieces) bodies.add(row.table, octets)
    const targets = this.choose(fanout, except)
    const isForAll = isOwn && fanout >= this.#peers.length && !this.#pressure.isRedundantAt(nowMs)
    for (const plain of bodies.done()) {
      const body = { ...plain, ...isBurst && { isReliable: true }, ...isForAll && { isForAll } }
      for (const to of targets) this.#post.send(nowMs, to, body)
    }
    const limit = isOwn && this.#isDirect(nowMs) ? 2 * this.#peers.length : tellLimit(this.#peers.length, isOwn)
    for (const piece of pieces) {
      // A stream loses nothing, and the only other one may be who told us: that is enough, then.
      const isEnough = isBurst || piece.octets.length > DATAGRAM_BODY_OCTETS / 2 || targets.length === 0
      queue.told(piece, isEnough ? limit : targets.length, limit)
    }
  }
}

/** Rows that are new, waiting to be told. Each is told a number of times and then left to the digests. */
class BroadcastQueue {
  /** By rowId(): pieces that nobody was told yet, and pieces in the order in which they are told again. */
  readonly #fresh = new Map<string, Piece>()
  readonly #told = new Map<string, Piece>()
  /** They become fresh at the next tick. */
  readonly #deferred = new Map<string, Piece>()
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax
  }

  get size(): number {
    return this.#fresh.size + this.#told.size + this.#deferred.size
  }

  /** @returns how many older pieces had to go */
  put(piece: Piece, isDeferred: boolean): number {
    const isFull = this.size >= this.#sizeMax
    if (isFull) this.delete([this.#told, this.#deferred, this.#fresh].find(({ size }) => size > 0)!.keys().next().value!)
    const pieces = isDeferred ? this.#deferred : this.#fresh
    pieces.set(piece.id, piece)
    return Number(isFull)
  }

  delete(id: string): void {
    this.#fresh.delete(id)
    this.#told.delete(id)
    this.#deferred.delete(id)
  }

  release(): void {
    for (const [id, piece] of this.#deferred) this.#fresh.set(id, piece)
    this.#deferred.clear()
  }

  /** Somebody told it to us: so many fewer need to hear it from here. */
  heard(id: string, row: Row): void {
    const piece = this.#told.get(id)
    if (piece !== undefined && compareStamps(piece.row.stamp, row.stamp) === 0) piece.told += 1
  }

  /** The first `max` pieces that were told already, or that were not. */
  some(isFresh: boolean, max: number): Piece[] {
    const pieces: Piece[] = []
    for (const piece of (isFresh ? this.#fresh : this.#told).values()) {
      if (pieces.length >= max) break
      pieces.push(piece)
    }
    return pieces
  }

  /** A piece was told to `copies` more: it goes to the end, or away when that was often enough. */
  told(piece: Piece, copies: number, limit: number): void {
    this.delete(piece.id)
    piece.told += copies
    if (piece.told < limit) this.#told.set(piece.id, piece)
  }
}
