// The log of one task of a service, read one part at a time.
import { TapmeshError } from '../../../base/errors.ts'
import { LOG_OCTETS_MAX, type Response } from '../../../cluster/rpc/calls.ts'
import { isInRange, parseRecords, plainRecords, skippedNote, untimedNote } from '../../runtime/tasks/log-records.ts'
import { LineJoiner, type LogLine } from './log-lines.ts'
import type { ServiceLogsSpec, ServiceTaskView } from './views.ts'

export type LogPart = Response<'log'>
/** @returns null: the node no longer has the task */
export type ReadPart = (from: number | null, tail: number | null) => Promise<LogPart | null>

export class LogSource {
  readonly task: ServiceTaskView
  /** The log has more than has been read. */
  hasMore = true
  /** Nothing more will be read. */
  isOver = false
  /** The last attempt to read failed. */
  hasFailed = false
  readonly #read: ReadPart
  readonly #spec: ServiceLogsSpec
  readonly #note: (text: string) => void
  readonly #joiner = new LineJoiner()
  /** Newest first. */
  #lines: LogLine[] = []
  #next: number | null = null
  #stopAt = Infinity
  #needsTimes: boolean

  constructor(task: ServiceTaskView, read: ReadPart, spec: ServiceLogsSpec, note: (text: string) => void) {
    this.task = task
    this.#read = read
    this.#spec = spec
    this.#note = note
    this.#needsTimes = spec.since !== undefined || spec.until !== undefined
  }

  /** The oldest line that has been read and not taken. */
  get head(): LogLine | undefined {
    return this.#lines.at(-1)
  }

  take(): LogLine {
    return this.#lines.pop()!
  }

  /** Reads until there is a line, or the log has no more. @param isLast do not wait for later output */
  async fill(isLast: boolean): Promise<void> {
    try {
      do {
        this.#accept(await this.#read(this.#next, this.#spec.tail ?? null), isLast)
      } while (this.hasMore && this.head === undefined)
      this.hasFailed = false
    } catch (error) {
      if (!(error instanceof TapmeshError)) throw error
      if (!this.hasFailed) this.#note(`logs from node ${this.task.node!.name} are unavailable: ${error.message}`)
      this.hasFailed = true
      this.hasMore = false
      this.isOver = isLast
    }
  }

  #accept(part: LogPart | null, isLast: boolean): void {
    const { isOver, next, octets, stored } = part ?? { octets: new Uint8Array(), next: 0, isOver: true }
    const data = Buffer.from(octets.buffer, octets.byteOffset, octets.length)
    const isPlain = stored?.isPlain ?? true
    this.#next = next
    if (isLast && stored !== undefined) this.#stopAt = Math.min(this.#stopAt, stored.end)
    this.hasMore = stored === undefined ? data.length === LOG_OCTETS_MAX : next < Math.min(stored.end, this.#stopAt)
    this.isOver = !this.hasMore && (isOver || isLast)
    const lines: LogLine[] = []
    if (stored !== undefined && stored.skipped > 0) {
      this.#note(skippedNote(stored.skipped, this.task.name))
      lines.push(...this.#joiner.end())
    }
    if (isPlain && data.length > 0 && this.#needsTimes) {
      this.#needsTimes = false
      this.#note(untimedNote(this.task.name))
    }
    this.#lines = lines
      .concat(this.#joiner.take((isPlain ? plainRecords : parseRecords)(data)), this.isOver ? this.#joiner.end() : [])
      .filter(({ time }) => isInRange(time, this.#spec)).reverse()
  }
}
