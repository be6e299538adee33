// The address ranges from which a cluster chooses the subnets of new networks, if not the default one.
import { LimitError, UsageError } from '../../base/errors.ts'
import { parsePrefix, Prefix } from '../../base/ip.ts'
import { stableHash } from '../../base/rendezvous.ts'
import { POOL_PREFIX_MIN } from './ipam.ts'
import { checkSubnet, type ChosenSubnet, obstaclesOf, type SkippedSubnet, type Taken } from './subnets.ts'

/** `subnetSize` is the prefix length of each network. */
export type SubnetPool = Readonly<{ ranges: readonly string[]; subnetSize: number }>

export const DEFAULT_POOL: SubnetPool = { ranges: ['10.0.0.0/8'], subnetSize: 24 }
export const POOL_RANGES_MAX = 16
/** A longer prefix leaves no room for both a service and its task. */
export const SUBNET_SIZE_MAX = 29
/** How many rejected subnets are reported. */
const SKIPPED_MAX = 16

/** @returns undefined for the default pool @throws UsageError */
export function subnetPoolOf(ranges = DEFAULT_POOL.ranges, subnetSize = DEFAULT_POOL.subnetSize,
): SubnetPool | undefined {
  if (!Number.isInteger(subnetSize) || subnetSize < POOL_PREFIX_MIN || subnetSize > SUBNET_SIZE_MAX) {
    throw new UsageError(`invalid subnet size ${subnetSize} for the default address pool: `
      + `use a prefix length from ${POOL_PREFIX_MIN} to ${SUBNET_SIZE_MAX}`)
  }
  if (ranges.length === 0 || ranges.length > POOL_RANGES_MAX) {
    throw new UsageError(`the default address pool has ${ranges.length} ranges; specify 1 to ${POOL_RANGES_MAX}`)
  }
  const prefixes = ranges.map(range => parsePrefix(range))
  for (const [n, prefix] of prefixes.entries()) {
    checkSubnet(ranges[n]!, [])
    if (prefix.length > subnetSize) {
      throw new UsageError(`default address pool ${prefix} is smaller than one /${subnetSize} subnet; `
        + 'specify a larger pool or a longer mask length')
    }
    const other = prefixes.slice(0, n).find(one => one.overlaps(prefix))
    if (other !== undefined) throw new UsageError(`default address pools ${other} and ${prefix} overlap; remove one`)
  }
  const pool = { ranges: prefixes.map(String), subnetSize }
  return subnetSize === DEFAULT_POOL.subnetSize && pool.ranges.join() === DEFAULT_POOL.ranges.join() ? undefined : pool
}

/**
 * The first free subnet of the pool.
 * @param name during a partition: start at a position derived from the network's name, so that both sides agree
 * @throws LimitError
 */
export function chooseFromPool({ ranges, subnetSize }: SubnetPool, taken: readonly Taken[], name?: string,
): ChosenSubnet {
  const obstacles = obstaclesOf(taken)
  const prefixes = ranges.map(range => parsePrefix(range))
  const searches = prefixes.map(range => ({ range, from: range.first }))
  if (name !== undefined) {
    const range = prefixes[stableHash(`pool ${name}`) % prefixes.length]!
    const position = stableHash(`subnet ${name}`) % 2 ** (subnetSize - range.length)
    searches.unshift({ range, from: range.first.plus(BigInt(position) * new Prefix(range.first, subnetSize).size) })
  }
  const skipped: SkippedSubnet[] = []
  for (const { from, range } of searches) {
    for (let candidate = new Prefix(from, subnetSize); ;) {
      const obstacle = obstacles.find(({ cidr }) => cidr.overlaps(candidate))
      if (obstacle === undefined) return { subnet: candidate.toString(), skipped }
      const wider = obstacle.cidr.length < subnetSize ? obstacle.cidr : candidate
      if (skipped.length < SKIPPED_MAX) skipped.push({ subnet: wider.toString(), reason: obstacle.reason })
      if (wider.last.compare(range.last) >= 0) break
      candidate = new Prefix(wider.last.plus(1), subnetSize)
    }
  }
  throw new LimitError(`no /${subnetSize} subnet is available in the default address pool ${ranges.join(', ')} `
    + `(the first candidate overlaps ${skipped[0]?.reason}); remove a network, or specify a subnet with --subnet`)
}
