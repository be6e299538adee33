// What both sides of a split compute alike. A VNI and a subnet are normally the next free ones;
// while a member is missing they follow from the network's name instead, so that two halves which
// create the same network agree, and two that create different ones seldom meet.
import { LimitError } from '../../base/errors.ts'
import { parseAddress, parsePrefix, Prefix } from '../../base/ip.ts'
import { stableHash } from '../../base/rendezvous.ts'
import { compareText } from '../../base/text.ts'
import {
  type ChosenSubnet, obstaclesOf, type SkippedSubnet, type Taken, VNI_INGRESS, VNI_MAX,
} from './subnets.ts'

/** 10.0.1.0/24 to 10.255.255.0/24. */
const SUBNETS = 65_535
/** Subnets passed over that are told; the rest would help nobody. */
const SKIPPED_MAX = 16
/** After so many tries nearly all must be taken. */
const TRIES_MAX = 4096

/** The first VNI above the one of ingress in the sequence that belongs to `name`. */
export function deriveVni(name: string, isTaken: (vni: number) => boolean): number {
  const span = VNI_MAX - VNI_INGRESS
  for (let i = 0; i < TRIES_MAX; i++) {
    const vni = VNI_INGRESS + 1 + stableHash(`vni ${name} ${i}`) % span
    if (!isTaken(vni)) return vni
  }
  throw new LimitError(`no free VNI found for network ${name} after ${TRIES_MAX} attempts; specify one with --vni`)
}

/** The first free /24 in the sequence that belongs to `name`, and what was passed over. */
export function deriveSubnet(name: string, taken: readonly Taken[]): ChosenSubnet {
  const skipped: SkippedSubnet[] = []
  const first = parseAddress('10.0.1.0')
  const obstacles = obstaclesOf(taken)
  for (let i = 0; i < TRIES_MAX; i++) {
    const cidr = new Prefix(first.plus(stableHash(`subnet ${name} ${i}`) % SUBNETS * 256), 24)
    const obstacle = obstacles.find(other => other.cidr.overlaps(cidr))
    if (obstacle === undefined) return { subnet: cidr.toString(), skipped }
    const { reason } = obstacle
    if (skipped.length < SKIPPED_MAX) skipped.push({ subnet: cidr.toString(), reason })
  }
  throw new LimitError(
    `no free subnet found for network ${name} after ${TRIES_MAX} attempts; specify one with --subnet`)
}

type NetworkClaim = Readonly<{
  id: string
  name: string
  vni: number
  subnet: string
  subnet6?: string | undefined
  /** ISO 8601 */
  createdAt: string
}>
export type SettledNetwork<T> = T & Readonly<{
  /** The network whose subnet this one overlaps, created earlier; or null. */
  overlaps: string | null
}>

/**
 * Networks made on two sides of a split may claim the same VNI: the one created first keeps it,
 * the other takes the next of its own sequence. All nodes with the same tables find the same.
 * Subnets are not changed, for tasks use their addresses already; the overlap is told.
 */
export function settleNetworks<T extends NetworkClaim>(
  claims: readonly T[],
): SettledNetwork<T>[] {
  const vnis = new Set<number>()
  const ordered = claims.toSorted(byAge)
  const oldest = oldestOverlaps(ordered)
  return ordered.map((claim, index) => {
    const vni = vnis.has(claim.vni) ? deriveVni(claim.name, one => vnis.has(one)) : claim.vni
    vnis.add(vni)
    return { ...claim, vni, overlaps: oldest[index]! < index ? ordered[oldest[index]!]!.name : null }
  })
}

/** For each claim, the lowest index of those that overlap it, itself included. */
function oldestOverlaps(claims: readonly NetworkClaim[]): number[] {
  const oldest = claims.map((_, index) => index)
  const subnets = claims.flatMap(({ subnet, subnet6 = '' }, index) =>
    [parsePrefix(subnet), Prefix.tryParse(subnet6) ?? []].flat().map(cidr => ({ cidr, index })))
  // Subnets overlap only by nesting, and in this order each comes after those that contain it.
  subnets.sort(({ cidr: a }, { cidr: b }) =>
    a.first.family - b.first.family || Number(a.first.value - b.first.value) || a.length - b.length)
  let around: typeof subnets = []
  for (const { cidr, index } of subnets) {
    around = [...around.filter(outer => outer.cidr.overlaps(cidr)), { cidr, index }]
    for (const outer of around) {
      oldest[index] = Math.min(oldest[index]!, outer.index)
      oldest[outer.index] = Math.min(oldest[outer.index]!, index)
    }
  }
  return oldest
}

function byAge(a: NetworkClaim, b: NetworkClaim): number {
  return compareText(a.createdAt, b.createdAt) || compareText(a.id, b.id)
}
