// Reads a task's log, from the start or its last lines, and follows it while it grows.
import { watch, type FSWatcher } from 'node:fs'
import { dirname } from 'node:path'
import { type Clock, systemClock } from '../../../base/clock.ts'
import { logTime } from '../../../base/log-time.ts'
import type { OutputName } from './views.ts'
import { readStoredPart } from './log-files.ts'
import { takeHold } from './log-hold.ts'
import {
  endsLine, isInRange, type LogRecord, parseRecords, plainRecords, skippedNote, type TimeRange, untimedNote,
} from './log-records.ts'

const PART_BYTES = 262_144
/** The watch wakes earlier; this is for when there is none, and for what it misses. */
const POLL_MS = 250

type LogReading = TimeRange & Readonly<{
  path: string
  follow: boolean
  /** Only the last lines, counted before the time range is applied; undefined: all. */
  tailLines: number | undefined
  /** The position to start at, instead of `tailLines`. */
  from?: number | undefined
  /** Put the time before each line. */
  timestamps?: boolean
  /** The task waits for this reader before a rotation would remove what it has not read. */
  hold?: boolean
  /** Settles when no more will be written; what is there then is still sent. */
  ended: Promise<unknown>
  /** For a container: settles after `ended`, when its next run begins. That run does not wait for this reader. */
  replaced?: Promise<unknown> | undefined
  /** Stops the reading, which then throws the signal's reason: it is not the end of the log. */
  signal: AbortSignal
}>

/** Output of one stream, or a note on why output is missing or not as requested. */
export type LogOutput = Readonly<{ stream: OutputName; bytes: Buffer }> | Readonly<{ note: string }>

/** What the task wrote, oldest first. Following ends with the task, or when `until` has passed. */
export async function* readTaskLog(reading: LogReading, clock = systemClock): AsyncGenerator<LogOutput, void> {
  const { path, follow, since, signal, tailLines, timestamps = false, until } = reading
  const bell = new Bell(clock)
  let over = false
  const end = () => {
    over = true
    bell.ring()
  }
  reading.ended.then(end, end)
  signal.addEventListener('abort', end, { once: true })
  const watcher = follow ? watchQuietly(dirname(path), bell) : null
  const hold = reading.hold === true ? takeHold(path) : null
  const inLine = new Set<OutputName>()
  let needsTimes = timestamps || since !== undefined || until !== undefined
  let at = reading.from ?? null
  let stopAt = Infinity
  // A slow reader must not take the output of the next run for the rest of this one.
  let runEnd = Infinity
  if (reading.replaced !== undefined) {
    reading.ended.then(async () => runEnd = (await readStoredPart(path, null, 0, 0)).next)
      .then(() => reading.replaced).catch(() => {}).finally(() => hold?.release())
  }
  try {
    while (!signal.aborted) {
      // Asked before reading: what was written until the end is then surely sent.
      const isLast = over || !follow || until !== undefined && logTime(clock.wallMs()) > until
      const leftBytes = runEnd - (at ?? 0)
      if (leftBytes <= 0) break
      const part = await readStoredPart(path, at, tailLines ?? null, Math.min(PART_BYTES, leftBytes))
      at = part.next
      hold?.moveTo(at)
      if (isLast) stopAt = Math.min(stopAt, part.end)
      if (part.skipped > 0) yield { note: skippedNote(Math.min(part.skipped, leftBytes), 'this task') }
      if (at - part.bytes.length >= runEnd) break
      if (part.isPlain && needsTimes) {
        needsTimes = false
        yield { note: untimedNote('this task') }
      }
      const records = (part.isPlain ? plainRecords : parseRecords)(part.bytes)
      yield* joinRecords(records.filter(({ time }) => isInRange(time, reading)), timestamps ? inLine : null)
      if (at >= stopAt) break
      if (at >= part.end) await bell.wait(POLL_MS)
    }
    signal.throwIfAborted()
  } finally {
    watcher?.close()
    hold?.release()
    signal.removeEventListener('abort', end)
  }
}

/**
 * Joins neighboring records of one stream.
 * @param inLine the streams whose current line already has its timestamp; null: no timestamps
 */
function joinRecords(records: readonly LogRecord[], inLine: Set<OutputName> | null): LogOutput[] {
  const runs: { stream: OutputName; parts: Buffer[] }[] = []
  for (const record of records) {
    const { bytes, stream, time } = record
    if (runs.at(-1)?.stream !== stream) runs.push({ stream, parts: [] })
    const { parts } = runs.at(-1)!
    if (inLine !== null && time !== null) {
      if (!inLine.has(stream)) parts.push(Buffer.from(`${time} `))
      if (endsLine(record)) inLine.delete(stream)
      else inLine.add(stream)
    }
    parts.push(bytes)
  }
  return runs.map(({ parts, stream }) => ({ stream, bytes: Buffer.concat(parts) }))
}

/** Null when there is no directory or the kernel has no watch left; then the poll does the work. */
function watchQuietly(path: string, bell: Bell): FSWatcher | null {
  try {
    const watcher = watch(path, { persistent: false }, (_, name) => {
      if (name?.includes('.hold-') !== true) bell.ring()
    })
    watcher.on('error', () => watcher.close())
    return watcher
  } catch {
    return null
  }
}

/** Somebody waits, somebody rings; a ring while nobody waits is kept. */
class Bell {
  readonly #clock: Clock
  #rung = false
  #wake: (() => void) | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  ring(): void {
    this.#rung = true
    this.#wake?.()
  }

  async wait(atMostMs: number): Promise<void> {
    if (!this.#rung) {
      await new Promise<void>(resolve => {
        const cancel = this.#clock.after(atMostMs, resolve)
        this.#wake = () => {
          cancel()
          resolve()
        }
      })
    }
    this.#wake = null
    this.#rung = false
  }
}
