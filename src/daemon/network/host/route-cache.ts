// Limits how often periodic work reads a large routing table. Even a filtered dump walks the whole table in the kernel,
// so a result is kept for a time that grows with the table, and the average cost does not depend on its size.
import { type ChangeCounter, openRouteCounter } from '../../../kernel/netlink/change-counter.ts'
import { MAIN_TABLE } from '../../../kernel/netlink/route.ts'
import { type RouteMessage, type RouteScan, RTPROT_BOOT, RTPROT_STATIC, scanRoutes,
  WIDE_PREFIX_MAX } from '../../../kernel/netlink/route-scan.ts'
import { isRoutedTable } from './names.ts'

/** A smaller table is read every time. */
const CACHED_ROUTES_MIN = 1000
const CACHE_MS_PER_ROUTE = 10

/**
 * A result is dropped early when a default route, an interface's own subnet or one of tapmesh's routes changes, when
 * an interface gets its first route, and when one with routes goes down. The routes of a routing daemon do not count.
 */
export class RouteCache<T> {
  #kept: Readonly<{ value: T; key: string; untilMs: number }> | null = null
  /** It is open only while the table is large. */
  #changes: ChangeCounter | null = null
  /** Those that had a route in the last scan. */
  #devices = new Set<number>()

  /** @param inputs everything that `compute` depends on, apart from the routes */
  async read(inputs: unknown, compute: (scan: RouteScan) => Promise<T>): Promise<T> {
    // Read first, so that a change during the scan causes another one.
    const key = JSON.stringify([this.#changes?.read(), inputs])
    if (this.#kept?.key === key && performance.now() < this.#kept.untilMs) return this.#kept.value
    const devices = new Set<number>()
    let count = 0
    const value = await compute((family, visit) =>
      scanRoutes(family, route => {
        count += 1
        if (!leadsToTask(route)) devices.add(route.device)
        visit(route)
      })
    )
    this.#devices = devices
    if (count < CACHED_ROUTES_MIN) {
      this.close()
      return value
    }
    this.#changes ??= openRouteCounter({ route: route => this.#matters(route), down: one => this.#devices.has(one) })
    this.#kept = { value, key, untilMs: performance.now() + count * CACHE_MS_PER_ROUTE }
    return value
  }

  close(): void {
    this.#changes?.close()
    this.#changes = this.#kept = null
  }

  #matters(route: RouteMessage): boolean {
    if (leadsToTask(route)) return false
    return route.protocol !== RTPROT_BOOT || route.length <= WIDE_PREFIX_MAX || !this.#devices.has(route.device)
  }
}

/** It may be one of the routes that come and go with tasks. */
function leadsToTask({ family, hasGateway, hasSource, length, protocol, table }: RouteMessage): boolean {
  return isRoutedTable(table)
    || (table === MAIN_TABLE && protocol === RTPROT_STATIC && length === (family === 4 ? 32 : 128) && hasSource
      && !hasGateway)
}
