// hot: the connections of guarded tasks: one hash table that all packet workers share, because the two directions of a
// connection may belong to different workers
//
// A connection can be in either of two buckets of eight slots. There are no pointers and no timers: a slot is free once
// its lease has ended. So the memory can be a file that the next process uses as it is, even after kill -9.
import { type SharedMemory, viewShared } from '../../kernel/io/shared-file.ts'
import { hash3 } from '../hash.ts'

/** Change it with the layout or the meaning of any word. */
export const CONNECTION_FILE_VERSION = 1
export const CONNECTIONS_DEFAULT = 262_144
export const CONNECTIONS_MAX = 4_194_304
const PRIVATE_CONNECTIONS = 1024

export const NO_CONNECTION = -1
/**
 * A bit of a hash, and so of a tag: the row only serves to watch flows (watch/observe.ts). It replaces no row of the
 * guard, for which its slot counts as free.
 */
export const GUEST = 1 << 31

// The key of a connection, with which its row starts.
export const KEY_TASK = 0
/** The VNI in the lower 24 bits, then the IP protocol. */
export const KEY_KIND = 1
/** The IP version, and for ICMP what distinguishes a request from a reply: see packet.ts. */
export const KEY_FLAGS = 2
/** The task's port in the upper 16 bits, the peer's in the lower. */
export const KEY_PORTS = 3
/** Four words each. An IPv4 address is followed by zeros. */
export const KEY_LOCAL = 4
export const KEY_REMOTE = 8
export const KEY_WORDS = 12
/** See lifetime.ts. */
export const ROW_PROGRESS = 12
/** For each direction of packets, the verdict in the lowest two bits, and a hash of what it depends on. */
export const ROW_VERDICTS = 13
/** The verdict that was last reported in the lowest two bits, and the session that did it. */
export const ROW_REPORTED = 15
const ROW_SHIFT = 4

const HEAD_SEED = 0
const HEAD_WORDS = 16
/** A bucket is one cache line: a tag and a lease for each slot. */
export const BUCKET_SLOTS = 8
/** A tag is 0, or a hash of the key with this bit set, and the direction of the connection in the lowest bit. */
const TAG_USED = 2
/** A lease is the second in which it ends, times two, plus this bit if only admission.ts may take the slot before. */
export const LEASE_PROTECTED = 1
/** While a row is written. */
export const CLAIM_SECONDS = 10
export const CLAIM_TRIES = 4
/** Subtracted from leases, so that ended rows are replaced first, then guests, then the guard's own. */
const YIELDED_RANK = 1 << 20
const ENDED_RANK = 1 << 21

export type ConnectionMemory = Readonly<{
  /** connectionBytes(capacity) bytes: zeros, or what earlier workers have left. */
  memory: SharedMemory
  capacity: number
  /** CLOCK_MONOTONIC in seconds at time 0 of the workers' clock. */
  clockBase: number
  /** Differs from process to process. Each session reports the connections that it finds once more. */
  session: number
}>

export type Connections = Readonly<{
  seed: number
  buckets: number
  clockBase: number
  session: number
  /** A tag and a lease for each slot. */
  slots: Int32Array
  rows: Int32Array
}>

function bucketsFor(capacity: number): number {
  return Math.ceil(capacity / BUCKET_SLOTS)
}

export function connectionBytes(capacity: number): number {
  return 4 * (HEAD_WORDS + bucketsFor(capacity) * BUCKET_SLOTS * (2 + (1 << ROW_SHIFT)))
}

/** A view of the table, in any thread. */
export function makeConnections(given?: ConnectionMemory): Connections {
  const { capacity = PRIVATE_CONNECTIONS, clockBase = 0, session = 0 } = given ?? {}
  const buffer = viewShared(given?.memory ?? new SharedArrayBuffer(connectionBytes(capacity)))
  const head = new Int32Array(buffer, 0, HEAD_WORDS)
  Atomics.compareExchange(head, HEAD_SEED, 0, Math.random() * 0x7fffffff | 1)
  const buckets = bucketsFor(capacity)
  const slots = new Int32Array(buffer, head.byteLength, 2 * buckets * BUCKET_SLOTS)
  const rows = new Int32Array(buffer, head.byteLength + slots.byteLength, buckets * BUCKET_SLOTS << ROW_SHIFT)
  return { seed: head[HEAD_SEED]!, buckets, clockBase, session, slots, rows }
}

/** A hash of all KEY_WORDS. */
export function hashKey(seed: number, key: Int32Array): number {
  const hash = hash3(hash3(seed, key[0]!, key[1]!, key[2]!), key[3]!, key[4]!, key[5]!)
  return hash3(hash3(hash, key[6]!, key[7]!, key[8]!), key[9]!, key[10]!, key[11]!)
}

export function firstSlot(t: Connections, hash: number, choice: number): number {
  return (choice === 0 ? hash & ~GUEST : hash3(t.seed, hash, 0, 0)) % t.buckets * BUCKET_SLOTS
}

/** The slot of the connection times two, plus its direction; or NO_CONNECTION. */
export function findConnection(t: Connections, key: Int32Array, hash: number, nowSeconds: number): number {
  const { rows, slots } = t
  for (let choice = 0; choice < 2; choice++) {
    const first = firstSlot(t, hash, choice)
    for (let slot = first; slot < first + BUCKET_SLOTS; slot++) {
      const tag = slots[2 * slot]!
      if ((tag | 1) !== (hash | TAG_USED | 1)) continue
      // Only an atomic load keeps arm64 from reading the lease and the row before the tag that published them.
      if (Atomics.load(slots, 2 * slot) !== tag || slots[2 * slot + 1]! >> 1 <= nowSeconds) continue
      let n = 0
      while (n < KEY_WORDS && rows[(slot << ROW_SHIFT) + n] === key[n]) n += 1
      if (n === KEY_WORDS) return slot << 1 | tag & 1
    }
  }
  return NO_CONNECTION
}

/** The offset of a connection's row in `rows`. */
export function rowOf(connection: number): number {
  return connection >> 1 << ROW_SHIFT
}

export function directionOf(connection: number): number {
  return connection & 1
}

/** As findConnection(), for a new row whose other words are zeros. Call renewConnection() next. */
export function addConnection(t: Connections, key: Int32Array, hash: number, direction: number,
  nowSeconds: number): number {
  const slot = claimSlot(t, hash, nowSeconds)
  return slot < 0 ? NO_CONNECTION : fillSlot(t, slot, key, hash, direction)
}

/** As addConnection(), in a slot that has been claimed. */
export function fillSlot(t: Connections, slot: number, key: Int32Array, hash: number, direction: number): number {
  const { rows, slots } = t
  const at = slot << ROW_SHIFT
  Atomics.store(slots, 2 * slot, 0)
  for (let n = 0; n < KEY_WORDS; n++) rows[at + n] = key[n]!
  for (let n = KEY_WORDS; n < 1 << ROW_SHIFT; n++) rows[at + n] = 0
  Atomics.store(slots, 2 * slot, (hash | TAG_USED) & ~1 | direction)
  return slot << 1 | direction
}

/** Takes a slot, or returns -1. The bucket with fewer protected connections is preferred, which keeps them even. */
export function claimSlot(t: Connections, hash: number, nowSeconds: number): number {
  const { slots } = t
  for (let tries = 0; tries < CLAIM_TRIES; tries++) {
    let best = -1
    let bestLease = 0
    let bestScore = 0
    for (let choice = 0; choice < 2; choice++) {
      const first = firstSlot(t, hash, choice)
      let oldest = -1
      let oldestLease = 0
      let oldestRank = 0
      let score = 0
      for (let slot = first; slot < first + BUCKET_SLOTS; slot++) {
        const lease = slots[2 * slot + 1]!
        const hasEnded = lease >> 1 <= nowSeconds
        const isGuest = slots[2 * slot]! < 0
        if (!hasEnded && ((lease & LEASE_PROTECTED) !== 0 || (hash < 0 && !isGuest))) continue
        const isYielded = !hasEnded && isGuest && hash >= 0
        score += hasEnded || isYielded ? BUCKET_SLOTS + 1 : 1
        const rank = isYielded ? lease - YIELDED_RANK : hasEnded ? lease - ENDED_RANK : lease
        if (oldest >= 0 && rank >= oldestRank) continue
        oldestRank = rank
        oldest = slot
        oldestLease = lease
      }
      // Without a free slot, the connection that would end first is replaced.
      const isBetter = score > BUCKET_SLOTS || bestScore > BUCKET_SLOTS || best < 0 ? score > bestScore
        : oldest >= 0 && oldestLease < bestLease
      if (!isBetter) continue
      best = oldest
      bestLease = oldestLease
      bestScore = score
    }
    if (best < 0) return -1
    if (tryClaim(t, best, bestLease, nowSeconds)) return best
  }
  return -1
}

/** Takes the slot, unless another worker has changed its lease. */
export function tryClaim(t: Connections, slot: number, lease: number, nowSeconds: number): boolean {
  const claim = nowSeconds + CLAIM_SECONDS << 1 | LEASE_PROTECTED
  return Atomics.compareExchange(t.slots, 2 * slot + 1, lease, claim) === lease
}

/** The current lease of a connection, for renewConnection(). */
export function leaseOf(t: Connections, connection: number): number {
  return t.slots[connection | 1]!
}

/** Does nothing if another worker has changed the lease, and so perhaps taken the slot, since leaseOf(). */
export function renewConnection(t: Connections, connection: number, before: number, endSeconds: number,
  isProtected: boolean): void {
  const lease = endSeconds << 1 | (isProtected ? LEASE_PROTECTED : 0)
  if (lease !== before) Atomics.compareExchange(t.slots, connection | 1, before, lease)
}

/** As renewConnection(), unless the guard has taken the slot. */
export function renewGuest(t: Connections, connection: number, endSeconds: number): void {
  const lease = Atomics.load(t.slots, connection | 1)
  if ((lease & LEASE_PROTECTED) === 0 && t.slots[connection & ~1]! < 0) renewConnection(t, connection, lease, endSeconds, false)
}

export function removeConnection(t: Connections, connection: number): void {
  renewConnection(t, connection, leaseOf(t, connection), 0, false)
}
