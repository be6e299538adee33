// The aliases of the host's addresses. The kernel delivers a packet for one of these addresses locally, whatever its
// port, so a packet for a published port has the alias as its destination while it is routed. Pure.
import { type Family, IpAddress, parseIp, parseIpPrefix } from '../../../base/ip.ts'

/** Neither is assigned to any host: RFC 1122 section 3.2.1.3, and IANA's reserved 0100::/8. */
export const ALIAS_RANGES = { 4: '0.0.0.0/8', 6: '100:746d::/64' } as const
/** The alias of a loopback address differs only in its first byte. */
export const LOOPBACK = { addresses: '127.0.0.0/9', aliases: '0.0.0.0/9', difference: '127.0.0.0' } as const

const FIRST_ALIAS = { 4: parseIp('0.128.0.0').value, 6: parseIpPrefix(ALIAS_RANGES[6]).first.value }
/** Addresses with the same checksum that a host can have. */
const SAME_CHECKSUM_MAX = 128n
const WORD = 0x10000n

/**
 * By address. An alias has the same Internet checksum as its address, so it can be replaced inside an ICMP error too,
 * where nftables updates no checksum. It depends on the other addresses only if one has the same checksum.
 */
export function aliasesOf(addresses: readonly string[], family: Family): Map<string, string> {
  const aliases = new Map<string, string>()
  const counts = new Map<bigint, bigint>()
  for (const address of [...new Set(addresses)].sort()) {
    const sum = sumOf(parseIp(address).value)
    const earlier = counts.get(sum) ?? 0n
    if (earlier === SAME_CHECKSUM_MAX) continue
    counts.set(sum, earlier + 1n)
    const base = FIRST_ALIAS[family] + earlier * WORD
    aliases.set(address, new IpAddress(family, base + sumOf(sum + WORD - 1n - sumOf(base))).toString())
  }
  return aliases
}

export function isAlias(address: string): boolean {
  const parsed = parseIp(address)
  return parseIpPrefix(ALIAS_RANGES[parsed.family]).contains(parsed)
}

/** The ones' complement sum of the 16-bit words. */
function sumOf(value: bigint): bigint {
  return value % (WORD - 1n)
}
