// The names under in-addr.arpa and ip6.arpa: RFC 1035 section 3.5, RFC 3596 section 2.5.
import { IpAddress, Prefix, tryAddress } from '../../base/ip.ts'

const IPV4_NAME = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.in-addr\.arpa$/
const IPV6_NAME = /^((?:[0-9a-f]\.){1,32})ip6\.arpa$/
const IPV6_DIGITS = 32

export function reverseName(address: IpAddress): string {
  return address.family === 4 ? `${String(address).split('.').reverse().join('.')}.in-addr.arpa`
    : `${[...address.value.toString(16).padStart(IPV6_DIGITS, '0')].reverse().join('.')}.ip6.arpa`
}

/** The address that a name in lower case stands for, or the IPv6 prefix if it has fewer digits; otherwise null. */
export function reversedPrefix(name: string): Prefix | null {
  const digits = IPV6_NAME.exec(name)?.[1]!.split('.').reverse().join('')
  if (digits !== undefined) {
    return new Prefix(new IpAddress(6, BigInt(`0x${digits.padEnd(IPV6_DIGITS, '0')}`)), digits.length * 4)
  }
  const address = tryAddress(IPV4_NAME.exec(name)?.slice(1).reverse().join('.') ?? '')
  return address && new Prefix(address, 32)
}
