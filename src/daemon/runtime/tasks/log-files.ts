// The files of a task's log, read as one sequence of bytes.
//
// Records are in PATH-POSITION, where POSITION counts all bytes that the log had before that file. A rotation starts
// a new file and removes the oldest. Nothing is renamed or truncated, so a reader's position stays valid.
// A plain log, as earlier releases write it, is in PATH, and its older part in PATH.1: see log-cutter.ts.
import { type FileHandle, open, readdir } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { errnoName } from '../../../base/storage-error.ts'
import { HEADER_BYTES, isPartialAt, NEWLINE, parseRecords, RECORD_BYTES_MAX } from './log-records.ts'

const CHUNK_BYTES = 65_536
/** The position of the first byte of a plain log's PATH. PATH.1 ends there. */
const PLAIN_START = 2 ** 41
/** A file may be rotated out between listing and opening it. */
const OPEN_TRIES_MAX = 10
const FILES_OPENED_AT_ONCE = 2

export const logPath = (directory: string): string => `${directory}/output.log`

export type StoredPart = Readonly<{
  /** Whole records, or any bytes of a plain log. */
  bytes: Buffer
  /** The position of the next part. */
  next: number
  /** Where the log ends at present. */
  end: number
  /** Bytes between the requested position and this part that have been rotated out. */
  skipped: number
  isPlain: boolean
}>

/** @param from a position; null: the start of the last `tail` lines, or of the log */
export function readStoredPart(path: string, from: number | null, tail: number | null, bytesMax: number,
): Promise<StoredPart> {
  return withFiles(path, async files => {
    const { end, isPlain } = files
    const at = await files.locate(from, tail)
    const data = await files.read(at, bytesMax)
    const isAtEnd = data.length < bytesMax
    // The last record may still be being written. A full part without any record is damage, and is passed.
    const length = isPlain ? data.length : data.lastIndexOf(NEWLINE) + 1 || (isAtEnd ? 0 : data.length)
    const next = at + length
    return { bytes: data.subarray(0, length), next, end: isAtEnd ? next : end, isPlain,
      skipped: from === null || isPlain ? 0 : Math.max(0, at - from) }
  })
}

/**
 * Only what the task wrote, for managers of earlier releases. They take a part shorter than `bytesMax` for the end
 * of the log, so `from` and `next` may lie inside a record.
 */
export function readOutputPart(path: string, from: number | null, tail: number | null, bytesMax: number,
): Promise<{ bytes: Buffer; next: number }> {
  return withFiles(path, async files => {
    let next = await files.locate(from, tail)
    if (files.isPlain) {
      const bytes = await files.read(next, bytesMax)
      return { bytes, next: next + bytes.length }
    }
    const output = Buffer.alloc(bytesMax)
    let length = 0
    for (let at = await files.startOfRecord(next); ;) {
      const data = await files.read(at, CHUNK_BYTES)
      for (const { bytes } of parseRecords(data)) {
        const start = at + bytes.byteOffset - data.byteOffset
        const offset = Math.min(bytes.length, Math.max(0, next - start))
        const copied = bytes.copy(output, length, offset)
        length += copied
        if (length === bytesMax) return { bytes: output, next: start + offset + copied }
      }
      const isAtEnd = data.length < CHUNK_BYTES
      at += data.lastIndexOf(NEWLINE) + 1 || (isAtEnd ? 0 : data.length)
      next = Math.max(next, at)
      if (isAtEnd) return { bytes: output.subarray(0, length), next }
    }
  })
}

type LogFile = Readonly<{ handle: () => Promise<FileHandle>; start: number; end: number }>

/** The files as they were when they were listed. */
class LogFiles {
  readonly #files: readonly LogFile[]
  readonly isPlain: boolean
  readonly start: number
  readonly end: number

  constructor(files: readonly LogFile[], isPlain: boolean) {
    this.#files = files
    this.isPlain = isPlain
    this.start = files[0]?.start ?? 0
    this.end = files.at(-1)?.end ?? 0
  }

  async locate(from: number | null, tail: number | null): Promise<number> {
    if (from === null) return tail === null ? this.start : this.#startOfTail(tail)
    if (this.isPlain && from > this.end) return Math.min(PLAIN_START, this.end) // it was cut
    // Another program has truncated the last file.
    if (from > this.end && this.#files.length > 0) return this.#files.at(-1)!.start
    return Math.max(from, this.start)
  }

  async read(from: number, bytesMax: number): Promise<Buffer> {
    const data = Buffer.alloc(Math.max(0, Math.min(bytesMax, this.end - from)))
    for (const { end, handle, start } of this.#files) {
      const first = Math.max(from, start)
      const length = Math.min(from + data.length, end) - first
      if (length <= 0) continue
      const { bytesRead } = await (await handle()).read(data, first - from, length, first - start)
      // A gap before a later file is passed like any other damage.
      if (bytesRead < length && (this.isPlain || end === this.end)) return data.subarray(0, first - from + bytesRead)
    }
    return data
  }

  async startOfRecord(position: number): Promise<number> {
    const from = Math.max(this.start, position - RECORD_BYTES_MAX)
    return from + (await this.read(from, position - from)).lastIndexOf(NEWLINE) + 1
  }

  /** Reads backwards, and counts the records that end a line. The last record ends one in any case. */
  async #startOfTail(lines: number): Promise<number> {
    let found = 0
    let recordEnd = this.end
    for (let end = this.end; end > this.start; end -= CHUNK_BYTES) {
      const from = Math.max(this.start, end - CHUNK_BYTES)
      const data = await this.read(from, end - from + HEADER_BYTES)
      for (let at = end - from - 1; at >= (from === this.start ? -1 : 0); at -= 1) {
        const recordStart = from + at + 1
        if (at >= 0 && data[at] !== NEWLINE || recordStart === this.end) continue
        if (recordEnd === this.end || this.isPlain || !isPartialAt(data, at + 1)) {
          if (found === lines) return recordEnd
          found += 1
        }
        recordEnd = recordStart
      }
    }
    return this.start
  }
}

/** A log without files is an empty one. */
async function withFiles<T>(path: string, use: (files: LogFiles) => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries += 1) {
    const handles = new Map<string, FileHandle>()
    const handleOf = async (suffix: string): Promise<FileHandle> =>
      handles.get(suffix) ?? handles.set(suffix, await open(path + suffix, 'r')).get(suffix)!
    try {
      const suffixes = await suffixesOf(path)
      const isPlain = suffixes[0] === ''
      if (isPlain) suffixes.reverse()
      const files: LogFile[] = []
      for (const [n, suffix] of suffixes.entries()) {
        const handle = () => handleOf(suffix)
        // A log may have many files. Older ones end where the next starts, and are opened only to be read.
        files.push(n < suffixes.length - FILES_OPENED_AT_ONCE
          ? { handle, start: startOf(suffix), end: startOf(suffixes[n + 1]!) }
          : { handle, ...rangeOf(suffix, (await (await handle()).stat()).size) })
      }
      return await use(new LogFiles(files, isPlain))
    } catch (error) {
      if (errnoName(error) !== 'ENOENT') throw error
      if (tries === OPEN_TRIES_MAX) return await use(new LogFiles([], false))
    } finally {
      await Promise.all([...handles.values()].map(handle => handle.close()))
    }
  }
}

async function suffixesOf(path: string): Promise<string[]> {
  const base = basename(path)
  return (await readdir(dirname(path))).filter(name => name.startsWith(base)).map(name => name.slice(base.length))
    .filter(suffix => /^(?:|\.1|-\d{16})$/.test(suffix)).toSorted()
}

const startOf = (suffix: string): number => Number(suffix.slice(1))

function rangeOf(suffix: string, size: number): Pick<LogFile, 'start' | 'end'> {
  const start = suffix === '' ? PLAIN_START : suffix === '.1' ? PLAIN_START - size : startOf(suffix)
  return { start, end: start + size }
}
