// Writes log lines to a descriptor that may be full, closed or slow. The caller always continues, and a line that
// cannot be written is counted.
import { writeSync } from 'node:fs'

/** How long a line waits for a stalled reader, if the descriptor is non-blocking. */
const WAIT_MS = 50
const NAP_MS = 5

type WriteOctets = (octets: Uint8Array) => number

export class LogSink {
  /** The number of lines that were lost or truncated. */
  lost = 0
  readonly #write: WriteOctets
  #isLosing = false
  /** The last line was written without its newline. */
  #isCut = false

  /** @param write returns how many bytes were written, or throws */
  constructor(write: WriteOctets = octets => writeSync(1, octets)) {
    this.#write = write
  }

  write(line: string): void {
    const octets = Buffer.from(this.#isCut ? `\n${line}` : line)
    let at = 0
    // After a lost line, do not wait again for each following one.
    let waitMs = this.#isLosing ? 0 : WAIT_MS
    while (at < octets.length) {
      try {
        at += this.#write(octets.subarray(at))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'EAGAIN' && waitMs > 0) {
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, NAP_MS)
          waitMs -= NAP_MS
          continue
        }
        this.#isLosing = true
        this.#isCut ||= at > 0
        this.lost += 1
        return
      }
    }
    this.#isLosing = false
    this.#isCut = false
  }
}
