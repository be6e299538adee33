// hot: which row a new connection replaces when its two buckets are full, so that no client can keep the others out
import { PROTOCOL_TCP } from '../../wire/ipv4.ts'
import { OPENING_SECONDS } from '../conntrack/memory.ts'
import { NETWORK_DELTA6, NETWORK_PREFIX6 } from '../fib/image.ts'
import { findNetwork, networkWord, type Tables } from '../fib/tables.ts'
import { groupOwner, ownerOf } from '../shares/owner.ts'
import { countOf, countRow, isDominant, needsSample, startSample, type Tally } from '../shares/tally.ts'
import { BUCKET_SLOTS, CLAIM_SECONDS, CLAIM_TRIES, claimSlot, type Connections, directionOf, fillSlot, firstSlot,
  KEY_FLAGS, KEY_KIND, KEY_LOCAL, KEY_REMOTE, KEY_TASK, LEASE_PROTECTED, NO_CONNECTION, ROW_REPORTED, rowOf,
  tryClaim } from './connections.ts'
import { isIdleDatagram, isPending } from './lifetime.ts'
import { FLAG_IPV6, protocolOfKey } from './packet.ts'
import { EGRESS, type PolicyState, VERDICT_DENIED, VERDICT_MASK } from './state.ts'

/** An owner with at most one row in this many also keeps its idle UDP conversations. */
const TINY_SHARE = 512

// Ranks of rows. The highest is replaced, and of those the one that would expire first.
const KEPT = 0
const OTHER_PENDING = 1
const OTHER_IDLE = 2
const DOMINANT_ESTABLISHED = 3
const DOMINANT_PENDING = 4
const DOMINANT_IDLE = 5
const UNUSED = 6

const REFUSED = -1
const LOST_RACE = -2

/** As addConnection(), for the key of the current packet. */
export function admitConnection(state: PolicyState, tables: Tables, hash: number, direction: number,
  nowSeconds: number): number {
  const { connections } = state
  state.hasEvicted = false
  let slot = isContended(connections, hash, nowSeconds) ? -1 : claimSlot(connections, hash, nowSeconds)
  for (let tries = 0; slot < 0 && tries < CLAIM_TRIES; tries++) {
    slot = claimByShare(state, tables, hash, direction, nowSeconds)
    if (slot === REFUSED) break
  }
  return slot < 0 ? NO_CONNECTION : fillSlot(connections, slot, state.packet.key, hash, direction)
}

/** Whether the guard has a current row in every slot of both buckets. */
function isContended(t: Connections, hash: number, nowSeconds: number): boolean {
  for (let choice = 0; choice < 2; choice++) {
    const first = firstSlot(t, hash, choice)
    for (let slot = first; slot < first + BUCKET_SLOTS; slot++) {
      if (t.slots[2 * slot]! < 0 || t.slots[2 * slot + 1]! >> 1 <= nowSeconds) return false
    }
  }
  return true
}

/** Returns the slot that it has claimed, REFUSED or LOST_RACE. */
function claimByShare(state: PolicyState, tables: Tables, hash: number, direction: number, nowSeconds: number): number {
  const { connections, packet, tally } = state
  if (needsSample(tally, nowSeconds)) sampleConnections(connections, tables, tally, nowSeconds)
  const ownCount = countOf(tally, ownerOfKey(tables, packet.key, 0, direction))
  let best = REFUSED
  let bestRank = KEPT
  let bestLease = 0
  for (let choice = 0; choice < 2; choice++) {
    const first = firstSlot(connections, hash, choice)
    for (let slot = first; slot < first + BUCKET_SLOTS; slot++) {
      const lease = connections.slots[2 * slot + 1]!
      if (bestRank === UNUSED && lease >= bestLease) continue
      const rank = rankOf(state, tables, slot, lease, ownCount, nowSeconds)
      if (rank === KEPT || rank < bestRank || (rank === bestRank && lease >= bestLease)) continue
      best = slot
      bestRank = rank
      bestLease = lease
    }
  }
  if (best === REFUSED) return REFUSED
  if (!tryClaim(connections, best, bestLease, nowSeconds)) return LOST_RACE
  state.hasEvicted = bestRank !== UNUSED && (bestLease & LEASE_PROTECTED) !== 0
  return best
}

/** @param ownCount the count of the new connection's owner */
function rankOf(state: PolicyState, tables: Tables, slot: number, lease: number, ownCount: number,
  nowSeconds: number): number {
  const { connections, packet, tally } = state
  const at = rowOf(slot << 1)
  const secondsLeft = (lease >> 1) - nowSeconds
  const isProtected = (lease & LEASE_PROTECTED) !== 0
  // A conversation of a published UDP port, or a hint. It is evicted, except in a table that others have filled.
  if (!isProtected && secondsLeft > OPENING_SECONDS + CLAIM_SECONDS) {
    if (isDominant(tally, ownCount)) return 4 * tally.counted > 3 * tally.sampled ? KEPT : UNUSED
    return 8 * tally.counted > 7 * tally.sampled ? OTHER_IDLE : UNUSED
  }
  if (secondsLeft <= 0 || (!isProtected && !isPending(connections, at, secondsLeft))) return UNUSED
  // Another worker, whose clock may be ahead, could be writing the row.
  if (secondsLeft <= 2 * CLAIM_SECONDS) return KEPT
  if (!isProtected && !isDominant(tally, tally.largestCount)) return OTHER_PENDING
  const count = countOf(tally, ownerOfSlot(connections, tables, slot))
  const isOfDominant = isDominant(tally, count)
  if (!isProtected) return isOfDominant ? DOMINANT_PENDING : isDominant(tally, ownCount) ? KEPT : OTHER_PENDING
  // Without its row, a revoked connection could return as one in the other direction.
  if ((connections.rows[at + ROW_REPORTED]! & VERDICT_MASK) === VERDICT_DENIED) return KEPT
  // UDP never signals its end, so a high rate of short conversations must recycle its rows.
  if (isIdleDatagram(connections, at, secondsLeft)) {
    if (isOfDominant) return DOMINANT_IDLE
    if (protocolOfKey(packet.key) !== PROTOCOL_TCP && 2 * count >= ownCount && count * TINY_SHARE > tally.sampled)
      return OTHER_IDLE
  }
  return isOfDominant && 2 * ownCount < count ? DOMINANT_ESTABLISHED : KEPT
}

/** Counts established connections by owner. Slots are chosen by a keyed hash, so any range is a random sample. */
export function sampleConnections(t: Connections, tables: Tables, tally: Tally, nowSeconds: number): void {
  const slots = t.buckets * BUCKET_SLOTS
  startSample(tally, slots, nowSeconds)
  for (let slot = 0; slot < tally.sampled; slot++) {
    const lease = t.slots[2 * slot + 1]!
    if ((lease & LEASE_PROTECTED) !== 0 && lease >> 1 > nowSeconds) countRow(tally, ownerOfSlot(t, tables, slot))
  }
}

function ownerOfSlot(t: Connections, tables: Tables, slot: number): number {
  return ownerOfKey(tables, t.rows, rowOf(slot << 1), directionOf(t.slots[2 * slot]!))
}

function ownerOfKey(tables: Tables, words: Int32Array, at: number, direction: number): number {
  const network = findNetwork(tables, words[at + KEY_KIND]! & 0xffffff)
  if (network < 0) return groupOwner(words[at + KEY_TASK]!)
  return ownerOf(tables, network, addressOfKey(tables, network, words, at, direction), words[at + KEY_TASK]!)
}

/** The IPv4 address of the side that sends in this direction; 0 for an IPv6 address that corresponds to none. */
export function addressOfKey(tables: Tables, network: number, words: Int32Array, at: number,
  direction: number): number {
  const address = at + (direction === EGRESS ? KEY_LOCAL : KEY_REMOTE)
  if ((words[at + KEY_FLAGS]! & FLAG_IPV6) === 0) return words[address]!
  for (let n = 0; n < 3; n++) if (words[address + n] !== networkWord(tables, network, NETWORK_PREFIX6 + n)) return 0
  return words[address + 3]! ^ networkWord(tables, network, NETWORK_DELTA6)
}
