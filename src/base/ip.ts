// IP addresses and prefixes of both families, for the control plane. Rows, state and the API carry them as text, and
// the packet path has its own 32-bit form (text.ts).
import { createRequire } from 'node:module'
import { isIPv6 } from 'node:net'
import type ipaddr from 'ipaddr.js'
import { assert } from './assert.ts'
import { UsageError } from './errors.ts'
import { formatIpv4, macOfAddress, tryIpv4 } from './text.ts'

export type Family = 4 | 6
const BITS = { 4: 32, 6: 128 } as const
const ADDRESS_COUNT = { 4: 1n << 32n, 6: 1n << 128n } as const

/** Only IPv6 text needs the library, so most commands never load it. */
const library = (): typeof ipaddr => createRequire(import.meta.url)('ipaddr.js') as typeof ipaddr

export class IpAddress {
  readonly family: Family
  /** Unsigned, 32 or 128 bits. */
  readonly value: bigint

  constructor(family: Family, value: bigint) {
    assert(value >= 0n && value < ADDRESS_COUNT[family], 'the address is within its family')
    this.family = family
    this.value = value
  }

  /** Refuses zones, and the octal, hexadecimal and short forms of IPv4. */
  static tryParse(text: string): IpAddress | null {
    const ipv4 = tryIpv4(text)
    if (ipv4 >= 0) return new IpAddress(4, BigInt(ipv4))
    if (!isIPv6(text) || text.includes('%')) return null
    // The library would read "::1.2.3.4" as "::ffff:1.2.3.4".
    const { parts } = library().IPv6.parse(text.replace(/^::(?=\d+\.)/, '0::'))
    return new IpAddress(6, parts.reduce((value, part) => value << 16n | BigInt(part), 0n))
  }

  plus(offset: number | bigint): IpAddress {
    return new IpAddress(this.family, this.value + BigInt(offset))
  }

  equals(other: IpAddress): boolean {
    return this.family === other.family && this.value === other.value
  }

  /** Negative if this one comes first. IPv4 comes before IPv6. */
  compare(other: IpAddress): number {
    return this.family - other.family || (this.value < other.value ? -1 : this.value > other.value ? 1 : 0)
  }

  /** The canonical form: RFC 5952 for IPv6. */
  toString(): string {
    if (this.family === 4) return formatIpv4(Number(this.value))
    const parts = Array.from({ length: 8 }, (_, n) => Number(this.value >> BigInt(112 - 16 * n) & 0xffffn))
    return new (library().IPv6)(parts).toRFC5952String()
  }

  toJSON(): string {
    return this.toString()
  }
}

/** A subnet, or an address with the length of its subnet, such as 10.0.1.8/24. */
export class Prefix {
  /** As given, including its host bits. */
  readonly address: IpAddress
  readonly length: number
  /** The number of addresses. */
  readonly size: bigint
  readonly first: IpAddress
  readonly last: IpAddress

  constructor(address: IpAddress, length: number) {
    const { family, value } = address
    assert(length >= 0 && length <= BITS[family], 'the prefix length is within its family')
    this.address = address
    this.length = length
    this.size = 1n << BigInt(BITS[family] - length)
    this.first = new IpAddress(family, value - value % this.size)
    this.last = this.first.plus(this.size - 1n)
  }

  static tryParse(text: string): Prefix | null {
    const [, host = '', digits = ''] = /^([^/]+)\/(\d\d?|1\d\d)$/.exec(text) ?? []
    const address = IpAddress.tryParse(host)
    return address === null || Number(digits) > BITS[address.family] ? null : new Prefix(address, Number(digits))
  }

  contains({ family, value }: IpAddress): boolean {
    return family === this.address.family && this.first.value <= value && value <= this.last.value
  }

  /** It is in the subnet, and neither the first nor the last address. */
  hasHost(address: IpAddress): boolean {
    return this.contains(address) && !address.equals(this.first) && !address.equals(this.last)
  }

  overlaps(other: Prefix): boolean {
    return this.length <= other.length ? this.contains(other.first) : other.contains(this.first)
  }

  /** The subnet, without host bits. */
  toString(): string {
    return `${this.first}/${this.length}`
  }

  toJSON(): string {
    return this.toString()
  }
}

// ---- the addresses that nodes and networks can have: IPv4 only ----

export function tryAddress(text: string): IpAddress | null {
  const address = IpAddress.tryParse(text)
  return address?.family === 4 ? address : null
}

export function isAddress(text: string): boolean {
  return tryIpv4(text) >= 0
}

/** @throws UsageError */
export function parseAddress(text: string): IpAddress {
  return tryAddress(text) ?? refuse(`invalid IPv4 address "${text}"`, text, 'an address such as 10.0.1.8')
}

export function tryPrefix(text: string): Prefix | null {
  const prefix = Prefix.tryParse(text)
  return prefix?.address.family === 4 ? prefix : null
}

/** @throws UsageError */
export function parsePrefix(text: string): Prefix {
  return tryPrefix(text) ?? refuse(`invalid subnet "${text}"`, text, 'IPv4 CIDR notation such as 10.0.1.0/24')
}

/** "192.168.56.12" or "192.168.56.12:4790". @throws UsageError */
export function parseAddressPort(text: string, defaultPort: number): { address: IpAddress; port: number } {
  const [, host = '', digits = defaultPort] = /^([^:]+)(?::(\d{1,5}))?$/.exec(text) ?? []
  const [address, port] = [tryAddress(host), Number(digits)]
  if (address !== null && port >= 1 && port <= 65_535) return { address, port }
  return refuse(`invalid address "${text}"`, text, 'IP or IP:PORT, such as 192.168.56.12 or 192.168.56.12:4789')
}

function refuse(problem: string, text: string, expected: string): never {
  throw new UsageError(`${problem}: expected ${expected}${ipv6Note(text)}`)
}

/** The end of an error message about `text`: empty unless it is an IPv6 address or prefix. */
export function ipv6Note(text: string): string {
  return isIPv6(text.replace(/^\[|(?:\]|\/).*$/g, '')) ? '; IPv6 is not supported' : ''
}

/** The MAC of an overlay address: 10.0.1.8 has 02:42:0a:00:01:08. @throws UsageError */
export function macOf(address: string): string {
  return macOfAddress(toUint32(parseAddress(address)))
}

/** For the packet path and the kernel, and for stored formats that hold this form. */
export function toUint32({ family, value }: IpAddress): number {
  assert(family === 4, 'the address is IPv4')
  return Number(value)
}

export function fromUint32(address: number): IpAddress {
  return new IpAddress(4, BigInt(address >>> 0))
}
