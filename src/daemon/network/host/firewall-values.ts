// What rules of a packet filter compare: names of devices, addresses, ports and protocols.
import { tryAddress, tryPrefix } from '../../../base/ip.ts'
import type { Answer } from './firewall.ts'

/** @param wildcard stands at the end of a name for any ending */
export function isDevice(name: string, pattern: string, wildcard: '*' | '+'): boolean {
  return pattern.endsWith(wildcard) ? name.startsWith(pattern.slice(0, -1)) : name === pattern
}

/** @param cidr an address without a prefix length is that one; of another family it is never it */
export function isInSubnet(address: string | null, cidr: string): Answer {
  if (cidr.includes(':')) return false
  const subnet = tryPrefix(cidr.includes('/') ? cidr : `${cidr}/32`)
  const host = tryAddress(address ?? '')
  if (subnet === null || host === null) return address === null && cidr === '0.0.0.0/0' ? true : null
  return subnet.contains(host)
}

export function isInRange(value: number | null, first: number, last: number): Answer {
  return value === null ? null : first <= value && value <= last
}
