// Compares the values in firewall rules: device names, addresses, ports and protocols.
import { type Family, IpAddress, Prefix } from '../../../base/ip.ts'
import type { Answer } from './firewall.ts'

/** @param wildcard at the end of a pattern, matches any suffix */
export function isDevice(name: string, pattern: string, wildcard: '*' | '+'): boolean {
  return pattern.endsWith(wildcard) ? name.startsWith(pattern.slice(0, -1)) : name === pattern
}

/** @param cidr an address without a prefix length matches only itself; one of another family never matches */
export function isInSubnet(family: Family, address: string | null, cidr: string): Answer {
  if ((cidr.includes(':') ? 6 : 4) !== family) return false
  const subnet = Prefix.tryParse(cidr.includes('/') ? cidr : `${cidr}/${family === 4 ? 32 : 128}`)
  const host = IpAddress.tryParse(address ?? '')
  if (subnet === null || host === null) return subnet?.length === 0 ? true : null
  return subnet.contains(host)
}

export function isInRange(value: number | null, first: number, last: number): Answer {
  return value === null ? null : first <= value && value <= last
}
