// hot: the forwarding database (FDB): where MACs were last seen, learned from frames: flood and
// learn, RFC 7348 section 4.1
//
// Only what nobody has told us stands here. The given rows are in the FIB, are asked first,
// and are never touched by learning. Entries live in a pool; buckets chain them, and each network
// keeps its entries in order of use, so that the oldest is at hand when it must go.
import {
  COUNT_AGED, COUNT_EVICTED, COUNT_LEARNED, COUNT_MOVED, type Counters, GAUGE_LEARNED,
} from '../counters.ts'
import { NETWORKS_MAX } from '../fib/image.ts'
import { hash3 } from '../hash.ts'
import { makeNews, type News, tell, TELL_AGAIN_SECONDS } from './updates.ts'

/** Learned entries of all networks together. */
export const LEARNED_MAX = 65_536
/** Entries, given and learned together, of one network. */
export const FDB_NETWORK_MAX = 4096
export const AGEING_SECONDS = 300
/** Entries that one eviction examines at most. */
const CANDIDATES = 256

/** Values of `port` for entries that were learned from the underlay. */
export const FROM_UNDERLAY = -1
const OVER_SHARE = -2

export type Learned = Readonly<{
  seed: number
  buckets: Int32Array
  /** Per entry: next in its bucket, or next free one. -1 ends a chain. */
  next: Int32Array
  vni: Int32Array
  macHigh: Int32Array
  macLow: Int32Array
  /** Local port slot, or FROM_UNDERLAY and then `address` is the VTEP. */
  port: Int32Array
  address: Int32Array
  seenSeconds: Int32Array
  /** When the other workers were told, or told us. */
  toldSeconds: Int32Array
  /** 1: this worker learned it from a frame, and counts it; 0: another one told. */
  own: Uint8Array
  /** Per entry: neighbours in its network's order of use. */
  newer: Int32Array
  older: Int32Array
  /** Per network list: its VNI (0: unused), newest, oldest and number of entries. */
  listVni: Int32Array
  newest: Int32Array
  oldest: Int32Array
  size: Int32Array
  list: Int32Array
  /** Per network list: where the search for an entry to evict continues, or -1. */
  cursor: Int32Array
  /** The number of entries from each port or VTEP of a network, by sourceOf(). */
  bySource: Int32Array
  /** Head of the free entries, at index 0. */
  free: Int32Array
  counters: Counters
  news: News
  /** Called when an entry moves or is removed. */
  onChange: () => void
}>

export function makeLearned(seed: number, counters: Counters, news = makeNews(), onChange = (): void => {}): Learned {
  const entries = () => new Int32Array(LEARNED_MAX)
  const lists = () => new Int32Array(NETWORKS_MAX).fill(-1)
  const next = entries()
  for (let i = 0; i < LEARNED_MAX; i++) next[i] = i + 1 < LEARNED_MAX ? i + 1 : -1
  return {
    // In 32 bits with a sign, as the words it is mixed with: a larger number would be put on the
    // heap for each look-up wherever the engine does not draw hash3() into its caller.
    seed: seed | 0,
    buckets: entries().fill(-1),
    next,
    vni: entries(), macHigh: entries(), macLow: entries(), port: entries(), address: entries(),
    seenSeconds: entries(), toldSeconds: entries(), own: new Uint8Array(LEARNED_MAX),
    newer: entries(), older: entries(), list: entries(),
    listVni: lists().fill(0), newest: lists(), oldest: lists(), size: lists().fill(0),
    cursor: lists(),
    bySource: entries(),
    free: new Int32Array(1),
    counters,
    news,
    onChange,
  }
}

function bucketOf(t: Learned, vni: number, high: number, low: number): number {
  return hash3(t.seed, vni, high, low) & (LEARNED_MAX - 1)
}

/** The entry of this MAC, or -1. It may be older than AGEING_SECONDS: age() removes those. */
export function findLearned(t: Learned, vni: number, high: number, low: number): number {
  let entry = t.buckets[bucketOf(t, vni, high, low)]!
  while (entry >= 0) {
    if (t.macLow[entry] === low && t.macHigh[entry] === high && t.vni[entry] === vni) return entry
    entry = t.next[entry]!
  }
  return -1
}

/**
 * Note that a frame with this source MAC came from `port` (or from the VTEP `address`).
 * @param networkMax entries that this network may have; beyond it one is evicted
 */
export function learn(t: Learned, vni: number, networkMax: number, high: number, low: number,
  port: number, address: number, nowSeconds: number): void {
  const known = findLearned(t, vni, high, low)
  if (known >= 0) {
    if (t.port[known] !== port || t.address[known] !== address) {
      relocate(t, known, port, address)
      t.counters[COUNT_MOVED]! += 1
      t.onChange()
      tellOthers(t, known, nowSeconds)
    }
    if (t.seenSeconds[known] !== nowSeconds) touch(t, known, nowSeconds)
    return
  }
  const entry = insert(t, vni, networkMax, high, low, port, address, nowSeconds)
  if (entry === OVER_SHARE) t.counters[COUNT_EVICTED]! += 1
  if (entry < 0) return
  t.own[entry] = 1
  t.counters[COUNT_LEARNED]! += 1
  tellOthers(t, entry, nowSeconds)
}

/** As learn(), of a MAC that another worker told of: it has counted it, and told everybody. */
export function learnTold(t: Learned, vni: number, networkMax: number, high: number, low: number,
  port: number, address: number, nowSeconds: number): void {
  const known = findLearned(t, vni, high, low)
  const entry = known >= 0 ? known : insert(t, vni, networkMax, high, low, port, address, nowSeconds)
  if (entry < 0) return
  if (known >= 0 && (t.port[entry] !== port || t.address[entry] !== address)) t.onChange()
  relocate(t, entry, port, address)
  t.toldSeconds[entry] = nowSeconds
  if (t.seenSeconds[entry] !== nowSeconds) move(t, entry, nowSeconds)
}

/**
 * Remove what was not seen for AGEING_SECONDS, at most `most` entries so that a breath stays short.
 * Answers true when `most` was reached, so that there may be more.
 */
export function age(t: Learned, nowSeconds: number, most: number): boolean {
  if (t.counters[GAUGE_LEARNED] === 0) return false
  let left = most
  for (let list = 0; list < NETWORKS_MAX && left > 0; list++) {
    for (;;) {
      const entry = t.oldest[list]!
      if (entry < 0 || nowSeconds - t.seenSeconds[entry]! < AGEING_SECONDS || left === 0) break
      remove(t, entry)
      t.counters[COUNT_AGED]! += t.own[entry]!
      left -= 1
    }
  }
  return left === 0
}

/** Forget all that was learned of one network, or from one port of it (`port` >= 0). */
export function forget(t: Learned, vni: number, port: number): void {
  for (let list = 0; list < NETWORKS_MAX; list++) {
    if (t.listVni[list] !== vni) continue
    let entry = t.newest[list]!
    while (entry >= 0) {
      const older = t.older[entry]!
      if (port < 0 || t.port[entry] === port) remove(t, entry)
      entry = older
    }
    if (port < 0) t.listVni[list] = 0
  }
}

function sourceOf(t: Learned, vni: number, port: number, address: number): number {
  return hash3(t.seed, vni, port, address) & (LEARNED_MAX - 1)
}

/** How many entries of its network have the same port or VTEP as this one. */
export function sourceEntries(t: Learned, entry: number): number {
  return t.bySource[sourceOf(t, t.vni[entry]!, t.port[entry]!, t.address[entry]!)]!
}

function countSource(t: Learned, entry: number, by: number): void {
  t.bySource[sourceOf(t, t.vni[entry]!, t.port[entry]!, t.address[entry]!)]! += by
}

function relocate(t: Learned, entry: number, port: number, address: number): void {
  countSource(t, entry, -1)
  t.port[entry] = port
  t.address[entry] = address
  countSource(t, entry, 1)
}

function fullestList(t: Learned): number {
  let fullest = 0
  for (let list = 1; list < NETWORKS_MAX; list++) if (t.size[list]! > t.size[fullest]!) fullest = list
  return fullest
}

/** The oldest entry of the list, unless one near its cursor has a port or VTEP with more than twice as many. */
function chooseVictim(t: Learned, list: number): number {
  let victim = t.oldest[list]!
  for (let n = 0; n < CANDIDATES && 2 * sourceEntries(t, victim) < t.size[list]!; n++) {
    const entry = t.cursor[list]! < 0 ? t.oldest[list]! : t.cursor[list]!
    t.cursor[list] = t.newer[entry]!
    if (sourceEntries(t, entry) > 2 * sourceEntries(t, victim)) victim = entry
  }
  return victim
}

function remove(t: Learned, entry: number): void {
  countSource(t, entry, -1)
  const bucket = bucketOf(t, t.vni[entry]!, t.macHigh[entry]!, t.macLow[entry]!)
  if (t.buckets[bucket] === entry) t.buckets[bucket] = t.next[entry]!
  else {
    let before = t.buckets[bucket]!
    while (t.next[before] !== entry) before = t.next[before]!
    t.next[before] = t.next[entry]!
  }
  detach(t, entry)
  t.next[entry] = t.free[0]!
  t.free[0] = entry
  t.counters[GAUGE_LEARNED]! -= 1
  t.onChange()
}

/** A new entry; -1 when there is no room, or OVER_SHARE if it would evict that of a much smaller source. */
function insert(t: Learned, vni: number, networkMax: number, high: number, low: number,
  port: number, address: number, nowSeconds: number): number {
  const list = networkMax <= 0 ? -1 : listOf(t, vni)
  if (list < 0) return -1
  if (t.size[list]! >= networkMax || t.free[0]! < 0) {
    const victim = chooseVictim(t, t.size[list]! >= networkMax ? list : fullestList(t))
    if (t.bySource[sourceOf(t, vni, port, address)]! > 2 * sourceEntries(t, victim)) return OVER_SHARE
    remove(t, victim)
    t.counters[COUNT_EVICTED]! += t.own[victim]!
  }
  const entry = t.free[0]!
  t.free[0] = t.next[entry]!
  const bucket = bucketOf(t, vni, high, low)
  t.next[entry] = t.buckets[bucket]!
  t.buckets[bucket] = entry
  t.vni[entry] = vni
  t.macHigh[entry] = high
  t.macLow[entry] = low
  t.port[entry] = port
  t.address[entry] = address
  countSource(t, entry, 1)
  t.seenSeconds[entry] = nowSeconds
  t.own[entry] = 0
  t.list[entry] = list
  append(t, entry)
  t.counters[GAUGE_LEARNED]! += 1
  return entry
}

/** It was seen again; now and then the others are to know. */
function touch(t: Learned, entry: number, nowSeconds: number): void {
  move(t, entry, nowSeconds)
  if (nowSeconds - t.toldSeconds[entry]! >= TELL_AGAIN_SECONDS) tellOthers(t, entry, nowSeconds)
}

function tellOthers(t: Learned, entry: number, nowSeconds: number): void {
  t.toldSeconds[entry] = nowSeconds
  tell(t.news, t.vni[entry]!, t.macHigh[entry]!, t.macLow[entry]!, t.port[entry]!,
    t.address[entry]!)
}

/** To the newest end of its list. */
function move(t: Learned, entry: number, nowSeconds: number): void {
  t.seenSeconds[entry] = nowSeconds
  detach(t, entry)
  append(t, entry)
}

/** Put `entry` at the newest end of its network's list. */
function append(t: Learned, entry: number): void {
  const list = t.list[entry]!
  const newest = t.newest[list]!
  t.newer[entry] = -1
  t.older[entry] = newest
  if (newest >= 0) t.newer[newest] = entry
  else t.oldest[list] = entry
  t.newest[list] = entry
  t.size[list]! += 1
}

/** Take `entry` out of its network's list. */
function detach(t: Learned, entry: number): void {
  const list = t.list[entry]!
  const newer = t.newer[entry]!
  const older = t.older[entry]!
  if (t.cursor[list] === entry) t.cursor[list] = newer
  if (newer >= 0) t.older[newer] = older
  else t.newest[list] = older
  if (older >= 0) t.newer[older] = newer
  else t.oldest[list] = newer
  t.size[list]! -= 1
}

/** The list of a network, found by its VNI, taken when it has none yet; -1 when all are taken. */
function listOf(t: Learned, vni: number): number {
  const start = hash3(t.seed, vni, 0, 0) & (NETWORKS_MAX - 1)
  let empty = -1
  for (let i = 0; i < NETWORKS_MAX; i++) {
    const list = (start + i) & (NETWORKS_MAX - 1)
    if (t.listVni[list] === vni) return list
    if (t.listVni[list] === 0 && empty < 0) empty = list
  }
  if (empty >= 0) t.listVni[empty] = vni
  return empty
}
