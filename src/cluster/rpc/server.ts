// Serves calls over TLS 1.3, on connections that the gossip listener hands over because they begin with a TLS record.
import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls'
import { formatPem } from '../identity/certificates.ts'
import type { Identity } from '../identity/identity.ts'
import { isCut } from '../mesh/cables.ts'
import { ConnectionLimit } from '../mesh/connection-limit.ts'
import { type Call, CALLS } from './calls.ts'
import type { RpcDispatcher } from './dispatcher.ts'
import { LineReader } from './line-reader.ts'
import {
  CONNECTION_TIMEOUT_MS, EXPORTER_LABEL, EXPORTER_OCTETS, LASTING_IDLE_MS, RPC_ALPN, writeLine,
} from './protocol.ts'

/** Of more, the address that has most of them loses one: connection-limit.ts. */
export const JOIN_CONNECTIONS_MAX = 64
const HANDSHAKE_TIMEOUT_MS = 5000

const SERVER_COUNTERS = [
  'accepted', 'full', 'displaced', 'handshakesFailed', 'withoutRequest', 'timedOut', 'answered',
] as const

type RpcServerOptions = Readonly<{
  dispatcher: RpcDispatcher
  identity: Pick<Identity, 'authority' | 'certificate' | 'privateKey'>
  /** There are too many connections, and this address has most of them. */
  onCrowd?: (source: string) => void
  /** For tests. */
  connectionTimeoutMs?: number
}>

export class RpcServer {
  readonly counters: Record<(typeof SERVER_COUNTERS)[number], number>
  readonly #dispatcher: RpcDispatcher
  readonly #timeoutMs: number
  readonly #tls: Server
  readonly #onCrowd: (source: string) => void
  /** By placeOf(), as the seats. */
  readonly #open = new Map<string, Readonly<{ socket: Socket; limit: (ms: number) => void }>>()
  readonly #connections = new ConnectionLimit<string>(JOIN_CONNECTIONS_MAX)

  constructor(options: RpcServerOptions) {
    const { dispatcher, identity, connectionTimeoutMs = CONNECTION_TIMEOUT_MS } = options
    const zeros = SERVER_COUNTERS.map(name => [name, 0] as const)
    this.counters = Object.fromEntries(zeros) as typeof this.counters
    this.#dispatcher = dispatcher
    this.#onCrowd = options.onCrowd ?? (() => {})
    this.#timeoutMs = connectionTimeoutMs
    // It never listens: connections are given to it.
    this.#tls = createServer(tlsOptions(identity), socket => { void this.#serve(socket) })
    this.#tls.on('tlsClientError', (_error, socket) => {
      this.counters.handshakesFailed += 1
      socket.destroy()
    })
  }

  /** Take over a connection, whose octets from the first on are still to be read. */
  accept(socket: Socket): void {
    socket.on('error', () => {})
    const place = placeOf(socket)
    const { crowd, isTaken, loser } = this.#connections.take(
      place, plainAddress(socket.remoteAddress ?? ''))
    if (crowd !== null) this.#onCrowd(crowd)
    if (!isTaken) {
      this.counters.full += 1
      socket.destroy()
      return
    }
    if (loser !== null) {
      this.counters.displaced += 1
      this.#open.get(loser)?.socket.destroy()
    }
    this.counters.accepted += 1
    let timer: NodeJS.Timeout | undefined
    const limit = (ms: number): void => {
      clearTimeout(timer)
      timer = setTimeout(() => {
        this.counters.timedOut += 1
        socket.destroy()
      }, ms)
    }
    this.#open.set(place, { socket, limit })
    limit(this.#timeoutMs)
    socket.on('close', () => {
      clearTimeout(timer)
      if (this.#open.get(place)?.socket !== socket) return
      this.#open.delete(place)
      this.#connections.free(place)
    })
    this.#tls.emit('connection', socket)
  }

  /** Show another certificate from now on. */
  renew(identity: RpcServerOptions['identity']): void {
    this.#tls.setSecureContext(tlsOptions(identity))
  }

  close(): void {
    for (const { socket } of this.#open.values()) socket.destroy()
  }

  async #serve(socket: TLSSocket): Promise<void> {
    socket.on('error', () => {})
    const exporter = socket.exportKeyingMaterial(
      EXPORTER_OCTETS, EXPORTER_LABEL, Buffer.alloc(0))
    const certificate = socket.getPeerX509Certificate()?.raw ?? null
    const source = plainAddress(socket.remoteAddress ?? '')
    const place = placeOf(socket)
    const connection = { source, certificate, exporter }
    const lines = new LineReader(socket, this.#dispatcher.requestBytesMax(connection))
    socket.write(writeLine(this.#dispatcher.hello()))
    for (let isFirst = true; ; isFirst = false) {
      const line = await lines.next()
      if (line === null) {
        if (isFirst) this.counters.withoutRequest += 1
        socket.destroy()
        return
      }
      this.#connections.settle(place)
      if (isCut(source)) return void socket.destroy()
      const answer = await this.#dispatcher.answer(line, connection)
      this.counters.answered += 1
      socket.write(writeLine(answer))
      const call = (CALLS as Record<string, Call>)[answer.type]
      if (call?.isRepeatable !== true) return void socket.end()
      if (call.isLasting === true && !socket.destroyed) this.#open.get(place)?.limit(LASTING_IDLE_MS)
    }
  }
}

function tlsOptions({ authority, certificate, privateKey }: RpcServerOptions['identity']):
  TlsOptions {
  const authorityPem = formatPem(authority.octets)
  return {
    minVersion: 'TLSv1.3',
    ALPNProtocols: [RPC_ALPN],
    // The chain with its root: a joiner knows the root's digest alone.
    cert: formatPem(certificate.octets) + authorityPem,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    ca: authorityPem,
    // Members show theirs, joiners have none: the dispatcher looks at it, by its own clock.
    requestCert: true,
    rejectUnauthorized: false,
    handshakeTimeout: HANDSHAKE_TIMEOUT_MS,
  }
}

/** The same for a connection and for the TLS inside of it. */
function placeOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}

/** "::ffff:10.0.0.1", as sockets for both families say it, is "10.0.0.1". */
function plainAddress(address: string): string {
  return address.startsWith('::ffff:') ? address.slice('::ffff:'.length) : address
}
