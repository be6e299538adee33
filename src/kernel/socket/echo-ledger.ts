// What we asked by ICMP echo, and whether what comes in answers it. Anybody can send ICMP to a
// host, so each request carries a random cookie: a reply without it, or from somebody else, is
// counted and forgotten (RFC 5927 section 4 tells what forged ICMP errors do otherwise).
import { timingSafeEqual } from 'node:crypto'
import { assert } from '../../base/assert.ts'
import { putLast } from '../../base/lru.ts'
import { formatIpv4 } from '../../base/text.ts'
import { complementSum, sumOctets } from '../../wire/checksum.ts'
import {
  ICMP_ECHO_REPLY, ICMP_ECHO_REQUEST, ICMP_FRAGMENTATION_NEEDED_CODE, ICMP_HEADER_OCTETS,
  ICMP_TIME_EXCEEDED, ICMP_UNREACHABLE, icmpCode, icmpIdentifier, icmpMtu, icmpSequence, icmpType,
  ICMPV6_ECHO_REPLY, ICMPV6_ECHO_REQUEST, ICMPV6_PACKET_TOO_BIG, icmpv6Mtu, writeIcmpEcho,
} from '../../wire/icmp.ts'
import {
  IPV4_HEADER_OCTETS, ipv4HeaderOctets, ipv4Protocol, ipv4Source, ipv4TotalOctets, PROTOCOL_ICMP,
} from '../../wire/ipv4.ts'
import {
  IPV6_DESTINATION, IPV6_HEADER_OCTETS, IPV6_MTU_MIN_OCTETS, IPV6_PAYLOAD, ipv6NextHeader, PROTOCOL_ICMPV6,
} from '../../wire/ipv6.ts'
import { octetsOfIp } from '../ip-octets.ts'

const COOKIE_OCTETS = 16
const IPV4_DESTINATION = 16
// RFC 4443 sections 3.1 and 3.3
const ICMPV6_UNREACHABLE = 1
const ICMPV6_TIME_EXCEEDED = 3
const HEADERS_OCTETS = IPV4_HEADER_OCTETS + ICMP_HEADER_OCTETS
/** The shortest IPv4 request: headers and cookie. An IPv6 request is 20 bytes longer. */
export const ECHO_OCTETS_MIN = HEADERS_OCTETS + COOKIE_OCTETS
/** The longest IPv4 packet. */
export const ECHO_OCTETS_MAX = 65_535
/** Requests that are remembered; the oldest is forgotten for a new one. */
export const ECHO_OUTSTANDING_MAX = 4096
/** RFC 791 section 3.2: no hop carries less, so less cannot be a next-hop MTU. */
const HOP_MTU_MIN_OCTETS = 68

/** An answer to the request with this number. */
export type EchoAnswer =
  | Readonly<{ type: 'reply'; sequence: number; rttMs: number }>
  /** A router dropped it. `mtuOctets`: what would pass there, 0 when the router does not say. */
  | Readonly<{ type: 'too-large'; sequence: number; from: string; mtuOctets: number }>
  /** Somebody on the way, or the host itself, says that it cannot be reached. RFC 792. */
  | Readonly<{ type: 'unreachable'; sequence: number; from: string; code: number }>
  | Readonly<{ type: 'expired'; sequence: number; from: string }>

/** Why something that came in is no answer. */
export type EchoRefusal = 'malformed' | 'unknown' | 'forged'

type Outstanding = {
  readonly destination: Buffer
  readonly sizeOctets: number
  readonly cookie: Uint8Array
  sentMs: number
}

export class EchoLedger {
  readonly identifier: number
  readonly #randomOctets: (octets: number) => Uint8Array
  /** By sequence number, oldest first. */
  readonly #outstanding = new Map<number, Outstanding>()
  #forgotten = 0

  /** @param randomOctets unpredictable ones, new at each call */
  constructor(randomOctets: (octets: number) => Uint8Array) {
    this.#randomOctets = randomOctets
    const [high = 0, low = 0] = randomOctets(2)
    this.identifier = (high << 8) | low
  }

  /** Requests that were forgotten unanswered because ECHO_OUTSTANDING_MAX others came after. */
  get forgotten(): number {
    return this.#forgotten
  }

  /**
   * The ICMP message of a request; the kernel puts the IP header before it, and replaces the checksum for IPv6.
   * @param sizeOctets length of the whole packet, ECHO_OCTETS_MIN to ECHO_OCTETS_MAX
   * @param sequence   0 to 65535; an older request with it is forgotten
   */
  request(to: string, sizeOctets: number, sequence: number, nowMs: number): Buffer {
    const destination = octetsOfIp(to)
    const bytes = sizeOctets - headerBytesOf(destination)
    assert(bytes >= ICMP_HEADER_OCTETS + COOKIE_OCTETS && sizeOctets <= ECHO_OCTETS_MAX, 'the echo size is within limits')
    const cookie = this.#randomOctets(COOKIE_OCTETS)
    const request = { destination, sizeOctets, cookie, sentMs: nowMs }
    if (putLast(this.#outstanding, sequence, request, ECHO_OUTSTANDING_MAX)) this.#forgotten += 1
    const message = Buffer.alloc(bytes)
    message.set(cookie, ICMP_HEADER_OCTETS)
    const type = destination.length === 4 ? ICMP_ECHO_REQUEST : ICMPV6_ECHO_REQUEST
    writeIcmpEcho(viewOf(message), 0, type, this.identifier, sequence, message.length)
    return message
  }

  /** It leaves only now: round trips are counted from here. */
  sent(sequence: number, nowMs: number): void {
    const request = this.#outstanding.get(sequence)
    if (request !== undefined) request.sentMs = nowMs
  }

  /** It did not leave. */
  drop(sequence: number): void {
    this.#outstanding.delete(sequence)
  }

  /** @param packet as a raw socket gives it, from the IPv4 header on */
  receive(packet: Buffer, nowMs: number): EchoAnswer | EchoRefusal {
    const view = viewOf(packet)
    const headerOctets = ipv4HeaderOctets(view, 0, packet.length)
    if (headerOctets < 0 || ipv4Protocol(view, 0) !== PROTOCOL_ICMP) return 'malformed'
    const octets = ipv4TotalOctets(view, 0) - headerOctets
    if (octets < ICMP_HEADER_OCTETS) return 'malformed'
    if (complementSum(sumOctets(view, headerOctets, octets, 0)) !== 0) return 'malformed'
    const from = formatIpv4(ipv4Source(view, 0))
    const type = icmpType(view, headerOctets)
    if (type === ICMP_ECHO_REPLY) return this.#reply(view, headerOctets, octets, from, nowMs)
    if (type !== ICMP_UNREACHABLE && type !== ICMP_TIME_EXCEEDED) return 'unknown'
    const sequence = this.#quoted(view, headerOctets + ICMP_HEADER_OCTETS,
      octets - ICMP_HEADER_OCTETS)
    if (typeof sequence !== 'number') return sequence
    const { sizeOctets } = this.#take(sequence)
    if (type === ICMP_TIME_EXCEEDED) return { type: 'expired', sequence, from }
    const code = icmpCode(view, headerOctets)
    if (code !== ICMP_FRAGMENTATION_NEEDED_CODE) {
      return { type: 'unreachable', sequence, from, code }
    }
    const mtuOctets = icmpMtu(view, headerOctets)
    const isPlausible = mtuOctets >= HOP_MTU_MIN_OCTETS && mtuOctets < sizeOctets
    return { type: 'too-large', sequence, from, mtuOctets: isPlausible ? mtuOctets : 0 }
  }

  /** @param message ICMPv6, as a raw socket gives it */
  receive6(message: Buffer, from: string, nowMs: number): EchoAnswer | EchoRefusal {
    const view = viewOf(message)
    if (message.length < ICMP_HEADER_OCTETS) return 'malformed'
    const type = icmpType(view, 0)
    if (type === ICMPV6_ECHO_REPLY) return this.#reply(view, 0, message.length, from, nowMs)
    if (type !== ICMPV6_UNREACHABLE && type !== ICMPV6_PACKET_TOO_BIG && type !== ICMPV6_TIME_EXCEEDED) return 'unknown'
    const at = ICMP_HEADER_OCTETS
    const icmpAt = at + IPV6_HEADER_OCTETS
    // An error quotes as much as fits 1,280 bytes (RFC 4443 section 2.4), so it must have the cookie.
    if (message.length < icmpAt + ICMP_HEADER_OCTETS + COOKIE_OCTETS || view.getUint8(at) >>> 4 !== 6) return 'malformed'
    if (ipv6NextHeader(view, at) !== PROTOCOL_ICMPV6 || icmpType(view, icmpAt) !== ICMPV6_ECHO_REQUEST) return 'unknown'
    const sequence = this.#matchQuote(view, icmpAt, bytesAt(view, at + IPV6_DESTINATION, 16),
      IPV6_HEADER_OCTETS + view.getUint16(at + IPV6_PAYLOAD), true)
    if (typeof sequence !== 'number') return sequence
    const { sizeOctets } = this.#take(sequence)
    if (type === ICMPV6_TIME_EXCEEDED) return { type: 'expired', sequence, from }
    if (type === ICMPV6_UNREACHABLE) return { type: 'unreachable', sequence, from, code: icmpCode(view, 0) }
    const mtu = icmpv6Mtu(view, 0)
    return { type: 'too-large', sequence, from, mtuOctets: mtu >= IPV6_MTU_MIN_OCTETS && mtu < sizeOctets ? mtu : 0 }
  }

  #take(sequence: number): Outstanding {
    const request = this.#outstanding.get(sequence)!
    this.#outstanding.delete(sequence)
    return request
  }

  #reply(view: DataView, at: number, octets: number, from: string,
    nowMs: number): EchoAnswer | EchoRefusal {
    const sequence = icmpSequence(view, at)
    const request = this.#outstanding.get(sequence)
    if (icmpIdentifier(view, at) !== this.identifier || request === undefined) return 'unknown'
    const isOurs = request.destination.equals(octetsOfIp(from)) && icmpCode(view, at) === 0
      && octets === request.sizeOctets - headerBytesOf(request.destination)
      && hasCookie(view, at + ICMP_HEADER_OCTETS, request.cookie)
    if (!isOurs) return 'forged'
    this.#outstanding.delete(sequence)
    return { type: 'reply', sequence, rttMs: Math.max(0, nowMs - request.sentMs) }
  }

  /**
   * Which of our requests an error quotes: RFC 792 asks for the header and 8 octets more, which
   * hold identifier and sequence number; RFC 1812 section 4.3.2.3 for as much as fits, and then the
   * cookie must be right.
   */
  #quoted(view: DataView, at: number, octets: number): number | EchoRefusal {
    if (octets < HEADERS_OCTETS) return 'malformed'
    const headerOctets = (view.getUint8(at) & 0x0f) * 4
    if (view.getUint8(at) >>> 4 !== 4 || headerOctets < IPV4_HEADER_OCTETS
      || octets < headerOctets + ICMP_HEADER_OCTETS) return 'malformed'
    const icmpAt = at + headerOctets
    if (ipv4Protocol(view, at) !== PROTOCOL_ICMP || icmpType(view, icmpAt) !== ICMP_ECHO_REQUEST) return 'unknown'
    return this.#matchQuote(view, icmpAt, bytesAt(view, at + IPV4_DESTINATION, 4), ipv4TotalOctets(view, at),
      octets >= headerOctets + ICMP_HEADER_OCTETS + COOKIE_OCTETS)
  }

  /** The sequence number of the echo request that is quoted at `icmpAt`, if it is ours. */
  #matchQuote(view: DataView, icmpAt: number, destination: Uint8Array, sizeOctets: number, quotesCookie: boolean,
  ): number | EchoRefusal {
    const sequence = icmpSequence(view, icmpAt)
    const request = this.#outstanding.get(sequence)
    if (icmpIdentifier(view, icmpAt) !== this.identifier || request === undefined) return 'unknown'
    const isOurs = request.destination.equals(destination) && sizeOctets === request.sizeOctets
      && (!quotesCookie || hasCookie(view, icmpAt + ICMP_HEADER_OCTETS, request.cookie))
    return isOurs ? sequence : 'forged'
  }
}

function hasCookie(view: DataView, at: number, cookie: Uint8Array): boolean {
  return timingSafeEqual(bytesAt(view, at, COOKIE_OCTETS), cookie)
}

function bytesAt(view: DataView, at: number, length: number): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + at, length)
}

function headerBytesOf(destination: Buffer): number {
  return destination.length === 4 ? IPV4_HEADER_OCTETS : IPV6_HEADER_OCTETS
}

function viewOf(octets: Buffer): DataView {
  return new DataView(octets.buffer, octets.byteOffset, octets.length)
}
