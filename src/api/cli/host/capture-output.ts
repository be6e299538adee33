// The output of a capture (stdout, or a file that is always well formed), and the signals that end it.
import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs'
import { once } from 'node:events'
import { unwritable } from '../../../base/storage-error.ts'
import { pathBytes } from '../path-bytes.ts'

/** How many bytes may be buffered for a slow reader of stdout. */
const WAITING_OCTETS_MAX = 4 << 20

const STOPS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** Calls `stop` on a termination signal. Returns a function that removes the handlers. */
export function onStop(stop: () => void): () => void {
  for (const signal of STOPS) process.on(signal, stop)
  return () => {
    for (const signal of STOPS) process.off(signal, stop)
  }
}

export interface CaptureFile {
  /**
   * Writes whole blocks only.
   * @throws StorageError with the file's name; the file then ends with the last whole block
   */
  write(octets: Uint8Array): void
  /** The reader is so far behind that the writer should wait. */
  readonly isBehind: boolean
  /** Resolves when more can be written. */
  drained(): Promise<void>
  close(): void
}

/** @param path "-" for stdout */
export function openCaptureFile(path: string): CaptureFile {
  return path === '-' ? STDOUT : new DiskFile(path)
}

const STDOUT: CaptureFile = {
  write: octets => void process.stdout.write(octets),
  get isBehind() {
    return process.stdout.writableLength > WAITING_OCTETS_MAX
  },
  drained: async () => {
    if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain')
  },
  close: () => {},
}

class DiskFile implements CaptureFile {
  readonly isBehind = false
  readonly #path: string
  readonly #fd: number
  #lengthOctets = 0

  constructor(path: string) {
    this.#path = path
    this.#fd = openSync(pathBytes(path), 'w')
  }

  write(octets: Uint8Array): void {
    try {
      for (let at = 0; at < octets.length;) at += writeSync(this.#fd, octets, at)
      this.#lengthOctets += octets.length
    } catch (error) {
      this.#cut()
      throw unwritable(this.#path, error)
    }
  }

  async drained(): Promise<void> {}

  close(): void {
    closeSync(this.#fd)
  }

  /** Removes a block that a full disk accepted only in part, because readers would report the file as damaged. */
  #cut(): void {
    try {
      ftruncateSync(this.#fd, this.#lengthOctets)
    } catch {
      // Not a regular file, so there is no stored data to repair.
    }
  }
}

/** "17:04:05.123456" in local time, as tcpdump prints it. */
export function clockText(micros: number): string {
  const date = new Date(micros / 1000)
  const two = (value: number) => String(value).padStart(2, '0')
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':')
  return `${time}.${String(Math.floor(micros % 1e6)).padStart(6, '0')}`
}
