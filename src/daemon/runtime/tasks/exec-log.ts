// `crun exec` exits with 255 or 1 if it cannot start the command, and so may the command. Only crun's log tells the two
// apart, because the command's output may go anywhere and say anything.
import { closeSync, constants, openSync, readSync } from 'node:fs'

/** asm-generic/fcntl.h */
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY
/** In memory, so that a full disk does not matter. */
const DIRECTORIES = ['/run', '/dev/shm']
const READ_BYTES = 16_384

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
   * Why the command did not start, with Docker's exit code, after which clients try another shell. crun prints the
   * message itself, but not on a terminal.
   */
  startFailure(): Readonly<{ exitCode: number; message: string }> | null {
    const bytes = Buffer.alloc(READ_BYTES)
    const text = bytes.toString('utf8', 0, readSync(this.#fd, bytes, 0, READ_BYTES, 0))
    const [, message] = /^(?:\d\S+: )?(.*(?:executable|chdir).*)/m.exec(text) ?? []
    if (message === undefined) return null
    const isDenied = /(?:Permission denied|not permitted|Is a directory)$/.test(message)
    return { exitCode: isDenied ? EXIT_CANNOT_RUN : EXIT_NOT_FOUND, message }
  }

  close(): void {
    closeSync(this.#fd)
  }
}
