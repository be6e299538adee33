// Appends the output of one task to its log, and rotates it. log-records.ts describes the records, and log-files.ts
// the files. It runs in the log copier, and never waits or throws: output that the disk refuses is counted.
import {
  closeSync, fstatSync, ftruncateSync, openSync, readdirSync, readFileSync, readSync, statSync, unlinkSync, writeSync,
} from 'node:fs'
import { basename, dirname } from 'node:path'
import { getSystemErrorMessage } from 'node:util'
import { logTime } from '../../../base/log-time.ts'
import type { OutputName } from './views.ts'
import { HEADER_BYTES, NEWLINE, parseRecords, RECORD_BYTES_MAX } from './log-records.ts'

/** A rotation waits for the end of the line, but not for more than this. */
export const OVERRUN_BYTES_MAX = 131_072
export const TEXT_BYTES_MAX = RECORD_BYTES_MAX - HEADER_BYTES - 1

/** The current file and one rotated one. */
const FILES_DEFAULT = 2
/** With a limit of one file, the rotated one stays this long, so that followers can read its end. */
export const ROTATED_KEPT_MS = 5000

export class LogWriter {
  readonly #path: string
  readonly #bytesMax: () => number
  readonly #filesMax: number
  #expiry: NodeJS.Timeout | undefined
  /** The position of each file's first byte, oldest first. */
  #starts: number[] = []
  /** Of the last file. */
  #fd: number | null = null
  #size = 0
  #isInLine = false
  #lostBytes = 0
  #lostReason = ''

  /**
   * @param bytesMax the size at which a file is rotated
   * @param filesMax 0: all output is discarded
   */
  constructor(path: string, bytesMax: () => number, filesMax = FILES_DEFAULT) {
    this.#filesMax = filesMax
    this.#path = path
    this.#bytesMax = bytesMax
  }

  write(stream: OutputName, bytes: Buffer): void {
    if (this.#filesMax === 0) return
    const bytesMax = this.#bytesMax()
    if (this.#fd === null) this.#resume()
    if (this.#size < bytesMax) this.#reportLoss()
    const head = `${logTime(Date.now())} ${stream}`
    const text = bytes.toString('latin1')
    let records = ''
    for (let at = 0; at < text.length;) {
      if (this.#size + records.length >= bytesMax + (this.#isInLine ? OVERRUN_BYTES_MAX : 0)) {
        this.#append(records)
        records = ''
        if (this.#fd !== null && this.#size >= bytesMax) this.#open(this.#starts.at(-1)! + this.#size)
      }
      const newline = text.indexOf('\n', at)
      this.#isInLine = newline < 0 || newline - at > TEXT_BYTES_MAX
      const end = this.#isInLine ? at + TEXT_BYTES_MAX : newline + 1
      records += this.#isInLine ? `${head} P ${text.slice(at, end)}\n` : `${head} F ${text.slice(at, end)}`
      at = end
    }
    this.#append(records)
  }

  /** Removes the oldest files. @returns false: a reader still needs one, so the task should wait */
  prune(kept = Math.max(this.#filesMax, FILES_DEFAULT)): boolean {
    while (this.#starts.length > kept) {
      if (this.#isHeld(this.#starts[1]!)) return false
      this.#removeOldest()
    }
    return true
  }

  close(): void {
    this.#reportLoss()
    clearTimeout(this.#expiry)
    this.prune(this.#filesMax)
    this.#closeFile()
  }

  /** Removes the files that a hold has kept beyond the limit; the log's writer may be closed by then. */
  static trim(path: string, filesMax: number | undefined): void {
    const log = new LogWriter(path, () => Infinity, filesMax)
    log.#findFiles()
    log.prune(log.#filesMax)
  }

  #findFiles(): void {
    this.#starts = this.#suffixes(/^-\d{16}$/).toSorted().map(suffix => Number(suffix.slice(1)))
  }

  #resume(): void {
    this.#findFiles()
    this.#open(this.#starts.at(-1) ?? 0)
  }

  /** If it fails, output is dropped: the previous file must not grow without a limit. */
  #open(start: number): void {
    this.#closeFile()
    try {
      this.#fd = openSync(this.#pathOf(start), 'a+', 0o600)
      if (this.#starts.at(-1) !== start) this.#starts.push(start)
      this.#size = fstatSync(this.#fd).size
      // A copier that was killed may have left half a record.
      const last = Buffer.of(NEWLINE)
      if (this.#size > 0) readSync(this.#fd, last, 0, 1, this.#size - 1)
      if (last[0] !== NEWLINE) this.#size += writeSync(this.#fd, '\n')
    } catch (error) {
      this.#lostReason = reasonOf(error)
      this.#closeFile()
    }
    this.prune()
    if (this.#starts.length > this.#filesMax && this.#filesMax < FILES_DEFAULT) this.#expireLater()
  }

  #expireLater(): void {
    clearTimeout(this.#expiry)
    this.#expiry = setTimeout(() => this.prune(this.#filesMax) || this.#expireLater(), ROTATED_KEPT_MS).unref()
  }

  #closeFile(): void {
    attempt(() => this.#fd !== null && closeSync(this.#fd))
    this.#fd = null
    this.#size = 0
  }

  /** Appends whole records. @returns whether all were written */
  #append(records: string): boolean {
    const data = Buffer.from(records, 'latin1')
    const fd = this.#fd
    let done = 0
    if (fd !== null) {
      done = this.#writeWhatFits(fd, data)
      if (done > 0 && data[done - 1] !== NEWLINE) {
        done = data.lastIndexOf(NEWLINE, done - 1) + 1
        attempt(() => ftruncateSync(fd, this.#size + done))
      }
    }
    this.#size += done
    for (const { bytes } of parseRecords(data.subarray(done))) this.#lostBytes += bytes.length
    return done === data.length
  }

  #writeWhatFits(fd: number, data: Buffer): number {
    let done = 0
    while (done < data.length) {
      try {
        done += writeSync(fd, data, done)
      } catch (error) {
        this.#lostReason = reasonOf(error)
        if (this.#starts.length < 2) break
        this.#removeOldest() // new output is worth more than the oldest
      }
    }
    return done
  }

  #reportLoss(): void {
    const lost = this.#lostBytes
    if (lost === 0) return
    const report = `tapmesh: ${lost} bytes of output were lost: ${this.#lostReason}\n`
    this.#lostBytes = this.#append(`${logTime(Date.now())} stderr F ${report}`) ? 0 : lost
  }

  /** Whether a reader still needs what is before this position: see log-hold.ts. */
  #isHeld(position: number): boolean {
    return this.#suffixes(/^\.hold-\d+$/).some(suffix => attempt(() => {
      const hold = this.#path + suffix
      const [readTo = position, pid, fd] = readFileSync(hold, 'utf8').split(' ').map(Number)
      return readTo < position && statSync(`/proc/${pid}/fd/${fd}`).ino === statSync(hold).ino
    }))
  }

  #removeOldest(): void {
    attempt(() => unlinkSync(this.#pathOf(this.#starts.shift()!)))
  }

  #pathOf(start: number): string {
    return `${this.#path}-${String(start).padStart(16, '0')}`
  }

  /** What follows the log's name in the names of its files, where it matches. */
  #suffixes(pattern: RegExp): string[] {
    const base = basename(this.#path)
    return (attempt(() => readdirSync(dirname(this.#path))) ?? []).filter(name => name.startsWith(base))
      .map(name => name.slice(base.length)).filter(suffix => pattern.test(suffix))
  }
}

/** @returns undefined if it throws */
export function attempt<T>(action: () => T): T | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}

/** "No space left on device" */
function reasonOf(error: unknown): string {
  const { errno } = error as NodeJS.ErrnoException
  return errno === undefined ? String(error) : getSystemErrorMessage(errno).replace(/^./, first => first.toUpperCase())
}
