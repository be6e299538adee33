// `crun exec` exits with 255 or 1 if it cannot start the command, and so may the command. Only crun's log distinguishes
// the two, because the command's output may go anywhere and contain anything. crun also logs, in pieces, what is still
// in the command's terminal when it ends, so the caller must show that.
import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'

/** asm-generic/fcntl.h */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY
/** In memory, so that a full disk does not matter. */
const DIRECTORIES = ['/run', '/dev/shm']
/** Far more than a terminal buffers. */
const READ_BYTES_MAX = 1 << 20
/** crun's own messages are JSON, and come first. */
const ENTRIES = /^(?:\{"msg":.*\}\n)*/
/** Each piece of output has a newline added. Most have 255 bytes, and the command's own lines end in "\r\n". */
const PIECE = /([^]{255}|[^]{1,254}?(?<!\r)|[^]{1,254})\n/gy

export const EXIT_CANNOT_RUN = 126
export const EXIT_NOT_FOUND = 127

/** A file without a name, which disappears with this process. */
export class ExecLog {
  readonly #fd: number

  private constructor(fd: number) {
    this.#fd = fd
  }

  /** null: there is no room for it. The command can still run, with the exit codes of crun. */
  static open(): ExecLog | null {
    for (const directory of DIRECTORIES) {
      try {
        return new ExecLog(openSync(directory, O_TMPFILE | constants.O_RDWR, 0o600))
      } catch {
        // Try the next one.
      }
    }
    return null
  }

  get path(): string {
    return `/proc/${process.pid}/fd/${this.#fd}`
  }

  /**
   * The exit code is Docker's if the command did not start; after 126 or 127, clients try another shell. `unshown` is
   * what a terminal still lacks: the end of the output, or crun's error. Without a terminal, crun prints its error itself.
   */
  outcome(exitCode: number): Readonly<{ exitCode: number; unshown: Buffer }> {
    const bytes = Buffer.alloc(Math.min(fstatSync(this.#fd).size, READ_BYTES_MAX))
    // A piece can end within a UTF-8 sequence.
    const text = bytes.toString('latin1', 0, readSync(this.#fd, bytes, 0, bytes.length, 0))
    const [entries = ''] = ENTRIES.exec(text) ?? []
    const error = exitCode === 0 ? undefined : firstError(entries)
    if (error === undefined) {
      return { exitCode, unshown: Buffer.from(text.slice(entries.length).replace(PIECE, '$1'), 'latin1') }
    }
    const unshown = Buffer.from(`${error}\r\n`, 'latin1')
    if (!/executable|chdir/.test(error)) return { exitCode, unshown }
    const isDenied = /(?:Permission denied|not permitted|Is a directory)$/.test(error)
    return { exitCode: isDenied ? EXIT_CANNOT_RUN : EXIT_NOT_FOUND, unshown }
  }

  close(): void {
    closeSync(this.#fd)
  }
}

function firstError(entries: string): string | undefined {
  for (const line of entries.split('\n')) {
    try {
      const { level, msg } = JSON.parse(line) as Readonly<Record<string, unknown>>
      if (level === 'error') return String(msg)
    } catch {
      // The last line is empty, and the command's output can look like an entry.
    }
  }
  return undefined
}
