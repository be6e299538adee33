// Reads files of /proc and /sys/fs/cgroup again and again. A file that stays open takes one system call instead of
// five, and no path lookup.
import { closeSync, openSync, readSync } from 'node:fs'
import { readOrEmpty } from '../../base/read-file.ts'

/** Further files are opened for each read. */
export const COUNTER_FILES_MAX = 4096
/** The kernel returns as many whole lines as fit in a page, so a much shorter result is the last. */
const LAST_READ_BYTES = 3072

/** The text of a file, or "" if it cannot be read. */
export type ReadFile = (path: string) => string

export class CounterFiles {
  readonly #open = new Map<string, { fd: number; isUsed: boolean }>()
  readonly #buffer = Buffer.allocUnsafe(16_384)

  readonly read: ReadFile = path => {
    const known = this.#open.get(path)
    if (known === undefined && this.#open.size >= COUNTER_FILES_MAX) return readOrEmpty(path)
    try {
      const file = known ?? { fd: openSync(path, 'r'), isUsed: true }
      if (known === undefined) this.#open.set(path, file)
      file.isUsed = true
      let text = ''
      for (;;) {
        const lengthBytes = readSync(file.fd, this.#buffer, 0, this.#buffer.length, text.length)
        text += this.#buffer.toString('latin1', 0, lengthBytes)
        if (lengthBytes < LAST_READ_BYTES) return text
      }
    } catch {
      this.#close(path)
      // A new cgroup or process may have the same path.
      return known === undefined ? '' : this.read(path)
    }
  }

  /** Closes the files that were not read since the previous call. An open one can keep a network namespace alive. */
  closeUnused(): void {
    for (const [path, file] of this.#open) {
      if (file.isUsed) file.isUsed = false
      else this.#close(path)
    }
  }

  closeAll(): void {
    for (const path of this.#open.keys()) this.#close(path)
  }

  #close(path: string): void {
    const file = this.#open.get(path)
    if (file !== undefined) closeSync(file.fd)
    this.#open.delete(path)
  }
}
