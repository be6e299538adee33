// Selects the routes of the host that can conflict with a subnet. The result is small even on a router.
import { type Family, familyOf, IpAddress, Prefix } from '../../../base/ip.ts'
import { mergeRanges, type Range } from '../../../base/ranges.ts'
import { type Taken, TAKEN_PREFIX_MIN } from '../../../cluster/networks/subnets.ts'
import type { Route } from '../../../kernel/netlink/route.ts'
import { type RouteMessage, type RouteScan, RTPROT_STATIC } from '../../../kernel/netlink/route-scan.ts'
import { isRoutedTable } from '../host/names.ts'
import { type Span, spanOf } from '../host/routes.ts'

/** Per range of a search. Further IPv4 routes take the whole /24 that they touch. */
export const ROUTES_LISTED_MAX = 256
const BLOCK_ADDRESSES = 256

export type RouteSearch = Readonly<{
  /** The routes that overlap these subnets are selected. Invalid ones are ignored. */
  ranges: readonly string[]
  /** So are the widest routes. */
  withWidest?: boolean
  /** By index. */
  exceptDevices: readonly number[]
  /** The IPv4 and IPv6 subnets of egress, in which each task has a route. */
  taskSubnets: readonly string[]
}>

export type SelectedRoutes = Readonly<{ routes: readonly Route[]; blocks: readonly Taken[] }>

export async function selectRoutes(scan: RouteScan, search: RouteSearch): Promise<SelectedRoutes> {
  const routes: Route[] = []
  const unlisted: Span[] = []
  const except = new Set(search.exceptDevices)
  for (const family of [4, 6] as const) {
    const spans = spansOf(search.ranges, family)
    if (spans.length === 0 && search.withWidest !== true) continue
    const ofTasks = spansOf(search.taskSubnets, family)
    const counts = spans.map(() => 0)
    const widest = new Widest(search.withWidest === true ? ROUTES_LISTED_MAX : 0)
    await scan(family, route => {
      if (route.length < TAKEN_PREFIX_MIN[family] || except.has(route.device)) return
      if (route.isLocal && route.protocol === RTPROT_STATIC) return // see host/bound-clients.ts
      if (isRoutedTable(route.table) || (route.hasSource && !route.hasGateway && isHostIn(route, ofTasks))) return
      let isListed = false
      for (let n = firstEndingAfter(spans, route.first); n < spans.length && spans[n]!.first <= route.last; n++) {
        if (counts[n]!++ < ROUTES_LISTED_MAX) isListed = true
        else if (family === 4) addBlocks(unlisted, route, spans[n]!)
      }
      if (isListed) routes.push(route.parse())
      else widest.offer(route)
    })
    routes.push(...widest.routes())
  }
  const ranges = mergeRanges(unlisted.map(({ first, last }) => ({ first: BigInt(first), last: BigInt(last) })))
  return { routes, blocks: ranges.flatMap(prefixesOf).map(cidr => ({ cidr, reason: `routes in ${cidr}` })) }
}

/** Keeps the routes with the shortest prefixes. */
class Widest {
  readonly #max: number
  readonly #byLength: Route[][] = []
  #count = 0

  constructor(max: number) {
    this.#max = max
  }

  offer(route: RouteMessage): void {
    const byLength = this.#byLength
    if (this.#count < this.#max) this.#count += 1
    else if (route.length < byLength.length - 1) byLength.at(-1)!.pop()
    else return
    while (byLength.length <= route.length) byLength.push([])
    byLength[route.length]!.push(route.parse())
    while (byLength.at(-1)!.length === 0) byLength.pop()
  }

  routes(): Route[] {
    return this.#byLength.flat()
  }
}

/** Ascending, and without overlaps. */
function spansOf(cidrs: readonly string[], family: Family): Span[] {
  const spans: Span[] = []
  const all = cidrs.filter(cidr => familyOf(cidr) === family && Prefix.tryParse(cidr) !== null).map(spanOf)
  for (const span of all.sort((a, b) => a.first - b.first || b.last - a.last)) {
    if (span.first > (spans.at(-1)?.last ?? -1)) spans.push(span)
  }
  return spans
}

function firstEndingAfter(spans: readonly Span[], position: number): number {
  let [low, high] = [0, spans.length]
  while (low < high) {
    const middle = low + high >> 1
    if (spans[middle]!.last < position) low = middle + 1
    else high = middle
  }
  return low
}

function isHostIn({ family, first, length }: RouteMessage, spans: readonly Span[]): boolean {
  return length === (family === 4 ? 32 : 128) && spans.some(span => span.first <= first && first <= span.last)
}

/** The kernel lists each table in ascending order, so most routes only extend the last span. */
function addBlocks(spans: Span[], route: Span, within: Span): void {
  const first = Math.max(within.first, route.first - route.first % BLOCK_ADDRESSES)
  const last = Math.min(within.last, route.last - route.last % BLOCK_ADDRESSES + BLOCK_ADDRESSES - 1)
  const previous = spans.at(-1)
  if (previous === undefined || first < previous.first || first > previous.last + 1) spans.push({ first, last })
  else previous.last = Math.max(previous.last, last)
}

function prefixesOf(range: Range): string[] {
  const prefixes: string[] = []
  for (let first = Number(range.first), last = Number(range.last); first <= last;) {
    let length: number = TAKEN_PREFIX_MIN[4]
    while (first % 2 ** (32 - length) !== 0 || first + 2 ** (32 - length) - 1 > last) length += 1
    prefixes.push(`${new IpAddress(4, BigInt(first))}/${length}`)
    first += 2 ** (32 - length)
  }
  return prefixes
}
