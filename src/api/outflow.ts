// Writes to a connection with backpressure, and limits the bytes in flight.
import type { Socket } from 'node:net'

/** How much may be buffered for the peer, in addition to the kernel's buffer. */
export const IN_FLIGHT_OCTETS_MAX = 262_144

export class Outflow {
  readonly #socket: Socket
  #waiting: PromiseWithResolvers<void> | null = null

  constructor(socket: Socket) {
    this.#socket = socket
    socket.on('drain', () => this.#goOn()).on('close', () => this.#goOn())
  }

  /** Resolves when more can be written, or when the connection has closed. */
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
