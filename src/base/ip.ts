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

let loaded: typeof ipaddr | undefined
/** Only IPv6 text needs the library, so most commands never load it. */
const library = (): typeof ipaddr => loaded ??= createRequire(import.meta.url)('ipaddr.js') as typeof ipaddr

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

// ---- either family ----

/** The family of a valid address or prefix. */
export function familyOf(text: string): Family {
  return text.includes(':') ? 6 : 4
}

export function isIp(text: string): boolean {
  return isAddress(text) || (isIPv6(text) && !text.includes('%'))
}

/** In 169.254.0.0/16 or fe80::/10. */
export function isLinkLocal({ family, value }: IpAddress): boolean {
  return family === 4 ? value >> 16n === 0xa9fen : value >> 118n === 0x3fan
}

/** Canonical text, with an IPv4-mapped address as IPv4. Anything else, such as a host name, is returned as it is. */
export function canonicalIp(text: string): string {
  const address = familyOf(text) === 6 ? IpAddress.tryParse(text) : null
  if (address === null) return text
  return String(isMapped(address) ? new IpAddress(4, address.value & 0xffff_ffffn) : address)
}

/** Why `text` is an IPv6 address or prefix that cannot be used between hosts. Null for any other text. */
export function ipv6Problem(text: string): string | null {
  const host = text.replace(/^\[|(?:\]|\/).*$/g, '')
  if (!isIPv6(host)) return null
  if (host.includes('%')) return 'an IPv6 zone is not supported; use a global or unique local address without "%"'
  const address = IpAddress.tryParse(host)!
  if (isLinkLocal(address)) return 'a link-local address is not supported; use a global or unique local address'
  return isMapped(address) ? `an IPv4-mapped address is not supported; use ${canonicalIp(host)}` : null
}

/** Refuses what ipv6Problem() names. @throws UsageError */
export function parseIp(text: string): IpAddress {
  const address = ipv6Problem(text) === null ? IpAddress.tryParse(text) : null
  return address ?? refuse(`invalid IP address "${text}"`, 'an address such as 10.0.1.8 or fd00::8', ipv6Problem(text))
}

/** Refuses what ipv6Problem() names. @throws UsageError */
export function parseIpPrefix(text: string): Prefix {
  const prefix = ipv6Problem(text) === null ? Prefix.tryParse(text) : null
  return prefix
    ?? refuse(`invalid subnet "${text}"`, 'CIDR notation such as 10.0.1.0/24 or fd00:1::/64', ipv6Problem(text))
}

/**
 * "node1", "192.168.56.12:4790", "fd00::12" or "[fd00::12]:4790". An IPv6 host is returned in canonical form.
 * "fd00::12:4790" is a valid address, but is refused if it ends in `defaultPort`: the brackets were forgotten.
 * @throws UsageError
 */
export function parseHostPort(text: string, defaultPort: number,
  expected = 'HOST or HOST:PORT'): { host: string; port: number } {
  const fail = (cause: string | null): never => refuse(`invalid address "${text}"`, expected, cause)
  const [, before = '', last = ''] = /^(.*):(\d{1,5})$/.exec(text) ?? []
  if (isIPv6(before) && (!isIPv6(text) || Number(last) === defaultPort)) {
    fail(ipv6Problem(before) ?? `an IPv6 address with a port needs brackets, as in [${before}]:${last}`)
  }
  const [, bracketed, plain, digits = defaultPort] =
    /^(?:\[([^[\]]+)\]|([^:[\]]+))(?::(\d{1,5}))?$/.exec(isIPv6(text) ? `[${text}]` : text) ?? []
  const [host, port] = [bracketed ?? plain, Number(digits)]
  const problem = ipv6Problem(text)
  if (host === undefined || problem !== null || port < 1 || port > 65_535) return fail(problem)
  return bracketed === undefined || isIp(host) ? { host: canonicalIp(host), port } : fail(null)
}

/** As parseHostPort(), without host names. @throws UsageError */
export function parseAddressPort(text: string, defaultPort: number): { address: IpAddress; port: number } {
  const expected = 'IP or IP:PORT, such as 192.168.56.12, 192.168.56.12:4789 or [fd00::12]:4789'
  const { host, port } = parseHostPort(text, defaultPort, expected)
  return { address: IpAddress.tryParse(host) ?? refuse(`invalid address "${text}"`, expected), port }
}

/** "192.168.56.12:4789", "node1:4789" or "[fd00::12]:4789" */
export function formatHostPort(host: string | IpAddress, port: number | string): string {
  return familyOf(String(host)) === 6 ? `[${host}]:${port}` : `${host}:${port}`
}

function isMapped({ family, value }: IpAddress): boolean {
  return family === 6 && value >> 32n === 0xffffn
}

function refuse(problem: string, expected: string, cause: string | null = null): never {
  throw new UsageError(`${problem}: ${cause ?? `expected ${expected}`}`)
}

// ---- IPv4 only: leases, and the addresses that IPv6 addresses are derived from ----

export function tryAddress(text: string): IpAddress | null {
  const address = IpAddress.tryParse(text)
  return address?.family === 4 ? address : null
}

export function isAddress(text: string): boolean {
  return tryIpv4(text) >= 0
}

/** @throws UsageError */
export function parseAddress(text: string): IpAddress {
  return tryAddress(text) ?? refuse(`invalid IPv4 address "${text}"`, 'an address such as 10.0.1.8')
}

export function tryPrefix(text: string): Prefix | null {
  const prefix = Prefix.tryParse(text)
  return prefix?.address.family === 4 ? prefix : null
}

/** @throws UsageError */
export function parsePrefix(text: string): Prefix {
  return tryPrefix(text) ?? refuse(`invalid subnet "${text}"`, 'IPv4 CIDR notation such as 10.0.1.0/24')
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
