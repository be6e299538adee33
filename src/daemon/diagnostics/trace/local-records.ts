// Buffers this node's packet records for clients that poll: this daemon or a manager. A client does not have to end its
// watch, because a watch expires when it is no longer polled.
import { z } from 'zod'
import { type Alarm, makeAlarm } from '../../../base/alarm.ts'
import type { Clock } from '../../../base/clock.ts'
import { LimitError, UsageError } from '../../../base/errors.ts'
import { packetRequest } from '../../../cluster/packets/question.ts'
import type { PacketFilter, PacketRecord } from '../../../path/trace/reader.ts'
import { bpfFault, type BpfInstruction, runBpf } from '../../../wire/bpf.ts'
import { fitsFilter } from '../../../overlay/workers/record-choice.ts'
import type { Watches } from '../../../overlay/workers/watches.ts'

/** Concurrent watches of all clients. */
export const WATCHES_MAX = 16
/** Records that a watch buffers between two polls. Further ones are counted as missed. */
export const RECORDS_WAITING_MAX = 16_384
/** A watch returns at most this many of the newest matching records of the flight recorder. */
export const RECORDS_PAST_MAX = 65_536
/** Records in one response: about 1.6 MiB of JSON. */
export const RESPONSE_RECORDS_MAX = 4096
/** A watch expires when it has not been polled for this long. */
export const WATCH_IDLE_MS = 8000

/** The part of the packet path that supplies the records. */
export type RecordSource = Pick<Watches, 'hasRecorder' | 'read' | 'recent' | 'watch'>

const requestShape = z.strictObject({
  /** The client's name for this watch, which is the same in each request. */
  watch: z.string().regex(/^[0-9a-z-]{1,36}$/),
  ...packetRequest,
  /** Requests only the time: a fast response gives the tightest bound on the clock offset. */
  isForClock: z.boolean().optional(),
  /** Ends the watch. */
  isLast: z.boolean().optional(),
})
export type RecordRequest = Readonly<z.output<typeof requestShape>>

export type RecordResponse = Readonly<{
  records: readonly PacketRecord[]
  /** Records that were overwritten before they were read, or did not fit into the buffer. */
  missed: number
  /** The time of this response, by the same clock as the records. */
  monotonicMs: number
  /** More records are buffered. */
  isFull: boolean
  /** The flight recorder has been read to its end. */
  isOver: boolean
  /** The time of the flight recorder's oldest record; null if it has none. */
  sinceMs: number | null
  hasRecorder: boolean
}>

type Watch = {
  /** Removes its filters from the packet path. */
  end: () => void
  filters: readonly PacketFilter[]
  waiting: PacketRecord[]
  missed: number
  requestedMs: number
  /** The flight recorder has not been read to its end yet. */
  isReading: boolean
  sinceMs: number | null
}

type LocalRecordsParts = Readonly<{
  source: RecordSource
  monotonicMs: () => number
  clock: Clock
}>

export class LocalRecords {
  readonly #parts: LocalRecordsParts
  readonly #alarm: Alarm
  readonly #watches = new Map<string, Watch>()

  constructor(parts: LocalRecordsParts) {
    this.#parts = parts
    this.#alarm = makeAlarm(parts.clock)
  }

  /** The number of active watches. */
  get size(): number {
    return this.#watches.size
  }

  /**
   * Returns the records since the last request for the same watch. The first request starts the watch. A watch that
   * started without filters adopts those of a later request.
   * @throws LimitError if there are already WATCHES_MAX watches, or the packet path has no free filter slots
   */
  poll(request: RecordRequest): RecordResponse {
    const nowMs = this.#parts.monotonicMs()
    const watch = this.#of(request, nowMs)
    watch.requestedMs = nowMs
    if (request.isForClock !== true) this.#parts.source.read()
    const { hasRecorder } = this.#parts.source
    const { missed, sinceMs } = watch
    if (request.isForClock === true) {
      return { records: [], missed: 0, isFull: false, isOver: false, sinceMs, hasRecorder,
        monotonicMs: this.#parts.monotonicMs() }
    }
    const records = watch.waiting.splice(0, RESPONSE_RECORDS_MAX)
    watch.missed = 0
    const isOver = request.past === true && !watch.isReading && watch.waiting.length === 0
    if (isOver || request.isLast === true) this.#end(request.watch)
    return { records, missed, isFull: watch.waiting.length > 0, isOver, sinceMs, hasRecorder,
      monotonicMs: this.#parts.monotonicMs() }
  }

  /** Like poll(), in JSON for another node. @throws UsageError if this release does not support the request */
  async respond(body: unknown): Promise<unknown> {
    const { records, ...rest } = this.poll(parseRequest(body))
    return { ...rest,
      records: records.map(record => ({ ...record, head: Buffer.from(record.head).toString('base64') })) }
  }

  stop(): void {
    for (const name of this.#watches.keys()) this.#end(name)
  }

  #of(request: RecordRequest, nowMs: number): Watch {
    const known = this.#watches.get(request.watch)
    if (known?.filters.length === 0 && request.filters.length > 0) listen(this.#parts.source, request, known)
    if (known !== undefined) return known
    if (this.#watches.size >= WATCHES_MAX) {
      throw new LimitError(
        `this node's limit of ${WATCHES_MAX} concurrent traces and captures is reached; stop one first`,
      )
    }
    const { source } = this.#parts
    const watch: Watch = { end: () => {}, filters: request.filters, waiting: [], missed: 0, requestedMs: nowMs,
      isReading: false, sinceMs: null }
    if (request.past === true) {
      void readPast(source, request, watch)
    } else {
      listen(source, request, watch)
    }
    this.#watches.set(request.watch, watch)
    this.#sweepLater()
    return watch
  }

  #end(name: string): void {
    this.#watches.get(name)?.end()
    this.#watches.delete(name)
    if (this.#watches.size === 0) this.#alarm.clear()
  }

  #sweepLater(): void {
    this.#alarm.set(1000, () => {
      const nowMs = this.#parts.monotonicMs()
      for (const [name, { requestedMs }] of this.#watches) if (nowMs - requestedMs >= WATCH_IDLE_MS) this.#end(name)
      if (this.#watches.size > 0) this.#sweepLater()
    })
  }
}

/** Adds the new filters before removing the old ones, and accepts only their records, so none is lost or duplicated. */
function listen(source: RecordSource, request: RecordRequest, watch: Watch): void {
  const endEarlier = watch.end
  watch.end = source.watch(request.filters, (records, missed) => {
    if (watch.filters === request.filters) take(watch, request, records, missed)
  })
  watch.filters = request.filters
  endEarlier()
}

async function readPast(source: RecordSource, request: RecordRequest, watch: Watch): Promise<void> {
  watch.isReading = true
  const { filters } = request
  const recent = await source.recent(record =>
    matchesRequest(request, record)
    && (filters.length === 0 || filters.some(filter => fitsFilter(filter, record))), RECORDS_PAST_MAX)
  watch.waiting = [...recent.records]
  watch.sinceMs = recent.sinceMs
  watch.isReading = false
}

function take(watch: Watch, request: RecordRequest, records: readonly PacketRecord[], missed: number): void {
  watch.missed += missed
  for (const record of records) {
    if (!matchesRequest(request, record)) continue
    if (watch.waiting.length < RECORDS_WAITING_MAX) watch.waiting.push(record)
    else watch.missed += 1
  }
}

export function matchesRequest({ hops, program }: Pick<RecordRequest, 'hops' | 'program'>,
  record: PacketRecord): boolean {
  const { head, hop, lengthOctets } = record
  if (hops !== undefined && !hops.includes(hop)) return false
  return program === undefined || runBpf(program as readonly BpfInstruction[],
    new DataView(head.buffer, head.byteOffset, head.length), lengthOctets) !== 0
}

function parseRequest(body: unknown): RecordRequest {
  const parsed = requestShape.safeParse(body)
  if (!parsed.success) {
    throw new UsageError(`unsupported packet request: ${parsed.error.issues[0]?.message}; upgrade this node`)
  }
  const fault = parsed.data.program === undefined ? null : bpfFault(parsed.data.program)
  if (fault !== null) throw new UsageError(`the filter program ${fault}`)
  return parsed.data
}
