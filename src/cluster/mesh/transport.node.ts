// The mesh over the sockets of the system: one UDP socket and one TCP listener at one address, which
// may be another one later, or not be there yet. A dual-stack node has a second pair for IPv6.
import { createSocket, type Socket as DatagramSocket } from 'node:dgram'
import { once } from 'node:events'
import { familyOf } from '../../base/ip.ts'
import { zeroCounters } from '../swim/context.ts'
import { type MeshAddress, sameAddress } from './address.ts'
import { carry, isCut } from './cables.ts'
import {
  TRANSPORT_COUNTERS, type Exchange, type MeshTransport, type TransportCounters,
  type TransportHandlers,
} from './transport.ts'
import { NodeStreams, type StreamOptions } from './transport-streams.ts'

/** Bursts of a large cluster wait in the kernel; what it allows is net.core.rmem_max. */
const RECEIVE_BUFFER_OCTETS = 2 << 20
/** libuv reads no more datagrams from a socket in one turn of the event loop. */
export const DATAGRAMS_PER_TURN = 32

export type NodeTransportOptions = StreamOptions & Readonly<{
  /** Where to listen, port 0 takes any; null: none yet, so nothing comes and nothing goes. */
  address: MeshAddress | null
  /** Takes datagrams that are not for the mesh; false: it is for the mesh. */
  onOther?: (octets: Uint8Array, from: MeshAddress) => boolean
}>

const NOWHERE: MeshAddress = { host: '0.0.0.0', port: 0 }

type Sockets = Readonly<{ address: MeshAddress; udp: DatagramSocket; streams: NodeStreams }>

export class NodeTransport implements MeshTransport {
  readonly counters: TransportCounters = zeroCounters(TRANSPORT_COUNTERS)
  readonly #options: NodeTransportOptions
  #handlers: TransportHandlers | null = null
  #sockets: Sockets | null = null
  #sockets6: Sockets | null = null
  #isClosed = false
  #datagramsInTurn = 0
  #isBehind = false

  constructor(options: NodeTransportOptions) {
    this.#options = options
  }

  /** Where it listens, once open. */
  get address(): MeshAddress {
    return this.#sockets?.address ?? this.#options.address ?? NOWHERE
  }

  /** The second host of a dual-stack node, while it listens there. */
  get host6(): string | undefined {
    return this.#sockets6?.address.host
  }

  get isListening(): boolean {
    return this.#sockets !== null && !this.#isClosed
  }

  /** Whether the last turn of the event loop has left datagrams in the socket. */
  get isBehind(): boolean {
    return this.#isBehind
  }

  async open(handlers: TransportHandlers): Promise<void> {
    this.#handlers = handlers
    if (this.#options.address !== null) await this.move(this.#options.address)
  }

  /**
   * Listen there from now on, and no longer where it did. Only an open one can.
   * @throws what the system says when the address cannot be had: it listens where it did
   */
  async move(address: MeshAddress): Promise<void> {
    const handlers = this.#handlers
    const before = this.#sockets
    if (handlers === null || this.#isClosed) return
    if (before !== null && sameAddress(before.address, address)) return
    const sockets = await this.#openAt(address, handlers)
    if (this.#isClosed) return closeSockets(sockets)
    this.#sockets = sockets
    if (before !== null) await closeSockets(before)
  }

  /**
   * Listens at an IPv6 host besides the IPv4 one; null stops that. Calls must not overlap.
   * @throws what the system says when the address cannot be had: it then listens on IPv4 only
   */
  async moveIpv6(host: string | null): Promise<void> {
    const before = this.#sockets6
    if (this.#handlers === null || this.#isClosed || host === (before?.address.host ?? null)) return
    this.#sockets6 = null
    if (before !== null) await closeSockets(before)
    if (host === null) return
    const sockets = await this.#openAt({ host, port: this.address.port }, this.#handlers)
    if (this.#isClosed) return closeSockets(sockets)
    this.#sockets6 = sockets
  }

  /** Accepts streams at a second host too, until the next move; null stops that. */
  listenAlso(host: string | null, onError: (error: Error) => void): void {
    this.#sockets?.streams.listenAlso(host === null ? null : { host, port: this.address.port }, onError)
  }

  send(to: MeshAddress, octets: Uint8Array): void {
    if (this.#isClosed) return
    if (this.#socketsFor(to) === null) return void (this.counters.datagramsFailed += 1)
    this.counters.datagramsOut += 1
    this.counters.datagramOctetsOut += octets.length
    carry(to.host, () => {
      if (this.#isClosed) return
      this.#socketsFor(to)?.udp.send(octets, to.port, to.host, error => {
        if (error !== null) this.counters.datagramsFailed += 1
      })
    })
  }

  exchange(exchange: Exchange): void {
    if (this.#isClosed) return
    const sockets = this.#socketsFor(exchange.to)
    if (sockets !== null) return sockets.streams.exchange(exchange)
    this.counters.exchangesFailed += 1
    setImmediate(() => {
      const what = this.#sockets === null ? 'address' : `IPv${familyOf(exchange.to.host)} address`
      if (!this.#isClosed) this.#handlers?.exchanged(exchange.id, null, `this node has no ${what}`)
    })
  }

  answer(id: number, octets: Uint8Array | null): void {
    this.#sockets?.streams.answer(id, octets)
    this.#sockets6?.streams.answer(id, octets)
  }

  /** An immediate runs after sockets were read; when nothing came by then, nothing was there. */
  whenRead(then: () => void): void {
    setImmediate(() => {
      const before = this.counters.datagramsIn
      setImmediate(() => {
        if (this.counters.datagramsIn === before || this.#isClosed) then()
        else this.whenRead(then)
      })
    })
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await Promise.all([this.#sockets, this.#sockets6].filter(sockets => sockets !== null).map(closeSockets))
  }

  #countDatagram(): void {
    this.#datagramsInTurn += 1
    if (this.#datagramsInTurn === 1 && !this.#isBehind) setImmediate(() => this.#endTurn())
  }

  #endTurn(): void {
    this.#isBehind = this.#datagramsInTurn >= DATAGRAMS_PER_TURN
    this.#datagramsInTurn = 0
    if (this.#isBehind) setImmediate(() => this.#endTurn())
  }

  #socketsFor({ host }: MeshAddress): Sockets | null {
    if (familyOf(host) === familyOf(this.address.host)) return this.#sockets
    return familyOf(host) === 6 ? this.#sockets6 : null
  }

  async #openAt(wanted: MeshAddress, handlers: TransportHandlers): Promise<Sockets> {
    const family = familyOf(wanted.host)
    const udp = createSocket({
      type: `udp${family}`,
      recvBufferSize: RECEIVE_BUFFER_OCTETS,
      // Hosts are literals. Without this each datagram would wait for a turn of the resolver.
      lookup: (host, _, done) => done(null, host, family),
    })
    const streams = new NodeStreams(this.#options, this.counters)
    const { host } = wanted
    try {
      const port = await streams.listen(wanted, handlers)
      await bind(udp, host, port)
      udp.on('error', () => { this.counters.datagramsFailed += 1 })
      udp.on('message', (octets, from) => {
        this.#countDatagram()
        if (isCut(from.address)) return
        this.counters.datagramsIn += 1
        this.counters.datagramOctetsIn += octets.length
        const source = { host: from.address, port: from.port }
        if (this.#options.onOther?.(octets, source) !== true) handlers.datagram(source, octets)
      })
      return { address: { host, port }, udp, streams }
    } catch (error) {
      await closeSockets({ udp, streams })
      throw error
    }
  }
}

async function bind(udp: DatagramSocket, address: string, port: number): Promise<void> {
  const listening = once(udp, 'listening') // first, because bind() may emit it at once
  udp.bind({ address, port, exclusive: true })
  await listening
}

async function closeSockets({ streams, udp }: Pick<Sockets, 'streams' | 'udp'>): Promise<void> {
  const isUdpClosed = new Promise<void>(resolve => { udp.close(resolve) })
  await Promise.all([isUdpClosed, streams.close()])
}
