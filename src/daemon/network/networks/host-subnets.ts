// Subnets that the machines of the cluster use themselves. Each node tells the others its own, so
// that no network is given addresses which mean something else on one of them.
import type { Cancel } from '../../../base/clock.ts'
import { parsePrefix } from '../../../base/ip.ts'
import { LogOnce } from '../../../base/log-once.ts'
import {
  obstaclesOf, SUBNETS_TOLD_MAX, type Taken, takenByAddress, takenByRoute, widestSubnets,
} from '../../../cluster/networks/subnets.ts'
import { addresses } from '../../../kernel/netlink/address.ts'
import { linkByIndex } from '../../../kernel/netlink/link.ts'
import { routes } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { GATEWAY_DEVICE } from '../egress/devices.ts'
import { HOST_END_PREFIX } from '../egress/rules.ts'
import { isOverlayDevice } from '../exposure/names.ts'
import { INGRESS_DEVICE } from '../ingress/device.ts'
import { isRoutedTable } from '../routed/routing.ts'
import { GSO_DEVICE } from '../underlay/gso-device.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import { encodeRow, nodeKey, TABLE_SUBNETS } from '../../store/records/shapes.ts'
import type { NetworkRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'

type Parts = Needs<'config' | 'log' | 'clock' | 'state'>

/**
 * What this machine uses: its addresses and routes, each with the reason. A route to a single task
 * is no subnet of its own: it lies in that of the gateway's device.
 * @param exceptDevice what this one has is left out
 */
export async function hostSubnets(host: Rtnetlink, exceptDevice?: string): Promise<Taken[]> {
  const names = new Map<number | null, string | undefined>([[null, undefined]])
  const lookUp = async (indexes: readonly (number | null)[]): Promise<void> => {
    for (const index of indexes) if (!names.has(index)) names.set(index, (await linkByIndex(host, index!))?.name)
  }
  const all = (await addresses(host)).filter(one => !one.address.includes(':'))
  await lookUp(all.map(({ index }) => index))
  const inOverlay = all.filter(({ index }) => isOverlayDevice(names.get(index) ?? ''))
  const hostAddresses = all
    .filter(one => !inOverlay.includes(one)
      && ![exceptDevice, INGRESS_DEVICE, GSO_DEVICE].includes(names.get(one.index)))
    .map(one => takenByAddress(`${one.address}/${one.prefix}`, names.get(one.index) ?? 'a device'))
  // Those to tasks are known without the names of their hundreds of devices.
  const gateway = all.find(({ index }) => names.get(index) === GATEWAY_DEVICE)?.address
  const others = (await routes(host)).filter(({ destination, source, table }) => !isRoutedTable(table)
    && (source !== gateway || !destination.endsWith('/32')))
  await lookUp(others.map(({ device }) => device))
  const hostRoutes = others
    .map(({ destination, device }) => ({ destination, device: names.get(device) ?? null }))
    .filter(({ device }) => device === null || !(device === exceptDevice
      || device === INGRESS_DEVICE || device.startsWith(HOST_END_PREFIX) || isOverlayDevice(device)))
    .map(({ destination, device }) => takenByRoute(destination, device))
  return [...hostAddresses, ...hostRoutes]
}

/** What other nodes have told, those that are away among them: they may come back. */
export function subnetsElsewhere(records: ClusterRecords, nodeId: string): Taken[] {
  return [...records.subnets].filter(([id]) => id !== nodeId).flatMap(([id, { subnets }]) => {
    const name = records.nodes.get(id)?.name ?? 'another node'
    return subnets.map(({ cidr, reason }) => ({ cidr, reason: `${reason} on ${name}` }))
  })
}

/** Networks of the cluster whose addresses mean something else there, and what. */
export function overlapsWith(taken: readonly Taken[], networks: readonly NetworkRecord[],
): { name: string; subnet: string; reason: string }[] {
  const obstacles = obstaclesOf(taken)
  return networks.filter(({ scope }) => scope !== 'local').flatMap(({ name, subnet }) => {
    const cidr = parsePrefix(subnet)
    return obstacles.filter(one => one.cidr.overlaps(cidr)).map(({ reason }) => ({ name, subnet, reason }))
  })
}

export class HostSubnets {
  readonly #parts: Parts
  readonly #host: Rtnetlink
  readonly #once = new LogOnce()
  #own: Taken[] = []
  #link: ClusterLink | null = null
  #cancel: Cancel | undefined
  #isLooking = false

  constructor(parts: Parts, host: Rtnetlink) {
    this.#parts = parts
    this.#host = host
  }

  /** Rows have changed. */
  follow(link: ClusterLink): void {
    if (link === this.#link) return this.#compare(link)
    this.#link = link
    this.#cancel?.()
    const { clock, config } = this.#parts
    this.#cancel = clock.every(config.timers.reconcileSeconds * 1000, () => void this.#look(link))
    void this.#look(link)
  }

  async #look(link: ClusterLink): Promise<void> {
    if (this.#parts.state.link !== link) return this.#cancel?.() // it was left
    if (this.#isLooking) return
    this.#isLooking = true
    try {
      const all = await hostSubnets(this.#host)
      if (this.#parts.state.link !== link) return
      this.#own = widestSubnets(all)
      this.#tell(link)
      this.#compare(link)
    } catch (error) {
      this.#parts.log.error({ err: error }, "failed to read the host's routes")
    } finally {
      this.#isLooking = false
    }
  }

  #tell(link: ClusterLink): void {
    const left = this.#own.length - SUBNETS_TOLD_MAX
    if (left > 0) this.#say(`too many host routes: ${left} are not advertised to other nodes`)
    const value = encodeRow({ subnets: this.#own.slice(0, SUBNETS_TOLD_MAX) })
    const known = link.records.subnets.get(link.nodeId)
    if (known !== undefined && encodeRow({ subnets: known.subnets }).join() === value.join()) return
    link.write([{ table: TABLE_SUBNETS, key: nodeKey(link.nodeId), value }])
  }

  /** A route may come after the network whose addresses it takes. */
  #compare({ nodeId, records }: ClusterLink): void {
    const taken = [...this.#own, ...subnetsElsewhere(records, nodeId)]
    for (const { name, reason, subnet } of overlapsWith(taken, this.#parts.state.networks.list())) {
      this.#say(`network ${name} (${subnet}) overlaps ${reason}, so its addresses are ambiguous on that host; `
        + 'recreate the network with a different --subnet')
    }
  }

  #say(text: string): void {
    if (this.#once.isNew(text)) this.#parts.log.warn(text)
  }
}
