// Subnets that the machines of the cluster use themselves. Each node tells the others its own, so
// that no network is given addresses which mean something else on one of them.
import { isDeepStrictEqual } from 'node:util'
import { familyOf, Prefix } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import type { Loop } from '../../../base/loop.ts'
import {
  obstaclesOf, SUBNETS_TOLD_MAX, type Taken, takenByAddress, takenByRoute, widestSubnets,
} from '../../../cluster/networks/subnets.ts'
import { VALUE_OCTETS_MAX } from '../../../cluster/tables/rows.ts'
import { addresses } from '../../../kernel/netlink/address.ts'
import { linkByIndex } from '../../../kernel/netlink/link.ts'
import { type RouteScan, scanRoutes } from '../../../kernel/netlink/route-scan.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { hostPrefix } from '../endpoints/destinations.ts'
import {
  GATEWAY_DEVICE, GSO_DEVICE, HOST_END_PREFIX, INGRESS_DEVICE, isOverlayDevice,
} from '../host/names.ts'
import { RouteCache } from '../host/route-cache.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, nodeKey, type SubnetsRow, TABLE_SUBNETS } from '../../store/records/shapes.ts'
import type { NetworkRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import { type SelectedRoutes, selectRoutes } from './route-subnets.ts'

type Parts = Needs<'config' | 'log' | 'loops' | 'state' | 'host'>

/** Every interface has these IPv6 addresses and routes, and no network can: link-local, multicast and loopback. */
const OF_EVERY_LINK = /^(?:fe[89ab][0-9a-f]:|ff[0-9a-f]{2}:|::1(?:\/|$))/

type Options = Readonly<{
  /** Its addresses and routes are left out. */
  exceptDevice?: string
  /** Also the widest routes outside the ranges. */
  withWidest?: boolean
  /** For periodic callers. */
  cache?: RouteCache<SelectedRoutes>
  /** For the others. */
  scan?: RouteScan
}>

/**
 * What this machine uses: its addresses, and its routes that overlap `ranges`, each with the reason. A route to a single
 * task is no subnet of its own: it lies in that of the gateway's device.
 */
export async function hostSubnets(host: Rtnetlink, ranges: readonly string[],
  { cache, exceptDevice, scan = scanRoutes, withWidest = false }: Options = {}): Promise<Taken[]> {
  const names = new Map<number | null, string | undefined>([[null, undefined]])
  const lookUp = async (indexes: readonly (number | null)[]): Promise<void> => {
    for (const index of indexes) if (!names.has(index)) names.set(index, (await linkByIndex(host, index!))?.name)
  }
  const all = (await addresses(host)).filter(one => !OF_EVERY_LINK.test(one.address))
  await lookUp(all.map(({ index }) => index))
  const inOverlay = all.filter(({ index }) => isOverlayDevice(names.get(index) ?? ''))
  // The gateway of a bridge network lies in that network's subnet.
  const ofBridges = all.filter(({ address, index, prefix }) =>
    names.get(index) === GATEWAY_DEVICE && hostPrefix(address) === `${address}/${prefix}`)
  const hostAddresses = all
    .filter(one => !inOverlay.includes(one) && !ofBridges.includes(one)
      && ![exceptDevice, INGRESS_DEVICE, GSO_DEVICE].includes(names.get(one.index)))
    .map(one => takenByAddress(`${one.address}/${one.prefix}`, names.get(one.index) ?? 'a device'))
  const isOwn = (device: string): boolean =>
    device === exceptDevice || device === INGRESS_DEVICE || device.startsWith(HOST_END_PREFIX) || isOverlayDevice(device)
  const search = { ranges, withWidest,
    exceptDevices: all.map(({ index }) => index).filter(index => isOwn(names.get(index) ?? '')),
    // Those to tasks are known without the names of their hundreds of devices.
    taskSubnets: all.filter(({ index }) => names.get(index) === GATEWAY_DEVICE)
      .map(({ address, prefix }) => `${address}/${prefix}`) }
  const { blocks, routes } = await (cache?.read(search, one => selectRoutes(one, search)) ?? selectRoutes(scan, search))
  const others = routes.filter(({ destination }) => !OF_EVERY_LINK.test(destination))
  await lookUp(others.map(({ device }) => device))
  const hostRoutes = others
    .map(({ destination, device }) => ({ destination, device: names.get(device) ?? null }))
    .filter(({ destination, device }) =>
      device === null || !(isOwn(device) || ofBridges.some(({ address }) => hostPrefix(address) === destination)))
    // A host has an unreachable route for the IPv6 prefix that was delegated to it, which is meant to be subnetted.
    .filter(({ destination, device }) => familyOf(destination) === 4 || device !== 'lo')
    .map(({ destination, device }) => takenByRoute(destination, device))
  return [...hostAddresses, ...hostRoutes, ...blocks]
}

export function subnetsOf(networks: readonly Pick<NetworkRecord, 'subnet' | 'subnet6'>[]): string[] {
  return networks.flatMap(({ subnet, subnet6 }) => subnet6 === undefined ? [subnet] : [subnet, subnet6])
}

/** What other nodes have told, those that are away among them: they may come back. */
export function subnetsElsewhere(records: ClusterRecords, nodeId: string): Taken[] {
  return [...records.subnets].filter(([id]) => id !== nodeId).flatMap(([id, { subnets, subnets6 = [] }]) => {
    const name = records.nodes.get(id)?.name ?? 'another node'
    return [...subnets, ...subnets6].map(({ cidr, reason }) => ({ cidr, reason: `${reason} on ${name}` }))
  })
}

/** The networks whose addresses mean something else there, and what. */
export function overlapsWith(taken: readonly Taken[], networks: readonly NetworkRecord[],
): { name: string; subnet: string; reason: string }[] {
  const obstacles = obstaclesOf(taken)
  return networks.flatMap(({ name, subnet: subnet4, subnet6 }) =>
    [subnet4, subnet6 ?? []].flat().flatMap(subnet => {
      const cidr = Prefix.tryParse(subnet)!
      return obstacles.filter(one => one.cidr.overlaps(cidr)).map(({ reason }) => ({ name, subnet, reason }))
    }))
}

/** As many subnets as fit into a row; IPv4 has priority. */
export function subnetsRowOf(own: readonly Taken[]): SubnetsRow {
  const ofFamily = (family: number): Taken[] => own.filter(({ cidr }) => familyOf(cidr) === family).slice(0, SUBNETS_TOLD_MAX)
  const [subnets, subnets6] = [ofFamily(4), ofFamily(6)]
  while (subnets6.length > 0 && encodeRow({ subnets, subnets6 }).length > VALUE_OCTETS_MAX) subnets6.pop()
  return subnets6.length === 0 ? { subnets } : { subnets, subnets6 }
}

/** It lives for one membership. */
export class HostSubnets {
  readonly #parts: Parts
  readonly #link: ClusterLink
  readonly #loop: Loop
  readonly #once = new LogOnce()
  readonly #cache = new RouteCache<SelectedRoutes>()
  #own: Taken[] = []
  #isStarted = false

  constructor(parts: Parts, link: ClusterLink, ended: AbortSignal) {
    this.#parts = parts
    this.#link = link
    this.#loop = parts.loops.add({ what: "publish the host's routes", severity: 'warning',
      everyMs: parts.config.timers.reconcileSeconds * 1000, signal: ended }, signal => this.#look(signal))
  }

  /** Rows have changed. */
  follow(): void {
    if (this.#isStarted) return this.#compare()
    this.#isStarted = true
    this.#loop.start()
    this.#loop.run()
  }

  async #look(signal: AbortSignal): Promise<void> {
    const { host, state } = this.#parts
    const all = await hostSubnets(host, subnetsOf(state.networks.list()), { withWidest: true, cache: this.#cache })
    if (signal.aborted) return
    this.#own = widestSubnets(all)
    this.#publish()
    this.#compare()
  }

  #publish(): void {
    const link = this.#link
    const row = subnetsRowOf(this.#own)
    const told = row.subnets.length + (row.subnets6?.length ?? 0)
    if (told < this.#own.length) this.#say(`too many host routes: only the widest ${told} are advertised to other nodes`)
    const known = link.records.subnets.get(link.nodeId)
    if (known !== undefined && isDeepStrictEqual([known.subnets, known.subnets6], [row.subnets, row.subnets6])) return
    link.write([{ table: TABLE_SUBNETS, key: nodeKey(link.nodeId), value: encodeRow(row) }])
  }

  /** A route may come after the network whose addresses it takes. */
  #compare(): void {
    const { nodeId, records } = this.#link
    const taken = [...this.#own, ...subnetsElsewhere(records, nodeId)]
    const networks = this.#parts.state.networks.list().filter(({ scope }) => scope !== 'local')
    for (const { name, reason, subnet } of overlapsWith(taken, networks)) {
      this.#say(`network ${name} (${subnet}) overlaps ${reason}, so its addresses are ambiguous on that host; `
        + 'recreate the network with a different --subnet')
    }
  }

  #say(text: string): void {
    if (this.#once.isNew(text)) this.#parts.log.warn(text)
  }
}
