// A router on the way to a client of a published port says that an answer is too long for it. The
// kernel gets that, for the answer has an address of the host, and knows of no such connection: so
// it is handed to the packet path, which tells the task.
import type { Family } from '../../../base/ip.ts'
import { TokenBucket } from '../../../base/token-bucket.ts'
import { portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import { hearNarrowPaths } from '../../../kernel/socket/pmtu-errors.ts'
import { ICMP_HEADER_OCTETS } from '../../../wire/icmp.ts'
import { ipv4HeaderOctets, PROTOCOL_TCP, PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import { IPV6_HEADER_OCTETS, IPV6_MTU_MIN_OCTETS, ipv6Upper, PROTOCOL_ICMPV6 } from '../../../wire/ipv6.ts'
import { quotedIsWhole, quotedPortsAt, quotedProtocol } from '../../../wire/rewrite.ts'
import { logIfMissingAddon } from '../../common/missing-addons.ts'
import type { Needs } from '../parts.ts'
import { portKey, type Steered } from './steered-ports.ts'

type Parts = Needs<'log' | 'plane'>

/** So many are handed on in a second; who sends more is no router. */
export const NARROW_PER_SECOND = 100
/** Between two lines in the log about those that were not. */
const TELL_EVERY_MS = 60_000

export class IngressErrors {
  readonly #parts: Parts
  readonly #family: Family
  #ports: ReadonlySet<string> = new Set()
  #close: (() => void) | null = null
  #hasTried = false
  readonly #allowance = new TokenBucket(NARROW_PER_SECOND, NARROW_PER_SECOND)
  #leftOut = 0
  #toldMs = -Infinity

  constructor(parts: Parts, family: Family) {
    this.#parts = parts
    this.#family = family
  }

  /** Listen for these, while there are any. */
  take(published: readonly Steered[]): void {
    const ports = portsOfFamily(published, this.#family)
    this.#ports = new Set(ports.map(portKey))
    if (ports.length === 0) {
      this.#close?.()
      this.#close = null
      this.#hasTried = false
    } else if (!this.#hasTried) this.#open()
  }

  #open(): void {
    this.#hasTried = true
    try {
      this.#close = hearNarrowPaths(this.#family, packet => this.#hear(packet))
    } catch (error) {
      if (logIfMissingAddon(this.#parts.log, error)) return
      this.#parts.log.warn({ err: error, family: this.#family },
        'cannot receive ICMP errors; path MTU discovery will not work on published ports')
    }
  }

  #hear(packet: Uint8Array): void {
    if (!this.#ports.has(this.#family === 4 ? quotedPort(packet) : quotedPort6(packet))) return
    const nowMs = performance.now()
    if (!this.#allowance.take(nowMs)) return this.#leaveOut(nowMs)
    this.#parts.plane.datapath.tellError(this.#family === 4 ? packet : withIpv6Header(packet))
  }

  #leaveOut(nowMs: number): void {
    this.#leftOut += 1
    if (nowMs - this.#toldMs < TELL_EVERY_MS) return
    this.#toldMs = nowMs
    this.#parts.log.warn({ leftOut: this.#leftOut, perSecond: NARROW_PER_SECOND },
      'rate limit reached; some ICMP fragmentation-needed errors are not forwarded to tasks')
  }
}

/** "8080/tcp": from which port the packet came that an ICMP error quotes; '' when it shows none. */
export function quotedPort(packet: Uint8Array): string {
  const view = new DataView(packet.buffer, packet.byteOffset, packet.length)
  const header = ipv4HeaderOctets(view, 0, packet.length)
  if (header < 0 || packet.length < header + ICMP_HEADER_OCTETS
    || !quotedIsWhole(view, header, packet.length - header)) return ''
  const protocol = quotedProtocol(view, header) === PROTOCOL_TCP ? 'tcp' : 'udp'
  return `${view.getUint16(quotedPortsAt(view, header))}/${protocol}`
}

/** As quotedPort(), for an ICMPv6 message without its IPv6 header. */
export function quotedPort6(message: Uint8Array): string {
  const view = new DataView(message.buffer, message.byteOffset, message.length)
  const payloadBytes = message.length - ICMP_HEADER_OCTETS - IPV6_HEADER_OCTETS
  const upper = payloadBytes < 0 ? -1 : ipv6Upper(view, ICMP_HEADER_OCTETS, payloadBytes)
  const [protocol, portAt] = [upper & 0xff, ICMP_HEADER_OCTETS + (upper >> 8)]
  if ((protocol !== PROTOCOL_TCP && protocol !== PROTOCOL_UDP) || portAt + 2 > message.length) return ''
  return `${view.getUint16(portAt)}/${protocol === PROTOCOL_TCP ? 'tcp' : 'udp'}`
}

/** A raw socket omits the header. The data plane does not read its addresses. */
export function withIpv6Header(message: Uint8Array): Uint8Array {
  const body = message.subarray(0, IPV6_MTU_MIN_OCTETS - IPV6_HEADER_OCTETS)
  const packet = new Uint8Array(IPV6_HEADER_OCTETS + body.length)
  packet.set([0x60, 0, 0, 0, body.length >> 8, body.length & 0xff, PROTOCOL_ICMPV6, 0xff])
  packet.set(body, IPV6_HEADER_OCTETS)
  return packet
}
