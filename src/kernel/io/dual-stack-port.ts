// hot: the underlay of a dual-stack node: one UDP port for each family
import { isHandle } from './ipv6-vteps.ts'
import { DESTINATIONS_MAX, type Underlay } from './port.ts'
import type { UdpPort } from './udp-port.ts'

export class DualStackPort implements Underlay {
  readonly refused: Float64Array
  readonly refusedOctets: Float64Array
  readonly refusedTrains: Float64Array
  readonly lateErrors: Float64Array
  readonly #ipv4: UdpPort
  readonly #ipv6: UdpPort
  /** By destination. */
  readonly #isIpv6 = new Uint8Array(DESTINATIONS_MAX)

  /** The two ports must share their error counters. */
  constructor(ipv4: UdpPort, ipv6: UdpPort) {
    this.#ipv4 = ipv4
    this.#ipv6 = ipv6
    this.refused = ipv4.refused
    this.refusedOctets = ipv4.refusedOctets
    this.refusedTrains = ipv4.refusedTrains
    this.lateErrors = ipv4.lateErrors
  }

  receive(isSecond?: boolean, isBulk?: boolean): number {
    return (isSecond === true ? this.#ipv6 : this.#ipv4).receive(isSecond, isBulk)
  }

  sourcePortOf(source: number, at: number): number {
    return (isHandle(source) ? this.#ipv6 : this.#ipv4).sourcePortOf(source, at)
  }

  setDestination(destination: number, address: number, port: number): void {
    this.#isIpv6[destination] = isHandle(address) ? 1 : 0
    this.#portOf(destination).setDestination(destination, address, port)
  }

  queue(destination: number, flow: number, tos: number, headAt: number, headBytes: number, bodyAt: number,
    bodyBytes: number): void {
    this.#portOf(destination).queue(destination, flow, tos, headAt, headBytes, bodyAt, bodyBytes)
  }

  flush(): void {
    this.#ipv4.flush()
    this.#ipv6.flush()
  }

  sendSingle(destination: number, flow: number, headAt: number, headBytes: number, bodyAt: number,
    bodyBytes: number): boolean {
    return this.#portOf(destination).sendSingle(destination, flow, headAt, headBytes, bodyAt, bodyBytes)
  }

  queuedBytes(destination: number, flow: number): number {
    return this.#portOf(destination).queuedBytes(destination, flow)
  }

  close(): void {
    this.#ipv4.close() // its sockets include those of IPv6
  }

  #portOf(destination: number): UdpPort {
    return this.#isIpv6[destination] === 0 ? this.#ipv4 : this.#ipv6
  }
}
