// What rules of a packet filter compare: names of devices, addresses, ports and protocols.
import { type Family, IpAddress, Prefix } from '../../../base/ip.ts'
import type { Answer } from './firewall.ts'

/** @param wildcard stands at the end of a name for any ending */
export function isDevice(name: string, pattern: string, wildcard: '*' | '+'): boolean {
  return pattern.endsWith(wildcard) ? name.startsWith(pattern.slice(0, -1)) : name === pattern
}

/** @param cidr an address without a prefix length is that one; of another family it is never it */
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
