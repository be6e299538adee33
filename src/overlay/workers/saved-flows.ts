// Reads the flows that an earlier process left in its file. It may have been killed at any line, and the file may be
// damaged, so no link, list or count is trusted: only rows with a correct checksum are taken.
import { closeSync, fstatSync, readSync } from 'node:fs'
import { preferHugePages } from '../../kernel/io/huge-pages.ts'
import { checkSharedHeader, openExisting, SHARED_CHUNK_BYTES } from '../../kernel/io/shared-file.ts'
import { PROTOCOL_UDP } from '../../wire/ipv4.ts'
import { WORKERS_MAX } from '../../path/steering.ts'
import {
  ADDRESSES_WORDS, addressesOffset, CURSORS, CURSORS_OFFSET, DIRECT_OFFSET, DIRECT_WORDS, ESTABLISHED_SECONDS, FLOW_CHECK, FLOW_FILE_VERSION,
  FLOW_FILE_VERSION_IPV4, FLOW_KIND, FLOW_SEEN_SECONDS, FLOW_SHIFT, FLOW_STATE, FLOW_WORDS, FLOWS_MAX, HEAD_WORDS,
  keptBytes, KIND_IPV6_CLIENT, PHASE_DATAGRAMS, PHASE_MASK, protocolOf, ROWS_OFFSET, SHARD_CAPACITY, SHARD_CLOCK_BASE,
  SHARD_FRESH, STATE_RETIRED,
} from '../../path/conntrack/memory.ts'
import { checkOf, phaseSeconds } from '../../path/conntrack/table.ts'
import { phaseOf } from '../../path/conntrack/tracking.ts'

export type SavedShard = Readonly<{
  /** The marks of direct conversations. Damage to them is harmless. */
  direct: Int32Array
  /** The cursors, then their marks. */
  cursors: Int32Array
  rows: Int32Array<ArrayBuffer>
  /** Empty if no flow has an IPv6 client. */
  addresses: Int32Array<ArrayBuffer>
  /** Offsets of the valid rows, oldest first. Their FLOW_SEEN_SECONDS has been replaced by their age. */
  order: Int32Array
  damaged: number
}>

/**
 * @param nowSeconds of CLOCK_MONOTONIC
 * @returns no shards if there is no file
 * @throws Error with the reason why the whole file is unusable
 */
export function readSavedFlows(path: string, nowSeconds: number): SavedShard[] {
  const fd = openExisting(path, 'r')
  if (fd === undefined) return []
  // Not mapped: reading a hole of a mapping needs space, which a full file system does not have.
  const read = (offset: number, count: number): Int32Array<ArrayBuffer> => {
    const words = new Int32Array(count)
    preferHugePages(words.buffer)
    readSync(fd, words, 0, words.byteLength, SHARED_CHUNK_BYTES + offset)
    return words
  }
  try {
    const isIpv4Only = checkSharedHeader(fd, { version: FLOW_FILE_VERSION_IPV4 }) === undefined
    const mismatch = isIpv4Only ? undefined : checkSharedHeader(fd, { version: FLOW_FILE_VERSION })
    if (mismatch !== undefined) throw new Error(mismatch)
    const capacity = read(0, HEAD_WORDS)[SHARD_CAPACITY]!
    const bytes = isIpv4Only ? addressesOffset(capacity) : keptBytes(capacity)
    const workers = (fstatSync(fd).size - SHARED_CHUNK_BYTES) / bytes
    if (!Number.isInteger(workers) || workers < 1 || workers > WORKERS_MAX || capacity < 1
      || (capacity - 1) * workers >= FLOWS_MAX) throw new Error('its size does not match its capacity')
    return Array.from({ length: workers }, (_, worker) => {
      const offset = worker * bytes
      const head = read(offset, HEAD_WORDS)
      const used = head[SHARD_FRESH]!
      if (used < 0 || used > capacity) throw new Error('its row count is damaged')
      const rows = read(offset + ROWS_OFFSET, (used + 1) * FLOW_WORDS)
      const addresses = isIpv4Only || !hasIpv6Client(rows) ? new Int32Array(0)
        : read(offset + addressesOffset(capacity), (used + 1) * ADDRESSES_WORDS)
      const { damaged, valid } = checkRows({ rows, addresses }, nowSeconds - head[SHARD_CLOCK_BASE]!)
      const cursors = read(offset + CURSORS_OFFSET, 2 * CURSORS)
      return { direct: read(offset + DIRECT_OFFSET, DIRECT_WORDS), cursors, rows, addresses, order: oldestFirst(rows, valid), damaged }
    })
  } finally {
    closeSync(fd)
  }
}

function hasIpv6Client(rows: Int32Array): boolean {
  for (let at = FLOW_KIND; at < rows.length; at += FLOW_WORDS) if ((rows[at]! & KIND_IPV6_CLIENT) !== 0) return true
  return false
}

/** @returns the offsets of the rows that are intact and have not expired, and the number of damaged rows */
function checkRows(saved: Pick<SavedShard, 'addresses' | 'rows'>,
  nowSeconds: number): { valid: Int32Array; damaged: number } {
  const { rows } = saved
  const valid = new Int32Array(rows.length >> FLOW_SHIFT)
  let count = 0
  let damaged = 0
  for (let at = FLOW_WORDS; at < rows.length; at += FLOW_WORDS) {
    if (rows[at + FLOW_CHECK] === 0) continue
    const state = rows[at + FLOW_STATE]!
    // The worker that owned the row may not have followed what another one noted.
    const phase = phaseOf(state)
    const age = nowSeconds - rows[at + FLOW_SEEN_SECONDS]!
    if (rows[at + FLOW_CHECK] !== checkOf(saved, at) || age < -2
      || (phase === PHASE_DATAGRAMS) !== (protocolOf(rows[at + FLOW_KIND]!) === PROTOCOL_UDP)) damaged += 1
    else if (age < phaseSeconds(phase) && (state & STATE_RETIRED) === 0) {
      rows[at + FLOW_STATE] = state & ~PHASE_MASK | phase
      rows[at + FLOW_SEEN_SECONDS] = Math.max(0, age) // both clocks are rounded
      valid[count++] = at
    }
  }
  return { valid: valid.subarray(0, count), damaged }
}

/** A counting sort. */
function oldestFirst(rows: Int32Array, valid: Int32Array): Int32Array {
  const ends = new Int32Array(ESTABLISHED_SECONDS)
  const order = new Int32Array(valid.length)
  for (let n = 0; n < valid.length; n++) ends[rows[valid[n]! + FLOW_SEEN_SECONDS]!]! += 1
  for (let age = ends.length - 2; age >= 0; age--) ends[age]! += ends[age + 1]!
  for (let n = valid.length - 1; n >= 0; n--) order[--ends[rows[valid[n]! + FLOW_SEEN_SECONDS]!]!] = valid[n]!
  return order
}
