// The watches on this node's packets: the filters and records of all packet workers, which outlive the workers
// themselves.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { LimitError } from '../../base/errors.ts'
import type { DetailContext } from '../../path/trace/details-reader.ts'
import { type TraceMemory, makeTraceControl, makeTraceRing, CONTROL_ON, ON_RECORDER, RECORD_WORDS, RECORDS_LEAST } from '../../path/trace/memory.ts'
import {
  FILTERS_MAX, lastSpoofed, type PacketFilter, type PacketRecord, type PolicyNames, TraceFilters, TraceReader,
} from '../../path/trace/reader.ts'
import { RecordChoice } from './record-choice.ts'

/** How often the rings are read while there is a watch. */
const READ_MS = 20
/**
 * The records in a ring without a flight recorder: 4 MiB, which the kernel allocates only once there is a watch. They
 * hold 300 ms of 100,000 frames a second, because the main thread may wait that long on a busy machine.
 */
const WATCHED_RECORDS = 32_768
/** How many recorded packets are read without yielding: about 10 ms of work. */
const TURN_RECORDS = 8192

export type TakeRecords = (records: readonly PacketRecord[], missed: number) => void

/** @property sinceMs the time from which the matching records are complete; null if there are no records */
export type Recent = Readonly<{ records: readonly PacketRecord[]; sinceMs: number | null }>

type Watch = Readonly<{ choice: RecordChoice; take: TakeRecords }>

export class Watches {
  /** One for each worker. */
  readonly memories: readonly TraceMemory[]
  readonly hasRecorder: boolean
  readonly #filters: TraceFilters
  readonly #watches = new Set<Watch>()
  #readers: readonly TraceReader[] = []
  #timer: NodeJS.Timeout | undefined
  /** Called when the first watch starts. */
  onFirst: () => void = () => {}
  /** Set before the first watch. The workers start before the policies are known. */
  policyNames: PolicyNames = () => undefined
  detailContext: DetailContext | undefined

  /** @param recorderOctets the memory for the headers of all workers' latest frames; 0 disables the flight recorder */
  constructor(workers: number, recorderOctets: number) {
    const control = makeTraceControl()
    const most = recorderOctets / workers / (RECORD_WORDS * 4)
    const records = recorderOctets === 0 ? WATCHED_RECORDS
      : Math.max(RECORDS_LEAST, 2 ** Math.floor(Math.log2(Math.max(1, most))))
    this.memories = Array.from({ length: workers }, () => ({ control, ring: makeTraceRing(records) }))
    this.hasRecorder = recorderOctets > 0
    if (this.hasRecorder) new Int32Array(control)[CONTROL_ON] = ON_RECORDER
    this.#filters = new TraceFilters(control)
  }

  /**
   * Watches packets until the returned function is called. Without filters, it gets the packets that other nodes trace.
   * @param take called with new records, in order for each worker
   * @throws LimitError if too many filters are in use
   */
  watch(filters: readonly PacketFilter[], take: TakeRecords): () => void {
    if (filters.length > this.#filters.free) {
      throw new LimitError(`this node's limit of ${FILTERS_MAX} packet filters is reached; stop another trace or capture first`)
    }
    if (this.#watches.size === 0) this.#begin()
    const rows = filters.map(filter => this.#filters.add(filter))
    const watch = { choice: new RecordChoice(filters), take }
    this.#watches.add(watch)
    return () => {
      if (!this.#watches.has(watch)) return
      for (const row of rows) this.#filters.remove(row)
      this.read()
      this.#watches.delete(watch)
      if (this.#watches.size === 0) clearInterval(this.#timer)
    }
  }

  /**
   * The last `most` flight recorder records that match `isWanted`, oldest first. There may be millions, so it yields to
   * the event loop while it reads.
   */
  async recent(isWanted: (record: PacketRecord) => boolean, most: number): Promise<Recent> {
    let wanted: PacketRecord[] = []
    let isCut = false
    let sinceMs = Infinity
    for (const [worker, { ring }] of (this.hasRecorder ? this.memories : []).entries()) {
      const reader = new TraceReader(ring, worker, true)
      for (;;) {
        const { missed, records } = reader.read(TURN_RECORDS)
        // A ring that has never been full starts with unwritten entries.
        if (records.length + missed === 0) break
        sinceMs = Math.min(sinceMs, records[0]?.monotonicMs ?? Infinity)
        for (const record of records) if (isWanted(record)) wanted.push(record)
        if (wanted.length > 2 * most) {
          wanted = lastOf(wanted, most)
          isCut = true
        }
        await nextTurn()
      }
    }
    isCut ||= wanted.length > most
    wanted = lastOf(wanted, most)
    return { records: wanted, sinceMs: isCut ? wanted[0]!.monotonicMs : sinceMs === Infinity ? null : sinceMs }
  }

  /** The IP or MAC address for which a frame of this port was last dropped, if that happened within this time. */
  lastSpoofed({ portId, slot }: Readonly<{ portId: number; slot: number }>, withinMs: number): string | null {
    return lastSpoofed(this.memories[0]!.control, slot, portId, Number(process.hrtime.bigint()) / 1e6 - withinMs)
  }

  #begin(): void {
    this.onFirst()
    this.#readers = this.memories.map(({ ring }, worker) =>
      new TraceReader(ring, worker, false, this.policyNames, this.detailContext))
    this.#timer = setInterval(() => this.read(), READ_MS)
    this.#timer.unref()
  }

  /** Delivers new records to all watches. */
  read(): void {
    if (this.#watches.size === 0) return
    for (const reader of this.#readers) {
      const { missed, records } = reader.read()
      if (records.length === 0 && missed === 0) continue
      for (const { choice, take } of this.#watches) {
        const chosen = choice.choose(records)
        if (chosen.length > 0 || missed > 0) take(chosen, missed)
      }
    }
  }
}

function lastOf(records: PacketRecord[], most: number): PacketRecord[] {
  return records.sort((a, b) => a.monotonicMs - b.monotonicMs).slice(-most)
}
