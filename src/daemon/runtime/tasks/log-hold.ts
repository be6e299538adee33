// Keeps a log from being rotated past a reader: the copier, and so the task, waits instead. A hold is a file
// PATH.hold-N with "POSITION PID DESCRIPTOR". It counts only while that process has it open, so it ends with the
// daemon.
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import type { Cancel, Clock } from '../../../base/clock.ts'

let holds = 0
/** Holds that wait for their first reader, by the path of the log. */
const reserved = new Map<string, Readonly<{ hold: LogHold; cancel: Cancel }>>()

/**
 * Holds a new log until its first holding reader has finished, so that a small log is not rotated before that reader
 * connects. @param waitMs how long the reader may take to connect
 */
export function reserveHold(logPath: string, clock: Clock, waitMs: number, onRelease: () => void): void {
  const hold = new LogHold(logPath, onRelease)
  reserved.set(logPath, { hold, cancel: clock.after(waitMs, () => takeHold(logPath).release()) })
}

/** The reserved hold of this log, or else a new one. */
export function takeHold(logPath: string): LogHold {
  const { cancel, hold = new LogHold(logPath) } = reserved.get(logPath) ?? {}
  reserved.delete(logPath)
  cancel?.()
  return hold
}

export class LogHold {
  readonly #path: string
  readonly #onRelease: () => void
  #fd: number | null = null

  /** Holds all of the log. A disk that takes no file gives no hold, and the reader learns what it misses. */
  constructor(logPath: string, onRelease = () => {}) {
    this.#onRelease = onRelease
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
    this.#onRelease()
  }
}
