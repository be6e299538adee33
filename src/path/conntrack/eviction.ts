// hot: which open flow a full table evicts: first the list, then an idle flow of the owner that fills that list
import { findNetwork, type Tables } from '../fib/tables.ts'
import { hash3 } from '../hash.ts'
import { ownerOf } from '../shares/owner.ts'
import { countOf, countRow, isDominant, makeTally, needsSample, startSample, type Tally } from '../shares/tally.ts'
import { FLOW_CLIENT, FLOW_KIND, FLOW_MARK, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE, PHASE_DATAGRAMS,
  PHASE_ESTABLISHED, PHASE_MASK, PHASE_OPENING, LIST_BRIEF, LISTS, RESPONSE_SECONDS, STATE_BRIEF, STATE_CONTINUED,
  type Shard, SHARD_NOW_SECONDS, SHARD_OLDEST, SHARD_SIZE } from './memory.ts'

/** Half-open or brief flows in at most one of this many rows are exchanges in progress. More are a flood. */
const OPENING_SHARE = 64
/** UDP flows keep one of this many rows from an owner that fills the table with TCP connections. */
const DATAGRAMS_SHARE = 8
/** The longest idle of this many flows is evicted. The search for them reads at most PROBES_MAX rows. */
const CANDIDATES = 12
const PROBES_MAX = 1024

export type Eviction = {
  /** null while flows are restored. */
  tables: Tables | null
  /** By list. */
  readonly tallies: readonly Tally[]
  probes: number
}

export function makeEviction(): Eviction {
  return { tables: null, tallies: Array.from({ length: LISTS }, makeTally), probes: 0 }
}

/** The row to evict from a shard in which all flows are open. */
export function chooseVictim(eviction: Eviction, shard: Shard): number {
  if (exceeds(shard, PHASE_OPENING, OPENING_SHARE)) return victimIn(eviction, shard, PHASE_OPENING)
  if (exceeds(shard, LIST_BRIEF, DATAGRAMS_SHARE)) return victimIn(eviction, shard, LIST_BRIEF)
  if (exceeds(shard, PHASE_DATAGRAMS, DATAGRAMS_SHARE)) return datagramVictim(eviction, shard)
  if (exceeds(shard, LIST_BRIEF, OPENING_SHARE)) return victimIn(eviction, shard, LIST_BRIEF)
  const established = victimIn(eviction, shard, PHASE_ESTABLISHED)
  const { largestCount, sampled } = eviction.tallies[PHASE_ESTABLISHED]!
  if (largestCount * DATAGRAMS_SHARE > sampled) return established
  const { head } = shard
  return datagramVictim(eviction, shard) || head[SHARD_OLDEST + PHASE_OPENING]! || head[SHARD_OLDEST + LIST_BRIEF]!
    || established
}

function exceeds(shard: Shard, list: number, share: number): boolean {
  return shard.head[SHARD_SIZE + list]! * share > shard.capacity
}

/** The idle flows of many clients have probably ended. They go before active ones, unless one owner has nearly all. */
function datagramVictim(eviction: Eviction, shard: Shard): number {
  const { head, rows } = shard
  const row = victimIn(eviction, shard, PHASE_DATAGRAMS)
  const { counted, largestCount } = eviction.tallies[PHASE_DATAGRAMS]!
  const isActive = head[SHARD_NOW_SECONDS]! - seenAt(rows, row) < RESPONSE_SECONDS
  return isActive && 4 * largestCount < 3 * counted ? head[SHARD_OLDEST + PHASE_DATAGRAMS]! : row
}

function victimIn(eviction: Eviction, shard: Shard, list: number): number {
  return dominantIn(eviction, shard, list) || shard.head[SHARD_OLDEST + list]!
}

/** An idle flow of an owner that dominates this list, or 0. */
function dominantIn(eviction: Eviction, shard: Shard, list: number): number {
  const { capacity, head, rows } = shard
  const { tables } = eviction
  const tally = eviction.tallies[list]!
  const oldest = head[SHARD_OLDEST + list]!
  if (tables === null || oldest === 0) return 0
  if (needsSample(tally, head[SHARD_NOW_SECONDS]!)) sampleList(tables, shard, tally, list)
  if (!isDominant(tally, tally.largestCount)) return 0
  if (isDominant(tally, countOf(tally, ownerOfFlow(tables, rows, oldest)))) return oldest
  let best = 0
  for (let found = 0, left = PROBES_MAX; found < CANDIDATES && left > 0; left--) {
    eviction.probes = (eviction.probes + 1) & 0x3fffffff
    const row = 1 + (hash3(tables.seed, eviction.probes, 0, 0) % capacity)
    if (listAt(rows, row) !== list || !isDominant(tally, countOf(tally, ownerOfFlow(tables, rows, row)))) continue
    found += 1
    if (best === 0 || seenAt(rows, row) < seenAt(rows, best)) best = row
  }
  return best
}

function sampleList(tables: Tables, shard: Shard, tally: Tally, list: number): void {
  const { capacity, head, rows } = shard
  startSample(tally, capacity, head[SHARD_NOW_SECONDS]!)
  for (let n = 0; n < tally.sampled; n++) {
    const row = sampledRow(tally, capacity, n)
    if (listAt(rows, row) === list) countRow(tally, ownerOfFlow(tables, rows, row))
  }
}

/** The n-th row of a sample. It is random, because owners can alternate in a regular pattern. */
export function sampledRow(tally: Tally, rows: number, n: number): number {
  return 1 + (rows === tally.sampled ? n : hash3(0, n, tally.takenSeconds, 0) % rows)
}

export function ownerOfFlow(tables: Tables, rows: Int32Array, row: number): number {
  const at = row << FLOW_SHIFT
  return ownerOf(tables, findNetwork(tables, rows[at + FLOW_KIND]! & 0xffffff), rows[at + FLOW_CLIENT]!,
    rows[at + FLOW_MARK]!)
}

function listAt(rows: Int32Array, row: number): number {
  const state = rows[(row << FLOW_SHIFT) + FLOW_STATE]!
  return (state & (STATE_BRIEF | STATE_CONTINUED)) === STATE_BRIEF ? LIST_BRIEF : state & PHASE_MASK
}

function seenAt(rows: Int32Array, row: number): number {
  return rows[(row << FLOW_SHIFT) + FLOW_SEEN_SECONDS]!
}
