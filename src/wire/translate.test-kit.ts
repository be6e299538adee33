// Builds packets of either family from scratch, with none of the code under test. A translation is correct if it equals
// the packet that is built for the other family.

export const TCP = 6
export const UDP = 17

/** The addresses have 4 or 16 bytes. */
export type Ends = Readonly<{ source: Uint8Array; destination: Uint8Array; ports: readonly [number, number] }>
export type Fragment = Readonly<{ offset: number; hasMore: boolean }>
export type Header = Readonly<{
  trafficClass?: number
  hopLimit?: number
  id?: number
  fragment?: Fragment | undefined
  /** IPv4 only. */
  dontFragment?: boolean
  optionWords?: number
  /** IPv6 only: the type of each extension header, and its length in units of 8 bytes. */
  extensions?: readonly (readonly [number, number])[]
}>
export type Transport = Readonly<{ checksum?: 'full' | 'partial' | 'none'; flags?: number; mss?: number; sequence?: number }>

export function concat(...parts: readonly ArrayLike<number>[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts.map(part => Uint8Array.from(part))))
}

export function reversed({ source, destination, ports }: Ends): Ends {
  return { source: destination, destination: source, ports: [ports[1], ports[0]] }
}

const u16 = (value: number): number[] => [value >> 8 & 255, value & 255]
const u32 = (value: number): number[] => [...u16(value >>> 16), ...u16(value)]

export function plainSum(bytes: Uint8Array): number {
  let sum = 0
  for (let i = 0; i < bytes.length; i += 2) {
    sum += bytes[i]! * 256 + (bytes[i + 1] ?? 0)
    if (sum > 0xffff) sum -= 0xffff
  }
  return sum
}

function pseudoHeader({ source, destination }: Ends, protocol: number, bytes: number): Uint8Array {
  return concat(source, destination, u16(protocol), u16(bytes))
}

/** A TCP segment or a UDP datagram. */
export function transport(ends: Ends, protocol: number, payload: Uint8Array, options: Transport = {}): Uint8Array {
  const { checksum = 'full', flags = 0x10, mss, sequence = 1 } = options
  const message = concat(ends.ports.flatMap(u16), protocol === UDP ? [...u16(8 + payload.length), 0, 0]
    : [...u32(sequence), ...u32(1), mss === undefined ? 0x50 : 0x60, flags, 2, 0, 0, 0, 0, 0,
      ...mss === undefined ? [] : [2, 4, ...u16(mss)]], payload)
  const pseudo = pseudoHeader(ends, protocol, message.length)
  const full = 0xffff - plainSum(concat(pseudo, message)) || (protocol === UDP ? 0xffff : 0)
  message.set(u16({ full, partial: plainSum(pseudo), none: 0 }[checksum]), protocol === UDP ? 6 : 16)
  return message
}

export function ipPacket(ends: Ends, protocol: number, body: Uint8Array, header: Header = {}): Uint8Array {
  const { trafficClass = 0, hopLimit = 64, id = 0, fragment, dontFragment = false, optionWords = 0 } = header
  const { offset = 0, hasMore = false } = fragment ?? {}
  if (ends.source.length === 4) {
    const head = concat([0x45 + optionWords, trafficClass], u16(20 + 4 * optionWords + body.length), u16(id),
      u16(+dontFragment << 14 | +hasMore << 13 | offset >> 3), [hopLimit, protocol, 0, 0], ends.source, ends.destination,
      new Uint8Array(4 * optionWords).fill(1))
    head.set(u16(0xffff - plainSum(head)), 10)
    return concat(head, body)
  }
  let next = fragment === undefined ? protocol : 44
  let payload = fragment === undefined ? body : concat([protocol, 0], u16(offset | +hasMore), u32(id), body)
  for (const [type, units] of (header.extensions ?? []).toReversed()) {
    payload = concat([next, units - 1], new Uint8Array(units * 8 - 2), payload)
    next = type
  }
  return concat(u32(6 << 28 | trafficClass << 20), u16(payload.length), [next, hopLimit], ends.source, ends.destination,
    payload)
}

/** An ICMP or ICMPv6 message. @param rest its second word */
export function icmpMessage(ends: Ends, [type, code, rest]: readonly [number, number, number], quote: Uint8Array): Uint8Array {
  const message = concat([type, code, 0, 0], u32(rest), quote)
  const pseudo = ends.source.length === 4 ? [] : pseudoHeader(ends, 58, message.length)
  message.set(u16(0xffff - plainSum(concat(pseudo, message))), 2)
  return message
}
