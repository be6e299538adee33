// Writing to a connection at the pace of whoever reads it, with a limit for what is under way.
import type { Socket } from 'node:net'

/** What waits for the other side, besides what the kernel holds for it. */
export const IN_FLIGHT_OCTETS_MAX = 262_144

export class Outflow {
  readonly #socket: Socket
  #waiting: PromiseWithResolvers<void> | null = null

  constructor(socket: Socket) {
    this.#socket = socket
    socket.on('drain', () => this.#goOn()).on('close', () => this.#goOn())
  }

  /** Settles when there is room for more, or nobody is there any more. */
  async write(octets: Uint8Array): Promise<void> {
    if (!this.#socket.writable) return
    if (this.#socket.write(octets) || this.#socket.writableLength < IN_FLIGHT_OCTETS_MAX) return
    this.#waiting ??= Promise.withResolvers()
    await this.#waiting.promise
  }

  #goOn(): void {
    this.#waiting?.resolve()
    this.#waiting = null
  }
}
