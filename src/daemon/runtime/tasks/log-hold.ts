// Keeps a log from being rotated past a reader: the copier, and so the task, waits instead. A hold is a file
// PATH.hold-N with "POSITION PID DESCRIPTOR". It counts only while that process has it open, so it ends with the
// daemon.
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'

let holds = 0

export class LogHold {
  readonly #path: string
  #fd: number | null = null

  /** Holds all of the log. A disk that takes no file gives no hold, and the reader is told what it misses. */
  constructor(logPath: string) {
    this.#path = `${logPath}.hold-${holds += 1}`
    try {
      this.#fd = openSync(this.#path, 'w', 0o600)
    } catch {
      return
    }
    this.moveTo(0)
  }

  /** Everything before this position has been read. */
  moveTo(position: number): void {
    if (this.#fd === null) return
    try {
      writeSync(this.#fd, `${String(position).padStart(16, '0')} ${process.pid} ${this.#fd}\n`, 0)
    } catch {
      this.release()
    }
  }

  release(): void {
    if (this.#fd === null) return
    closeSync(this.#fd)
    this.#fd = null
    rmSync(this.#path, { force: true })
  }
}
