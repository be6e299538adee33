// Which IPv6 subnet a new dual-stack network gets, or may have.
import { createHash } from 'node:crypto'
import { ConflictError, LimitError, UsageError } from '../../base/errors.ts'
import { IpAddress, parsePrefix, Prefix } from '../../base/ip.ts'
import { stableHash } from '../../base/rendezvous.ts'
import { INGRESS_SUBNET6 } from './dual-stack.ts'
import { obstaclesOf, type Taken } from './subnets.ts'

const LENGTH_MIN = 16
/** The last 32 bits hold the host number: dual-stack.ts. */
const LENGTH_MAX = 96
const SUBNET_IDS = 0x10000
const TRIES_MAX = 64

/** RFC 4291 section 2.4, RFC 3879, RFC 6052. The first match names the range. */
const UNUSABLE: readonly [cidr: string, what: string][] = [
  ['fe80::/10', 'link-local'],
  ['fec0::/10', 'site-local, which is deprecated'],
  ['ff00::/8', 'multicast'],
  ['::ffff:0:0/96', 'IPv4-mapped'],
  ['64:ff9b::/32', 'IPv4/IPv6 translation'],
  [INGRESS_SUBNET6, 'the ingress network'],
  ['::/8', 'loopback and other special addresses'],
]

/** The /48 of RFC 4193 whose global ID follows from a random ID, such as a cluster's. */
export function uniqueLocalPrefix(randomId: string): Prefix {
  const globalId = createHash('sha256').update(`unique local ${randomId}`).digest('hex').slice(0, 10)
  return new Prefix(new IpAddress(6, BigInt(`0xfd${globalId}`) << 80n), 48)
}

/**
 * A free /64 of `site`. Its subnet ID is the number of the IPv4 subnet, 0x102 for 10.1.2.0/24, so the sides of a
 * partition agree or differ as they do in IPv4. If that one is taken, the ID follows from the network's name.
 * @throws LimitError
 */
export function chooseSubnet6(site: Prefix, { name, subnet }: Readonly<{ name: string; subnet: string }>,
  taken: readonly Taken[]): string {
  const obstacles = obstaclesOf(taken)
  const { first, size } = parsePrefix(subnet)
  let reason = ''
  for (let i = 0; i < TRIES_MAX; i++) {
    const id = (i === 0 ? Number(first.value / size) : stableHash(`subnet6 ${name} ${i}`)) % SUBNET_IDS
    const candidate = new Prefix(site.first.plus(BigInt(id) << 64n), 64)
    // A wider route, such as an unreachable route for fd00::/8 or a route to the whole site, is no use of this subnet.
    const obstacle = obstacles.find(({ cidr }) => cidr.length > site.length && cidr.overlaps(candidate))
    if (obstacle === undefined) return candidate.toString()
    reason = obstacle.reason
  }
  throw new LimitError(`no free /64 found in ${site} (the last candidate overlaps ${reason}); `
    + 'specify an IPv6 subnet with --subnet', { reason })
}

/** @throws UsageError */
export function parseSubnet6(text: string): Prefix {
  const prefix = Prefix.tryParse(text)
  if (prefix?.address.family === 6) return prefix
  throw new UsageError(`invalid IPv6 subnet "${text}": ${text.includes('%') ? 'a subnet cannot have a zone; remove it'
    : 'expected CIDR notation such as fd00:1::/64'}`)
}

/**
 * @returns the canonical form
 * @throws UsageError for a subnet that no network can have, ConflictError if it overlaps what is taken
 */
export function checkSubnet6(subnet: string, taken: readonly Taken[]): string {
  const wanted = parseSubnet6(subnet)
  const unusable = UNUSABLE.find(([cidr]) => parseSubnet6(cidr).contains(wanted.address))
  if (unusable !== undefined) {
    throw new UsageError(`subnet ${subnet} is in the reserved range ${unusable[0]} (${unusable[1]}); `
      + 'use a unique local or global subnet such as fd00:1::/64')
  }
  if (wanted.length < LENGTH_MIN || wanted.length > LENGTH_MAX) {
    throw new UsageError(`subnet ${subnet} is too ${wanted.length < LENGTH_MIN ? 'large' : 'small'}: `
      + `use a prefix length from ${LENGTH_MIN} to ${LENGTH_MAX}, normally 64`)
  }
  const reason = obstaclesOf(taken).find(({ cidr }) => cidr.overlaps(wanted))?.reason
  if (reason === undefined) return wanted.toString()
  throw new ConflictError(`subnet ${subnet} overlaps ${reason}; choose another`, { subnet, reason })
}
