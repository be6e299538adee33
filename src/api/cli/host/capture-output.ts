// Where captured packets go: a file that is well formed at any moment, or stdout; and until when.
import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs'
import { once } from 'node:events'
import { unwritable } from '../../../base/storage-error.ts'
import { pathBytes } from '../path-bytes.ts'

/** What may wait for a slow reader of stdout. */
const WAITING_OCTETS_MAX = 4 << 20

const STOPS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** Calls `stop` at the first signal that asks for the end. Answers how to stop listening. */
export function onStop(stop: () => void): () => void {
  for (const signal of STOPS) process.on(signal, stop)
  return () => {
    for (const signal of STOPS) process.off(signal, stop)
  }
}

export interface CaptureFile {
  /** Whole blocks only. @throws StorageError names the file, which then ends with the last whole block */
  write(octets: Uint8Array): void
  /** Its reader is so far behind that more should wait. */
  readonly isBehind: boolean
  /** Settles when more may come. */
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

  /** A full disk takes the beginning of a block: readers would call the file damaged. */
  #cut(): void {
    try {
      ftruncateSync(this.#fd, this.#lengthOctets)
    } catch {
      // It is no regular file, and nobody keeps it.
    }
  }
}

/** "17:04:05.123456" in local time, as tcpdump has it. */
export function clockText(micros: number): string {
  const date = new Date(micros / 1000)
  const two = (value: number) => String(value).padStart(2, '0')
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':')
  return `${time}.${String(Math.floor(micros % 1e6)).padStart(6, '0')}`
}
