// The IPv6 addresses of a dual-stack network. An endpoint or VIP has the same host number in both subnets: 10.0.1.10
// in 10.0.1.0/24 is fd00:1::a in fd00:1::/64. So only IPv4 addresses are leased, stored and replicated.
import { assert } from '../../base/assert.ts'
import { UsageError } from '../../base/errors.ts'
import { IpAddress, parseAddress, parsePrefix, Prefix } from '../../base/ip.ts'

/** `subnet6` is absent in an IPv4-only network. Its prefix length is at most 96. */
export type Subnets = Readonly<{ subnet: string; subnet6?: string | undefined }>

/**
 * The IPv6 subnet of the ingress network, for ports that preserve the address of IPv6 clients. It is never stored, and
 * only dual-stack tasks have an address in it.
 */
export const INGRESS_SUBNET6 = 'fd74:6d65:7368::/64'

/** The IPv6 address that goes with an IPv4 address of the network; null in an IPv4-only network. */
export function ipv6Of({ subnet, subnet6 }: Subnets, address: string): string | null {
  if (subnet6 === undefined) return null
  return prefixOf(subnet6).first.plus(parseAddress(address).value - parsePrefix(subnet).first.value).toString()
}

/** The same with the prefix length, as an interface has it: "fd00:1::a/64". */
export function ipv6CidrOf(network: Subnets, address: string): string | null {
  return network.subnet6 === undefined ? null : `${ipv6Of(network, address)}/${prefixOf(network.subnet6).length}`
}

/** The inverse of ipv6Of(); null if no IPv4 address of the network goes with `address`. */
export function ipv4Of({ subnet, subnet6 }: Subnets, address: IpAddress): string | null {
  if (subnet6 === undefined || address.family !== 6) return null
  const { first, size } = parsePrefix(subnet)
  const host = address.value - prefixOf(subnet6).first.value
  return host >= 0n && host < size ? first.plus(host).toString() : null
}

/** @throws UsageError */
export function parseAddress6(text: string): IpAddress {
  const address = IpAddress.tryParse(text)
  if (address?.family === 6) return address
  throw new UsageError(`invalid IPv6 address "${text}": ${text.includes('%') ? 'it cannot have a zone; remove it'
    : 'expected an address such as fd00:1::8'}`)
}

/**
 * The IPv4 address to use for a request that names an address in either family, or in both.
 * @throws UsageError if the network cannot assign `address6`, or not together with `address`
 */
export function requestedAddress(network: Subnets & Readonly<{ name: string }>,
  { address, address6 }: Readonly<{ address?: string | undefined; address6?: string | undefined }>,
): string | undefined {
  if (address6 === undefined) return address
  const { name, subnet } = network
  if (network.subnet6 === undefined) {
    throw new UsageError(`cannot assign ${address6}: network "${name}" has no IPv6 subnet; recreate it with --ipv6`)
  }
  const prefix = parsePrefix(subnet)
  const mapped = ipv4Of(network, parseAddress6(address6))
  if (mapped === null || !prefix.hasHost(parseAddress(mapped))) {
    const [low, high] = [prefix.first.plus(1), prefix.last.plus(-1)].map(one => ipv6Of(network, String(one)))
    throw new UsageError(`cannot assign ${address6} in network "${name}": an IPv6 address has the same host number as `
      + `its IPv4 address in ${subnet}; use one from ${low} to ${high}`)
  }
  if (address === undefined || address === mapped) return mapped
  throw new UsageError(`cannot assign both ${address} and ${address6} in network "${name}": they must have the same `
    + `host number; specify only one, or use ${mapped}`)
}

/** For the packet path: four 32-bit words that give the IPv6 address when the last is XORed with the IPv4 address. */
export function ipv6Words({ subnet, subnet6 }: Subnets): readonly [number, number, number, number] | undefined {
  if (subnet6 === undefined) return undefined
  const value = prefixOf(subnet6).first.value ^ parsePrefix(subnet).first.value
  const word = (shift: bigint): number => Number(BigInt.asIntN(32, value >> shift))
  return [word(96n), word(64n), word(32n), word(0n)]
}

function prefixOf(subnet6: string): Prefix {
  const prefix = Prefix.tryParse(subnet6)
  assert(prefix?.address.family === 6, 'the IPv6 subnet is valid')
  return prefix
}
