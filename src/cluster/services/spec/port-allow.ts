// The clients that a published port accepts: its `allow` list.
import { canonicalIp, familyOf, ipv6Problem, Prefix } from '../../../base/ip.ts'

export const ALLOWED_CIDRS_MAX = 1024
export const ALLOW_EXPECTED = 'expected a CIDR or an address, such as 192.0.2.0/24, 2001:db8::/32 or 192.0.2.7'

/** The CIDR without host bits, or that of a single address; null if the text is neither. */
export function allowedCidr(text: string): string | null {
  const prefix = Prefix.tryParse(text.includes('/') ? text : `${text}/${familyOf(text) === 4 ? 32 : 128}`)
  if (prefix === null) return null
  const host = text.split('/')[0]!
  // IPv4 clients never have an IPv4-mapped address.
  return ipv6Problem(host) !== null && familyOf(canonicalIp(host)) !== familyOf(host) ? null : prefix.toString()
}
