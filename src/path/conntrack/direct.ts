// hot: which ports the clients of this node use to talk to a backend directly, so that no balanced flow takes them
//
// A direct conversation has no row: it needs no translation, and must not depend on space in the table or on a timeout.
// It sets two marks, found by hashes that are the same in every process: one for its pair of addresses, one for its
// ports. A false match only gives a balanced flow another source port. The mark of the pair keeps a client with very
// many direct conversations from causing that for all the others.
import { hash3 } from '../hash.ts'
import { DATAGRAMS_SECONDS, DIRECT_PAIR_WORDS, DIRECT_WORDS, type Shard, SHARD_DIRECT_SECONDS } from './memory.ts'
import type { Flows } from './table.ts'

// A mark has two bits: the lower one for the current period, the upper one for the period before.
const MARK_SHIFT = 4
const CURRENT = 0x5555_5555
const PAIR_MARKS = DIRECT_PAIR_WORDS << MARK_SHIFT
const PORT_MARKS = DIRECT_WORDS - DIRECT_PAIR_WORDS << MARK_SHIFT

/** The marks last for at least DATAGRAMS_SECONDS. @param ports as the backend's packets have them */
export function noteDirect(t: Flows, kind: number, backend: number, client: number, ports: number,
  nowSeconds: number): void {
  const { direct, head } = t.own
  if (nowSeconds - head[SHARD_DIRECT_SECONDS]! >= DATAGRAMS_SECONDS) beginPeriod(t.own, nowSeconds)
  setMark(direct, pairMark(kind, backend, client))
  setMark(direct, portMark(kind, backend, client, ports))
}

/** Whether a direct conversation may be using these ports. */
export function isUsedDirectly(t: Flows, kind: number, backend: number, client: number, ports: number): boolean {
  return hasMark(t, pairMark(kind, backend, client)) && hasMark(t, portMark(kind, backend, client, ports))
}

function beginPeriod(shard: Shard, nowSeconds: number): void {
  const { direct, head } = shard
  head[SHARD_DIRECT_SECONDS] = nowSeconds
  for (let n = 0; n < DIRECT_WORDS; n++) direct[n] = (direct[n]! & CURRENT) << 1
}

function pairMark(kind: number, backend: number, client: number): number {
  return hash3(kind, backend, client, 0) & PAIR_MARKS - 1
}

function portMark(kind: number, backend: number, client: number, ports: number): number {
  return PAIR_MARKS + (hash3(kind, backend, client, ports) & PORT_MARKS - 1)
}

/** Atomic, so that the mark is visible to the other workers before this one searches for their flows. */
function setMark(direct: Int32Array, mark: number): void {
  const bit = 1 << (mark << 1)
  if ((direct[mark >> MARK_SHIFT]! & bit) === 0) Atomics.or(direct, mark >> MARK_SHIFT, bit)
}

function hasMark(t: Flows, mark: number): boolean {
  const { shards } = t
  for (let n = 0; n < shards.length; n++) {
    if ((shards[n]!.direct[mark >> MARK_SHIFT]! >> (mark << 1) & 3) !== 0) return true
  }
  return false
}
