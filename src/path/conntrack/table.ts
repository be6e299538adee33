// hot: connection tracking: which backend a flow of a service has, found by what the client sends
// and by the answer
//
// Each worker has a shard of its own, and looks into those of the others for what it has not. The
// two directions of a flow may be carried by different workers (steering.ts places each by its own
// hash), and fragments show no ports, so either may come to any of them. What a worker may write of
// another's row: FLOW_SEEN_SECONDS; by Atomics its half of FLOW_HEARD, and the bits of FLOW_STATE
// above the phase. A row that is read while its owner removes it is at worst not found, as if it
// had been a moment later.
//
// What leads to a row, from the head of a chain or from the row before, is a word: the row, a bit
// that says whether more rows may follow it, and nine bits of the hash of its key. So a row of
// another flow is hardly ever looked at, and what has no flow costs one word.
import { reserveShared, SHARED_CHUNK_BYTES } from '../../kernel/io/shared-file.ts'
import { COUNT_FLOWS_AGED, COUNT_FLOWS_EVICTED, COUNT_FLOWS_MADE, type Counters } from '../counters.ts'
import { hash3 } from '../hash.ts'
import { hashAddress, hashStored, isFolded, isStored, reserveAddresses } from './addresses.ts'
import { chooseVictim, type Eviction, makeEviction } from './eviction.ts'
import {
  ADDRESS_CLIENT, ADDRESS_VIRTUAL, ADDRESSES_SHIFT, ADDRESSES_WORDS, BACKEND_ID_SHIFT, CHUNK_ROWS, CLOSED_SECONDS,
  CLOSING_SECONDS, DATAGRAMS_SECONDS, ESTABLISHED_SECONDS, FLOW_BACKEND, FLOW_CHECK, FLOW_CLIENT, FLOW_KIND, FLOW_MARK,
  FLOW_NEWER, FLOW_NEXT, FLOW_NEXT_REPLY, FLOW_OLDER, FLOW_PORTS, FLOW_REPLY_PORTS, FLOW_SEEN_SECONDS, FLOW_SHIFT,
  FLOW_SOURCE, FLOW_STATE, FLOW_VIRTUAL, FLOW_WORDS, type FlowMemory, FLOWS_DEFAULT, KIND_IPV6, KIND_IPV6_CLIENT,
  KIND_TRANSLATED, makeFlowMemory, openFlowMemory, OPENING_SECONDS, PHASE_CLOSED, PHASE_CLOSING,
  PHASE_ESTABLISHED, PHASE_MASK, PHASE_OPENING, ROW_MASK, ROWS_OFFSET, type Shard, SHARD_FREE_FIRST, SHARD_FREE_LAST,
  SHARD_FRESH, SHARD_HOLD_SECONDS, SHARD_IS_PARTIAL, SHARD_NEWEST, SHARD_OLDEST, SHARD_SHIFT, SHARD_SIZE, SHARD_USED,
  BRIEF_SECONDS, LIST_BRIEF, RESPONSE_SECONDS, SHARD_NOW_SECONDS, STATE_BRIEF, STATE_CONTINUED, STATE_ORPHAN, STATE_RETIRED,
} from './memory.ts'

export { ROW_MASK, SHARD_SHIFT }

export const NO_FLOW = 0
const MORE_FOLLOW = 1 << SHARD_SHIFT
const TAG_SHIFT = SHARD_SHIFT + 1
/** Bits of the hash from here on are the tag; chains are chosen by those below. */
const TAG_OF_HASH = 22
/** Rows of one chain that are looked at; with a seed that nobody knows, none is nearly as long. */
const CHAIN_MAX = 64

export type Flows = Readonly<{
  seed: number
  /** Those of all workers; `mine` is this worker's. */
  shards: readonly Shard[]
  mine: number
  own: Shard
  counters: Counters
  /** Where the search for flows without backend goes on, and whether it is over: 0. */
  sweep: Int32Array
  eviction: Eviction
}>

export type FlowShards = Readonly<{
  memories: readonly FlowMemory[]
  mine: number
  /** Flows of each. */
  capacity: number
}>

export function makeFlows(seed: number, counters: Counters, given?: FlowShards): Flows {
  const capacity = given?.capacity ?? FLOWS_DEFAULT
  const memories = given?.memories ?? [makeFlowMemory(capacity)]
  const mine = given?.mine ?? 0
  const shards = memories.map(memory => openFlowMemory(memory, capacity))
  return {
    seed, shards, mine, own: shards[mine]!, counters,
    sweep: new Int32Array(1),
    eviction: makeEviction(),
  }
}

/** The flow that a packet of a client belongs to, or NO_FLOW. */
export function findForward(t: Flows, kind: number, client: number, virtual: number,
  ports: number): number {
  const hash = hash3(t.seed ^ kind, client, virtual, ports)
  const row = forwardIn(t.own, hash, kind, client, virtual, ports)
  if (row !== 0) return t.mine << SHARD_SHIFT | row
  for (let n = 0; n < t.shards.length; n++) {
    if (n === t.mine) continue
    const other = forwardIn(t.shards[n]!, hash, kind, client, virtual, ports)
    if (other !== 0) return n << SHARD_SHIFT | other
  }
  return NO_FLOW
}

/**
 * The flow that a packet of a backend belongs to, or NO_FLOW. An IPv4 `kind` also finds translated flows.
 * @param ports as it has them
 * @param skip  1: only among the flows of the other workers
 */
export function findReply(t: Flows, kind: number, backend: number, source: number, ports: number, skip = 0): number {
  const hash = hash3(t.seed ^ kind, backend, source, ports)
  const row = skip === 0 ? replyIn(t.own, hash, kind, backend, source, ports) : 0
  if (row !== 0) return t.mine << SHARD_SHIFT | row
  for (let n = 0; n < t.shards.length; n++) {
    if (n === t.mine) continue
    const other = replyIn(t.shards[n]!, hash, kind, backend, source, ports)
    if (other !== 0) return n << SHARD_SHIFT | other
  }
  return NO_FLOW
}

/** As findForward(), for the IPv6 addresses at `clientAt` and `virtualAt`. It finds translated flows too. */
export function findForward6(t: Flows, kind: number, view: DataView, clientAt: number, virtualAt: number,
  ports: number): number {
  const key = kind | KIND_IPV6_CLIENT
  const hash = hash3(hashAddress(hashAddress(t.seed ^ key, view, clientAt), view, virtualAt), ports, 0, 0)
  for (let n = 0; n < t.shards.length; n++) {
    const worker = (t.mine + n) % t.shards.length
    const { addresses, forward, mask, rows } = t.shards[worker]!
    let link = forward[hash & mask]!
    for (let left = CHAIN_MAX; link !== 0 && left > 0; left--) {
      const row = link & ROW_MASK
      const at = row << FLOW_SHIFT
      if (link >>> TAG_SHIFT === hash >>> TAG_OF_HASH && rows[at + FLOW_PORTS] === ports
        && (rows[at + FLOW_KIND] === (key ^ KIND_TRANSLATED) || rows[at + FLOW_KIND] === (key ^ KIND_IPV6))
        && isStored(addresses, (row << ADDRESSES_SHIFT) + ADDRESS_CLIENT, view, clientAt)
        && isStored(addresses, (row << ADDRESSES_SHIFT) + ADDRESS_VIRTUAL, view, virtualAt) && isCurrent(rows, at)) {
        return worker << SHARD_SHIFT | row
      }
      link = (link & MORE_FOLLOW) === 0 ? 0 : rows[at + FLOW_NEXT]!
    }
  }
  return NO_FLOW
}

/** As findReply(), for either family. If `source` is a folded IPv6 address, the full one at `sourceAt` decides. */
export function findReply6(t: Flows, kind: number, backend: number, source: number, view: DataView, sourceAt: number,
  ports: number, skip = 0): number {
  if (!hasFoldedSource(kind, source)) return findReply(t, kind, backend, source, ports, skip)
  const hash = hash3(hashAddress(t.seed ^ kind, view, sourceAt), ports, backend, 0)
  for (let n = skip; n < t.shards.length; n++) {
    const worker = (t.mine + n) % t.shards.length
    const { addresses, mask, reply, rows } = t.shards[worker]!
    let link = reply[hash & mask]!
    for (let left = CHAIN_MAX; link !== 0 && left > 0; left--) {
      const row = link & ROW_MASK
      const at = row << FLOW_SHIFT
      if (link >>> TAG_SHIFT === hash >>> TAG_OF_HASH && rows[at + FLOW_REPLY_PORTS] === ports
        && rows[at + FLOW_SOURCE] === source && rows[at + FLOW_BACKEND] === backend && rows[at + FLOW_KIND] === kind
        && isStored(addresses, (row << ADDRESSES_SHIFT) + ADDRESS_CLIENT, view, sourceAt) && isCurrent(rows, at)) {
        return worker << SHARD_SHIFT | row
      }
      link = (link & MORE_FOLLOW) === 0 ? 0 : rows[at + FLOW_NEXT_REPLY]!
    }
  }
  return NO_FLOW
}

function isCurrent(rows: Int32Array, at: number): boolean {
  return (rows[at + FLOW_STATE]! & STATE_RETIRED) === 0
}

function hasFoldedSource(kind: number, source: number): boolean {
  return (kind & KIND_IPV6) !== 0 && isFolded(source)
}

function forwardIn(shard: Shard, hash: number, kind: number, client: number, virtual: number,
  ports: number): number {
  const { rows } = shard
  const tag = hash >>> TAG_OF_HASH
  let link = shard.forward[hash & shard.mask]!
  for (let left = CHAIN_MAX; link !== 0 && left > 0; left--) {
    const row = link & ROW_MASK
    const at = row << FLOW_SHIFT
    if (link >>> TAG_SHIFT === tag && rows[at + FLOW_PORTS] === ports
      && rows[at + FLOW_CLIENT] === client && rows[at + FLOW_VIRTUAL] === virtual
      && rows[at + FLOW_KIND] === kind && isCurrent(rows, at)) return row
    if ((link & MORE_FOLLOW) === 0) return 0
    link = rows[at + FLOW_NEXT]!
  }
  return 0
}

function replyIn(shard: Shard, hash: number, kind: number, backend: number, source: number,
  ports: number): number {
  const { rows } = shard
  const tag = hash >>> TAG_OF_HASH
  let link = shard.reply[hash & shard.mask]!
  for (let left = CHAIN_MAX; link !== 0 && left > 0; left--) {
    const row = link & ROW_MASK
    const at = row << FLOW_SHIFT
    if (link >>> TAG_SHIFT === tag && rows[at + FLOW_REPLY_PORTS] === ports
      && rows[at + FLOW_SOURCE] === source && rows[at + FLOW_BACKEND] === backend
      && (rows[at + FLOW_KIND]! & ~KIND_TRANSLATED) === kind && isCurrent(rows, at)) return row
    if ((link & MORE_FOLLOW) === 0) return 0
    link = rows[at + FLOW_NEXT_REPLY]!
  }
  return 0
}

/** A word of a flow's row, by one of the FLOW_ names. */
export function flowWord(t: Flows, flow: number, which: number): number {
  return t.shards[flow >>> SHARD_SHIFT]!.rows[((flow & ROW_MASK) << FLOW_SHIFT) + which]!
}

/** Whether the flow has an IPv6 client and an IPv4 backend. */
export function isTranslated(t: Flows, flow: number): boolean {
  return (flowWord(t, flow, FLOW_KIND) & KIND_TRANSLATED) !== 0
}

/** Whether any worker keeps flows whose backend the tables lack, and so do not mark as balanced. */
export function isHolding(t: Pick<Flows, 'shards'>): boolean {
  const { shards } = t
  for (let n = 0; n < shards.length; n++) if (shards[n]!.head[SHARD_HOLD_SECONDS] !== 0) return true
  return false
}

/** Whether this worker may change and remove it. */
export function isOwnFlow(t: Flows, flow: number): boolean {
  return flow >>> SHARD_SHIFT === t.mine
}

/**
 * A row of this worker for a new flow, its words still to be written, and then to be entered by
 * enterFlow(). When none is free the flow that is missed least goes.
 */
export function takeRow(t: Flows): number {
  const { head, rows, capacity } = t.own
  if (head[SHARD_FRESH]! < capacity) {
    const fresh = head[SHARD_FRESH]! + 1
    if (fresh % CHUNK_ROWS === 0) reserveChunk(t.own, fresh)
    head[SHARD_FRESH] = fresh
    return fresh
  }
  if (head[SHARD_FREE_FIRST] === 0) {
    const ended = oldestOf(t.own, PHASE_CLOSED) || oldestOf(t.own, PHASE_CLOSING) || endedExchange(t.own)
    removeFlow(t, ended || chooseVictim(t.eviction, t.own))
    t.counters[ended === 0 ? COUNT_FLOWS_EVICTED : COUNT_FLOWS_AGED]! += 1
  }
  const row = head[SHARD_FREE_FIRST]!
  head[SHARD_FREE_FIRST] = rows[(row << FLOW_SHIFT) + FLOW_NEXT]!
  return row
}

/** The file takes space only for rows that have been used. Its first chunk of rows is reserved when it is created. */
function reserveChunk(shard: Shard, firstRow: number): void {
  const { head, memory } = shard
  const offset = memory.offset + ROWS_OFFSET + firstRow * FLOW_WORDS * 4
  if (!reserveShared(memory.kept, offset, SHARED_CHUNK_BYTES)) head[SHARD_IS_PARTIAL] = 1
}

/** The oldest brief flow if its client no longer waits, or 0. */
function endedExchange(own: Shard): number {
  let row = oldestOf(own, LIST_BRIEF)
  while (row !== 0 && promoteFlow(own, row)) row = oldestOf(own, LIST_BRIEF)
  return own.head[SHARD_NOW_SECONDS]! - own.rows[(row << FLOW_SHIFT) + FLOW_SEEN_SECONDS]! >= RESPONSE_SECONDS ? row : 0
}

/**
 * Let the row be found.
 * @param state its phase, and what is known of TCP already
 */
export function enterFlow(t: Flows, row: number, state: number, backendId: number, nowSeconds: number): number {
  const { own } = t
  const { rows } = own
  const at = row << FLOW_SHIFT
  rows[at + FLOW_STATE] = backendId << BACKEND_ID_SHIFT | state
  rows[at + FLOW_SEEN_SECONDS] = nowSeconds
  rows[at + FLOW_CHECK] = checkOf(own, at)
  link(own.forward, rows, row, forwardHash(t, at), own.mask, FLOW_NEXT)
  link(own.reply, rows, row, replyHash(t, at), own.mask, FLOW_NEXT_REPLY)
  appendFlow(own, row)
  own.head[SHARD_USED]! += 1
  t.counters[COUNT_FLOWS_MADE]! += 1
  return t.mine << SHARD_SHIFT | row
}

/**
 * Enter a copy of the row at `from` in `source`, while no other thread uses the table. Without atomic stores, the cache
 * misses of consecutive rows overlap.
 */
export function enterCopy(t: Flows, source: Pick<Shard, 'addresses' | 'rows'>, from: number, seenSeconds: number): void {
  const row = takeRow(t)
  const { addresses, forward, head, mask, reply, rows } = t.own
  const at = row << FLOW_SHIFT
  for (let n = 0; n < FLOW_WORDS; n++) rows[at + n] = source.rows[from + n]!
  if ((rows[at + FLOW_KIND]! & KIND_IPV6_CLIENT) !== 0) {
    reserveAddresses(t.own, row)
    for (let n = 0; n < ADDRESSES_WORDS; n++) addresses[addressesAt(at) + n] = source.addresses[addressesAt(from) + n]!
  }
  rows[at + FLOW_SEEN_SECONDS] = seenSeconds
  const byClient = forwardHash(t, at)
  const byBackend = replyHash(t, at)
  forward[byClient & mask] = linkTo(rows, row, byClient, FLOW_NEXT, forward[byClient & mask]!)
  reply[byBackend & mask] = linkTo(rows, row, byBackend, FLOW_NEXT_REPLY, reply[byBackend & mask]!)
  appendFlow(t.own, row)
  head[SHARD_USED]! += 1
}

/** The offset of the addresses of the row at offset `at`. */
export function addressesAt(at: number): number {
  return at >> FLOW_SHIFT << ADDRESSES_SHIFT
}

/** The FLOW_CHECK of a row; never 0. */
export function checkOf(shard: Pick<Shard, 'addresses' | 'rows'>, at: number): number {
  const { rows } = shard
  const kind = rows[at + FLOW_KIND]!
  const full = (kind & KIND_IPV6_CLIENT) === 0 ? 0 : hashAddresses(0, shard.addresses, at)
  const forward = hash3(kind, full, rows[at + FLOW_CLIENT]!, rows[at + FLOW_VIRTUAL]!)
  const reply = hash3(forward, rows[at + FLOW_PORTS]!, rows[at + FLOW_BACKEND]!, rows[at + FLOW_SOURCE]!)
  return hash3(reply, 0, rows[at + FLOW_REPLY_PORTS]!, rows[at + FLOW_MARK]!) >>> 1 || 1
}

/** Forget a flow of this worker. @param row its row */
export function removeFlow(t: Flows, row: number): void {
  const { own } = t
  const { head, rows } = own
  const at = row << FLOW_SHIFT
  rows[at + FLOW_CHECK] = 0
  unlink(own.forward, rows, row, forwardHash(t, at) & own.mask, FLOW_NEXT)
  unlink(own.reply, rows, row, replyHash(t, at) & own.mask, FLOW_NEXT_REPLY)
  detachFlow(own, row)
  rows[at + FLOW_KIND] = 0
  rows[at + FLOW_NEXT] = 0
  // First freed, first used again: who still reads it has time to find that it is gone.
  if (head[SHARD_FREE_FIRST] === 0) head[SHARD_FREE_FIRST] = row
  else rows[(head[SHARD_FREE_LAST]! << FLOW_SHIFT) + FLOW_NEXT] = row
  head[SHARD_FREE_LAST] = row
  head[SHARD_USED]! -= 1
}

function hashAddresses(seed: number, addresses: Int32Array, at: number): number {
  const client = hashStored(seed, addresses, addressesAt(at) + ADDRESS_CLIENT)
  return hashStored(client, addresses, addressesAt(at) + ADDRESS_VIRTUAL)
}

function forwardHash(t: Flows, at: number): number {
  const { rows } = t.own
  const kind = rows[at + FLOW_KIND]!
  if ((kind & KIND_IPV6_CLIENT) !== 0) {
    return hash3(hashAddresses(t.seed ^ (kind | KIND_IPV6_CLIENT), t.own.addresses, at), rows[at + FLOW_PORTS]!, 0, 0)
  }
  return hash3(t.seed ^ kind, rows[at + FLOW_CLIENT]!, rows[at + FLOW_VIRTUAL]!, rows[at + FLOW_PORTS]!)
}

function replyHash(t: Flows, at: number): number {
  const { rows } = t.own
  const kind = rows[at + FLOW_KIND]! & ~KIND_TRANSLATED
  if (hasFoldedSource(kind, rows[at + FLOW_SOURCE]!)) {
    const client = hashStored(t.seed ^ kind, t.own.addresses, addressesAt(at) + ADDRESS_CLIENT)
    return hash3(client, rows[at + FLOW_REPLY_PORTS]!, rows[at + FLOW_BACKEND]!, 0)
  }
  return hash3(t.seed ^ kind, rows[at + FLOW_BACKEND]!, rows[at + FLOW_SOURCE]!, rows[at + FLOW_REPLY_PORTS]!)
}

/** Put the row at the head of its chain. Others may look: it is whole before it is found. */
function link(heads: Int32Array, rows: Int32Array, row: number, hash: number, mask: number,
  next: number): void {
  Atomics.store(heads, hash & mask, linkTo(rows, row, hash, next, heads[hash & mask]!))
}

/** Put the row in front of the link `before`, and return the link to it. */
function linkTo(rows: Int32Array, row: number, hash: number, next: number, before: number): number {
  rows[(row << FLOW_SHIFT) + next] = before
  return hash >>> TAG_OF_HASH << TAG_SHIFT | (before === 0 ? 0 : MORE_FOLLOW) | row
}

/** Whoever led to the row before it goes on saying that more may follow, which costs one look. */
function unlink(heads: Int32Array, rows: Int32Array, row: number, chain: number,
  next: number): void {
  const after = rows[(row << FLOW_SHIFT) + next]!
  let before = heads[chain]! & ROW_MASK
  if (before === row) {
    Atomics.store(heads, chain, after)
    return
  }
  for (;;) {
    const at = (before << FLOW_SHIFT) + next
    const following = rows[at]! & ROW_MASK
    if (following === row) {
      Atomics.store(rows, at, after)
      return
    }
    before = following
  }
}

// ---- lists of phases: each in the order in which its flows were last heard of ----

function listOf(state: number): number {
  return (state & STATE_BRIEF) !== 0 ? LIST_BRIEF : state & PHASE_MASK
}

/** Seconds that a flow of this phase, or in this list, may be silent. */
export function phaseSeconds(phase: number): number {
  if (phase === PHASE_ESTABLISHED) return ESTABLISHED_SECONDS
  if (phase === LIST_BRIEF) return BRIEF_SECONDS
  if (phase === PHASE_OPENING) return OPENING_SECONDS
  if (phase === PHASE_CLOSING) return CLOSING_SECONDS
  return phase === PHASE_CLOSED ? CLOSED_SECONDS : DATAGRAMS_SECONDS
}

/** The row of this phase that was heard of longest ago, 0 when there is none. */
export function oldestOf(shard: Shard, phase: number): number {
  return shard.head[SHARD_OLDEST + phase]!
}

/** Put a row at the newest end of its list, and count it for its backend. */
function appendFlow(shard: Shard, row: number): void {
  const { head, rows } = shard
  const at = row << FLOW_SHIFT
  const list = listOf(rows[at + FLOW_STATE]!)
  const newest = head[SHARD_NEWEST + list]!
  rows[at + FLOW_NEWER] = 0
  rows[at + FLOW_OLDER] = newest
  if (newest !== 0) rows[(newest << FLOW_SHIFT) + FLOW_NEWER] = row
  else head[SHARD_OLDEST + list] = row
  head[SHARD_NEWEST + list] = row
  head[SHARD_SIZE + list]! += 1
  count(shard, at, list, 1)
}

/** Take a row out of its list. */
function detachFlow(shard: Shard, row: number): void {
  const { head, rows } = shard
  const at = row << FLOW_SHIFT
  const list = listOf(rows[at + FLOW_STATE]!)
  const newer = rows[at + FLOW_NEWER]!
  const older = rows[at + FLOW_OLDER]!
  if (newer !== 0) rows[(newer << FLOW_SHIFT) + FLOW_OLDER] = older
  else head[SHARD_NEWEST + list] = older
  if (older !== 0) rows[(older << FLOW_SHIFT) + FLOW_NEWER] = newer
  else head[SHARD_OLDEST + list] = newer
  head[SHARD_SIZE + list]! -= 1
  count(shard, at, list, -1)
}

/** It was heard of now. */
export function renewFlow(shard: Shard, row: number, nowSeconds: number): void {
  detachFlow(shard, row)
  shard.rows[(row << FLOW_SHIFT) + FLOW_SEEN_SECONDS] = nowSeconds
  appendFlow(shard, row)
}

/** Moves a row out of LIST_BRIEF if its flow has continued. Returns whether it did. */
export function promoteFlow(shard: Shard, row: number): boolean {
  const at = (row << FLOW_SHIFT) + FLOW_STATE
  if ((~shard.rows[at]! & (STATE_BRIEF | STATE_CONTINUED)) !== 0) return false
  detachFlow(shard, row)
  Atomics.and(shard.rows, at, ~STATE_BRIEF)
  appendFlow(shard, row)
  return true
}

/** Another phase begins for it now. */
export function changePhase(shard: Shard, row: number, phase: number, nowSeconds: number): void {
  const { rows } = shard
  const at = row << FLOW_SHIFT
  detachFlow(shard, row)
  rows[at + FLOW_SEEN_SECONDS] = nowSeconds
  // Another worker may add to the bits above the phase meanwhile.
  Atomics.xor(rows, at + FLOW_STATE, (rows[at + FLOW_STATE]! & PHASE_MASK) ^ phase)
  appendFlow(shard, row)
}

/** Its backend has this id now, and it is no orphan. */
export function rebindFlow(shard: Shard, at: number, id: number): void {
  const state = shard.rows[at + FLOW_STATE]!
  count(shard, at, state & PHASE_MASK, -1)
  Atomics.xor(shard.rows, at + FLOW_STATE, (state >>> BACKEND_ID_SHIFT ^ id) << BACKEND_ID_SHIFT | state & STATE_ORPHAN)
  count(shard, at, state & PHASE_MASK, 1)
}

function count(shard: Shard, at: number, phase: number, by: number): void {
  const id = shard.rows[at + FLOW_STATE]! >>> BACKEND_ID_SHIFT
  if (phase === PHASE_ESTABLISHED) shard.active[id]! += by
  else shard.inactive[id]! += by
}
