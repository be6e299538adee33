// The streams of the mesh over TCP. Each has a time limit and a limit of octets; those that speak
// TLS are not for the mesh and are given away whole.
import { once } from 'node:events'
import { createConnection, createServer, type Server, type Socket } from 'node:net'
import { familyOf } from '../../base/ip.ts'
import type { MeshAddress } from './address.ts'
import { placeOf, whenWhole } from './cables.ts'
import { ConnectionLimit } from './connection-limit.ts'
import {
  HELD_OCTETS_MAX, HELD_OF_SOURCE_OCTETS_MAX, STREAMS_MAX, type Exchange,
  type ReadMessage, type StreamReading, type TransportCounters,
  type TransportHandlers,
} from './transport.ts'

/** First octet of TLS (RFC 8446 section 5.1, handshake); no message of memberlist begins so. */
const TLS_HANDSHAKE = 0x16
/** From the connection to the last octet of the answer. */
const STREAM_TIMEOUT_MS = 10_000

export type StreamOptions = Readonly<{
  /** Takes a connection that begins with TLS, its first octets put back. Without it: closed. */
  onTls?: (socket: Socket) => void
  streamTimeoutMs?: number
  /** There are too many streams, and this address has most of them. */
  onCrowd?: (source: string) => void
}>

/** What of an unfinished message is in memory. */
type Held = { readonly source: string; octets: number }

/** Shared, because one transport may have several listeners. */
let lastId = 0

export class NodeStreams {
  readonly #options: StreamOptions
  readonly #counters: TransportCounters
  readonly #server: Server
  readonly #asked = new Map<number, Socket>()
  /** Incoming ones, and all that have to be closed at the end. */
  readonly #incoming = new Map<Socket, Held>()
  readonly #connections = new ConnectionLimit<Socket>(STREAMS_MAX)
  readonly #sockets = new Set<Socket>()
  #second: Readonly<{ host: string; server: Server }> | null = null
  #handlers: TransportHandlers | undefined
  /** Receivers identify a member by its source address, and the kernel would prefer a temporary IPv6 address. */
  #source: { localAddress?: string } = {}

  constructor(options: StreamOptions, counters: TransportCounters) {
    this.#options = options
    this.#counters = counters
    this.#server = createServer({ noDelay: true }, socket => this.#accept(socket))
  }

  /** @returns the port, which the system chooses when it is 0 */
  async listen(address: MeshAddress, handlers: TransportHandlers): Promise<number> {
    this.#handlers = handlers
    if (familyOf(address.host) === 6) this.#source = { localAddress: address.host }
    await once(this.#server.listen(address), 'listening')
    this.#server.on('error', () => { this.#counters.streamsFailed += 1 })
    const bound = this.#server.address()
    return typeof bound === 'object' && bound !== null ? bound.port : address.port
  }

  /** Accepts streams at a second address too; null stops that. Repeat the call after `onError`. */
  listenAlso(address: MeshAddress | null, onError: (error: Error) => void): void {
    if (this.#second?.host === address?.host) return
    this.#second?.server.close()
    this.#second = null
    if (address === null || this.#handlers === undefined) return
    const server = createServer({ noDelay: true }, socket => this.#accept(socket))
    this.#second = { host: address.host, server }
    server.listen(address).on('error', error => {
      if (!server.listening && this.#second?.server === server) this.#second = null
      onError(error)
    })
  }

  exchange({ id, to, octets, awaitsAnswer, timeoutMs }: Exchange): void {
    const handlers = this.#handlers
    if (handlers === undefined) return
    this.#counters.exchanges += 1
    const socket = createConnection({ ...placeOf(to.host), ...this.#source, port: to.port, noDelay: true })
    let isDone = false
    const done = (read: ReadMessage | null, reason: string) => {
      if (isDone) return
      isDone = true
      if (reason !== '') this.#counters.exchangesFailed += 1
      handlers.exchanged(id, read, reason)
      socket.destroy()
    }
    this.#watch(socket, timeoutMs, () => done(null, `no response within ${Math.round(timeoutMs)} ms`))
    socket.on('error', error => done(null, error.message))
    socket.on('close', () => done(null, 'connection closed without a response'))
    if (awaitsAnswer) {
      socket.write(octets)
      this.#read(socket, handlers.reader('answerer'), read => done(read, ''))
    } else {
      socket.resume()
      socket.end(octets)
      // The other side closes when it has read all.
      socket.on('end', () => done(null, ''))
    }
  }

  answer(id: number, octets: Uint8Array | null): void {
    const socket = this.#asked.get(id)
    this.#asked.delete(id)
    if (octets === null) socket?.destroy()
    else socket?.end(octets)
  }

  async close(): Promise<void> {
    this.#handlers = undefined
    this.#second?.server.close()
    for (const socket of this.#sockets) socket.destroy()
    await new Promise<void>(resolve => { this.#server.close(() => resolve()) })
  }

  #accept(socket: Socket): void {
    const handlers = this.#handlers
    socket.on('error', () => { this.#counters.streamsFailed += 1 })
    const from = { host: socket.remoteAddress ?? '', port: socket.remotePort ?? 0 }
    if (handlers === undefined || !this.#hasRoom(socket, from.host)) {
      this.#counters.streamsFull += 1
      return void socket.destroy()
    }
    this.#counters.streamsIn += 1
    const id = ++lastId
    this.#incoming.set(socket, { source: from.host, octets: 0 })
    this.#asked.set(id, socket)
    socket.on('close', () => this.#release(id, socket))
    const stopWatching = this.#watch(socket, this.#options.streamTimeoutMs ?? STREAM_TIMEOUT_MS,
      () => { this.#counters.streamsTimedOut += 1 })
    whenWhole(from.host, () => socket.once('data', (first: Buffer) => {
      this.#connections.settle(socket)
      if (first[0] !== TLS_HANDSHAKE) {
        const reader = this.#bounded(socket, handlers.reader('caller'))
        return this.#read(socket, reader, read => handlers.stream(id, from, read), first)
      }
      stopWatching()
      this.#release(id, socket)
      this.#giveAway(socket, first)
    }))
  }

  #hasRoom(socket: Socket, source: string): boolean {
    const { crowd, isTaken, loser } = this.#connections.take(socket, source)
    if (crowd !== null) this.#options.onCrowd?.(crowd)
    if (loser !== null) this.#counters.streamsDisplaced += 1
    loser?.destroy()
    return isTaken
  }

  #release(id: number, socket: Socket): void {
    this.#connections.free(socket)
    this.#incoming.delete(socket)
    this.#asked.delete(id)
  }

  /** Who sends it is not known before it is whole, so only so much of it is held. */
  #bounded(socket: Socket, reader: StreamReading): StreamReading {
    const push = (octets: Uint8Array): ReadMessage | undefined => {
      const own = this.#incoming.get(socket)
      if (own === undefined) return undefined
      own.octets += octets.length
      if (this.#isHeldFull(own.source)) {
        this.#counters.streamsHeldFull += 1
        this.#incoming.delete(socket) // nothing of it is held any more
        this.#connections.free(socket)
        socket.destroy()
        return undefined
      }
      const read = reader.push(octets)
      if (read !== undefined) own.octets = 0
      return read
    }
    return { push, end: () => reader.end() }
  }

  #isHeldFull(source: string): boolean {
    let all = 0
    let ofSource = 0
    for (const held of this.#incoming.values()) {
      all += held.octets
      if (held.source === source) ofSource += held.octets
    }
    return all > HELD_OCTETS_MAX || ofSource > HELD_OF_SOURCE_OCTETS_MAX
  }

  #giveAway(socket: Socket, first: Buffer): void {
    this.#counters.streamsGivenAway += 1
    socket.removeAllListeners()
    // close() still ends it: a connection to an address that is gone would delay a move until it times out.
    socket.once('close', () => this.#sockets.delete(socket))
    if (this.#options.onTls === undefined) return void socket.destroy()
    socket.pause()
    socket.unshift(first)
    this.#options.onTls(socket)
  }

  /** Ends the stream when its time is over. Answers how to stop that. */
  #watch(socket: Socket, timeoutMs: number, onTimeout: () => void): () => void {
    this.#sockets.add(socket)
    const timer = setTimeout(() => {
      onTimeout()
      socket.destroy()
    }, timeoutMs)
    socket.on('close', () => {
      clearTimeout(timer)
      this.#sockets.delete(socket)
    })
    return () => clearTimeout(timer)
  }

  /** One message; what comes after it is ignored. */
  #read(socket: Socket, reader: StreamReading, done: (read: ReadMessage) => void,
    first?: Buffer): void {
    let isDone = false
    const finish = (read: ReadMessage | undefined) => {
      if (isDone || read === undefined) return
      isDone = true
      done(read)
    }
    socket.on('data', (octets: Buffer) => { if (!isDone) finish(reader.push(octets)) })
    socket.on('end', () => finish(reader.end()))
    if (first !== undefined) finish(reader.push(first))
  }
}
