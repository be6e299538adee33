// A file of JSON lines that several processes append to and follow: a daemon, its standby and the next daemon.
import { appendFileSync, closeSync, constants, fstatSync, openSync, readSync, renameSync, rmSync,
  writeFileSync } from 'node:fs'

/** The file is rewritten when it has twice its initial size, plus this. */
const SLACK_BYTES = 1 << 20

/** Every method throws the errors of the file system. */
export class Journal<Entry> {
  readonly #path: string
  readonly #snapshot: () => readonly Entry[]
  #fd: number | null = null
  #readBytes = 0
  #initialBytes = 0

  /** @param snapshot entries that replace all those that were read or appended */
  constructor(path: string, snapshot: () => readonly Entry[]) {
    this.#path = path
    this.#snapshot = snapshot
  }

  /** The entries since the last call, including this process's own. After a rewrite by another process, all of them. */
  read(): Entry[] {
    if (this.#fd === null && !this.#open()) return []
    const { nlink, size } = fstatSync(this.#fd!)
    const entries = parse<Entry>(this.#readLines(size))
    if (nlink > 0) return entries
    this.close()
    return [...entries, ...this.read()]
  }

  /** Call read() first. The snapshot must already reflect the entries. */
  append(entries: readonly Entry[]): void {
    if (this.#fd === null || this.#readBytes > 2 * this.#initialBytes + SLACK_BYTES) return this.#rewrite()
    appendFileSync(this.#path, format(entries), { mode: 0o600 })
  }

  remove(): void {
    this.close()
    rmSync(this.#path, { force: true })
  }

  close(): void {
    if (this.#fd !== null) closeSync(this.#fd)
    this.#fd = null
  }

  #open(): boolean {
    try {
      this.#fd = openSync(this.#path, constants.O_RDONLY)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
      throw error
    }
    this.#readBytes = this.#initialBytes = 0
    return true
  }

  #readLines(sizeBytes: number): string {
    if (sizeBytes <= this.#readBytes) return ''
    const bytes = Buffer.alloc(sizeBytes - this.#readBytes)
    readSync(this.#fd!, bytes, 0, bytes.length, this.#readBytes)
    const end = bytes.lastIndexOf('\n') + 1
    this.#readBytes += end
    return bytes.toString('utf8', 0, end)
  }

  #rewrite(): void {
    const text = format(this.#snapshot())
    const temporary = `${this.#path}.${process.pid}`
    try {
      writeFileSync(temporary, text, { mode: 0o600 })
      renameSync(temporary, this.#path)
    } finally {
      rmSync(temporary, { force: true })
    }
    // Another process may have appended meanwhile.
    if (this.#fd !== null) appendFileSync(this.#path, this.#readLines(fstatSync(this.#fd).size))
    this.close()
    this.#open()
    this.#readBytes = this.#initialBytes = Buffer.byteLength(text)
  }
}

/** The first newline ends a line that a killed process left incomplete. */
function format(entries: readonly unknown[]): string {
  return `\n${entries.map(entry => JSON.stringify(entry)).join('\n')}\n`
}

function parse<Entry>(text: string): Entry[] {
  return text.split('\n').flatMap(line => {
    try {
      return line === '' ? [] : [JSON.parse(line) as Entry]
    } catch {
      return []
    }
  })
}
