// The records of a task's log, one per line, in the format of Kubernetes' CRI, which log shippers read:
//   2026-01-02T03:04:05.123456789Z stdout F text
// "F" marks the end of a line of output. After "P" the line continues in the next record of that stream.
import type { OutputName } from './views.ts'

export const NEWLINE = 0x0a
export const HEADER_BYTES = 40
/** log-writer.ts splits longer lines. */
export const RECORD_BYTES_MAX = HEADER_BYTES + 16_384 + 1
const TIME_LENGTH = 30
const HEADER = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z std(?:out|err) [FP] /y
const FLAG_OFFSET = 38
const PARTIAL_FLAG = 0x50

export type LogRecord = Readonly<{
  /** As logTime() writes it. null: from a log without timestamps. */
  time: string | null
  stream: OutputName
  /** As the task wrote them: with the newline, if they end a line. */
  bytes: Buffer
}>

/** Both ends are included. The times have the form of LogRecord.time. */
export type TimeRange = Readonly<{ since?: string | undefined; until?: string | undefined }>

/** The whole records in `data`, as views of it. Damaged ones are skipped. */
export function parseRecords(data: Buffer): LogRecord[] {
  const records: LogRecord[] = []
  const text = data.toString('latin1')
  for (let at = 0, end = text.indexOf('\n'); end >= 0; at = end + 1, end = text.indexOf('\n', at)) {
    HEADER.lastIndex = at
    if (!HEADER.test(text)) continue
    records.push({
      time: text.slice(at, at + TIME_LENGTH),
      stream: text.startsWith(' stdout', at + TIME_LENGTH) ? 'stdout' : 'stderr',
      bytes: data.subarray(at + HEADER_BYTES, isPartialAt(data, at) ? end : end + 1),
    })
  }
  return records
}

/** The same for a plain log, which has neither timestamps nor streams. */
export function plainRecords(data: Buffer): LogRecord[] {
  const records: LogRecord[] = []
  for (let at = 0; at < data.length;) {
    const end = data.indexOf(NEWLINE, at) + 1 || data.length
    records.push({ time: null, stream: 'stdout', bytes: data.subarray(at, end) })
    at = end
  }
  return records
}

export const isPartialAt = (data: Buffer, recordStart: number): boolean =>
  data[recordStart + FLAG_OFFSET] === PARTIAL_FLAG

export const endsLine = ({ bytes }: Pick<LogRecord, 'bytes'>): boolean => bytes.at(-1) === NEWLINE

/** Output without a timestamp is in every range. */
export function isInRange(time: string | null, { since, until }: TimeRange): boolean {
  return time === null || (since === undefined || time >= since) && (until === undefined || time <= until)
}

export const skippedNote = (bytes: number, task: string): string =>
  `${bytes} bytes of the log of ${task} were rotated out before they were read; raise tasks.logMaxBytes`

export const untimedNote = (task: string): string =>
  `the log of ${task} has no timestamps, so all of it is shown without them`
