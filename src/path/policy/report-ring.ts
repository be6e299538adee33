// hot: new connections of guarded tasks, passed from a packet worker to the main thread (reports.ts)
//
// Each worker has a ring of records. A connection that equals an unread record only adds to its count, so the reader's
// work depends on the number of distinct peers and ports, not on the rate of connections.
import { hashKey } from './connections.ts'

/** Distinct records that one worker can hold between two reads. */
export const REPORTS_MAX = 4096

export const REPORT_TASK = 0
/** As in the PeerRow, or 0. */
export const REPORT_PEER_NUMBER = 1
/** As KEY_KIND. */
export const REPORT_KIND = 2
export const REPORT_FLAGS = 3
/** Four words. */
export const REPORT_PEER = 4
export const REPORT_DESTINATION_PORT = 8
export const REPORT_DIRECTION = 9
export const REPORT_VERDICT = 10
export const REPORT_POLICY = 11
/** The words so far are as many as hashKey() reads. */
export const REPORT_KEY_WORDS = 12
/** The reader sets it to 0 when it takes the record. */
export const REPORT_COUNT = 12
/** When the last of them was written, as plane.nowMicros. */
export const REPORT_MICROS = 13
export const REPORT_WORDS = 14

export const REPORT_IS_IPV6 = 1
export const REPORT_IS_ENDPOINT = 2
export const REPORT_IS_AMBIGUOUS = 4

/** Numbers of records, which wrap around. */
export const RING_WRITTEN = 0
export const RING_READ = 1
const RING_HEAD_WORDS = 2
const LATEST_SLOTS = 4 * REPORTS_MAX

export type ReportWriter = Readonly<{
  ring: Int32Array
  /** The caller of writeReport() fills it. */
  record: Int32Array
  /** By hash, the number of the latest record. */
  latest: Uint16Array
}>

/** For one worker. */
export function makeReportMemory(): SharedArrayBuffer {
  return new SharedArrayBuffer(4 * (RING_HEAD_WORDS + REPORTS_MAX * REPORT_WORDS))
}

export function makeReportWriter(memory: SharedArrayBuffer): ReportWriter {
  return { ring: new Int32Array(memory), record: new Int32Array(REPORT_KEY_WORDS), latest: new Uint16Array(LATEST_SLOTS) }
}

export function recordAt(number: number): number {
  return RING_HEAD_WORDS + (number & REPORTS_MAX - 1) * REPORT_WORDS
}

/** Returns false if the ring has no room. @param isMinor such records leave half of the ring to the others */
export function writeReport(writer: ReportWriter, seed: number, isMinor: boolean, nowMicros: number): boolean {
  const { latest, record, ring } = writer
  const slot = hashKey(seed, record) & LATEST_SLOTS - 1
  if (addToUnread(ring, recordAt(latest[slot]!), record, nowMicros)) return true
  const written = ring[RING_WRITTEN]!
  if ((written - Atomics.load(ring, RING_READ) | 0) >= (isMinor ? REPORTS_MAX / 2 : REPORTS_MAX)) return false
  const at = recordAt(written)
  for (let n = 0; n < REPORT_KEY_WORDS; n++) ring[at + n] = record[n]!
  ring[at + REPORT_COUNT] = 1
  ring[at + REPORT_MICROS] = nowMicros
  latest[slot] = written
  Atomics.store(ring, RING_WRITTEN, written + 1 | 0)
  return true
}

function addToUnread(ring: Int32Array, at: number, record: Int32Array, nowMicros: number): boolean {
  for (let n = 0; n < REPORT_KEY_WORDS; n++) if (ring[at + n] !== record[n]) return false
  ring[at + REPORT_MICROS] = nowMicros
  const count = ring[at + REPORT_COUNT]!
  return count > 0 && Atomics.compareExchange(ring, at + REPORT_COUNT, count, count + 1 | 0) === count
}
