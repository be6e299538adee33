// IP addresses of either family between text and the octets that rtnetlink carries.
import { SocketAddress } from 'node:net'
import { UsageError } from '../base/errors.ts'
import { addressBytes } from '../base/ip-bytes.ts'
import { isIp } from '../base/ip.ts'
import { formatIpv4, parseCidr } from '../base/text.ts'
import { AF_INET, AF_INET6 } from './constants.ts'

export type Family = typeof AF_INET | typeof AF_INET6

export function familyOf(octets: Uint8Array): Family {
  return octets.length === 4 ? AF_INET : AF_INET6
}

/** "10.0.1.8" or "fe80::42:aff:fe00:108" -> 4 or 16 octets. @throws UsageError */
export function octetsOfIp(text: string): Buffer {
  if (isIp(text)) return Buffer.from(addressBytes(text).buffer)
  throw new UsageError(`invalid IP address "${text}": expected an address such as 10.0.1.8 or fe80::1`)
}

function octetsOfIpv4(address: number): Buffer {
  const octets = Buffer.alloc(4)
  octets.writeUInt32BE(address)
  return octets
}

/** 4 or 16 octets -> text, IPv6 in the form of RFC 5952. */
export function ipOfOctets(octets: Buffer): string {
  if (octets.length === 4) return formatIpv4(octets.readUInt32BE(0))
  const groups = Array.from({ length: 8 }, (_, at) => octets.readUInt16BE(at * 2).toString(16))
  return new SocketAddress({ address: groups.join(':'), family: 'ipv6' }).address
}

/** "10.0.1.8/24" or "fe80::1/64" -> octets and prefix length. @throws UsageError */
export function parseIpPrefix(text: string): { octets: Buffer; prefix: number } {
  if (!text.includes(':')) {
    const { address, prefix } = parseCidr(text)
    return { octets: octetsOfIpv4(address), prefix }
  }
  const parts = /^([^/]+)\/(\d{1,3})$/.exec(text)
  const prefix = Number(parts?.[2] ?? -1)
  if (parts?.[1] === undefined || prefix < 0 || prefix > 128) {
    throw new UsageError(`invalid address "${text}": expected CIDR notation such as fe80::1/64`)
  }
  return { octets: octetsOfIp(parts[1]), prefix }
}
