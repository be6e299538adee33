// Keeps the last lines of the log in memory, because `tapmesh report` needs them wherever the log is written.

export class LogTail {
  readonly #lines: string[] = []
  readonly #octetsMax: number
  #octets = 0

  constructor(octetsMax: number) {
    this.#octetsMax = octetsMax
  }

  /** @param line with its newline; one that alone exceeds the limit is not kept */
  add(line: string): void {
    this.#lines.push(line)
    this.#octets += line.length
    let gone = 0
    while (this.#octets > this.#octetsMax) this.#octets -= this.#lines[gone++]!.length
    if (gone > 0) this.#lines.splice(0, gone)
  }

  /** Oldest first. */
  text(): string {
    return this.#lines.join('')
  }
}
