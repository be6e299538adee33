// Joins the records of one task's log into lines.
import { isUtf8 } from 'node:buffer'
import { endsLine, type LogRecord } from '../../runtime/tasks/log-records.ts'
import type { OutputName } from '../../runtime/tasks/views.ts'

/** A longer line comes in several pieces. As JSON, one piece fits the client's limit for a line. */
export const LINE_BYTES_MAX = 131_072

export type LogLine = Readonly<{
  /** Of its first byte. */
  time: string | null
  stream: OutputName
  /** Without the newline. */
  bytes: Buffer
  /** The line continues in the next piece. */
  isPartial: boolean
}>

type Begun = { time: string | null; parts: Buffer[]; length: number }

export class LineJoiner {
  readonly #begun = new Map<OutputName, Begun>()

  /** The lines that end in these records, which are no longer than LINE_BYTES_MAX. */
  take(records: readonly LogRecord[]): LogLine[] {
    const lines: LogLine[] = []
    for (const record of records) {
      const { stream, time } = record
      const bytes = endsLine(record) ? record.bytes.subarray(0, -1) : record.bytes
      if ((this.#begun.get(stream)?.length ?? 0) + bytes.length > LINE_BYTES_MAX) lines.push(this.#finish(stream, true))
      const begun = this.#begun.get(stream) ?? { time, parts: [], length: 0 }
      this.#begun.set(stream, begun)
      // A copy, so that a line that grows slowly does not keep whole parts of the log in memory.
      begun.parts.push(endsLine(record) ? bytes : Buffer.from(bytes))
      begun.length += bytes.length
      if (endsLine(record)) lines.push(this.#finish(stream, false))
    }
    return lines
  }

  /** What is left without a newline. */
  end(): LogLine[] {
    return [...this.#begun.keys()].map(stream => this.#finish(stream, false))
  }

  #finish(stream: OutputName, isPartial: boolean): LogLine {
    const { parts, time } = this.#begun.get(stream)!
    this.#begun.delete(stream)
    return { time, stream, bytes: parts.length === 1 ? parts[0]! : Buffer.concat(parts), isPartial }
  }
}

/** The fields of a ServiceLogLine that depend on the line. */
export function lineFields({ bytes, isPartial, stream, time }: LogLine) {
  return {
    line: bytes.toString(),
    ...time === null ? {} : { time, stream },
    ...isUtf8(bytes) ? {} : { base64: bytes.toString('base64') },
    ...isPartial ? { isPartial } : {},
  }
}
