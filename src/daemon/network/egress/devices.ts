// The veth pair of a task in the gateway network. Each step changes only what differs, so it can be repeated at any time.
import type { Family } from '../../../base/ip.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { isIpv6Enabled, switchIpv6On } from '../../../kernel/device/ipv6-settings.ts'
import { switchIpv6Off, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { openNetns, withNetns } from '../../../kernel/namespace/netns.ts'
import { setAddress } from '../../../kernel/netlink/address.ts'
import { deleteLink, type Link, linkByName, setLink } from '../../../kernel/netlink/link.ts'
import { setNeighbour } from '../../../kernel/netlink/neighbour.ts'
import { deleteRoute, deviceTowards, putRoute, type Route, routes } from '../../../kernel/netlink/route.ts'
import { type Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { makeVeth } from '../../../kernel/netlink/veth.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import { withRtnetlink } from '../endpoints/endpoints.ts'
import { PRIVATE_RANGES } from '../host/routes.ts'
import { DEFAULT_ROUTES } from '../endpoints/destinations.ts'
import { restoreSubnetRoute } from '../endpoints/subnet-route.ts'
import type { GatewayAddress } from '../networks/gateway-subnet.ts'

/** A network of the task that is as wide as a private range keeps its own route. */
const PRIVATE_METRIC = 2048

/** What a task routes to its host: every address, only the private ranges, or nothing new. */
export type Reach = 'all' | 'private' | 'none'
export type Plug = Readonly<{ address: string; mac: string; interface: string; device: string }>
type SizedPlug = Plug & Readonly<{ mtu: number; isDualStack: boolean }>

/**
 * The pair of a task, and the host's way to it.
 * @param reach with "none", the task gets no default route, so its connections fail at once
 */
export async function setPlug(host: Rtnetlink, netns: string, plug: SizedPlug, gateway: GatewayAddress,
  reach: Reach): Promise<void> {
  // An interface below the minimum would lose IPv6, so only the IPv4 routes get such an MTU.
  const mtu = plug.isDualStack ? Math.max(plug.mtu, IPV6_MTU_MIN_OCTETS) : plug.mtu
  await withRtnetlink(netns, async rt => {
    let [near, far] = await bothEnds(host, rt, plug)
    if (near === null || far === null) {
      await makePair(host, rt, netns, plug, gateway, mtu);
      [near, far] = await bothEnds(host, rt, plug)
    }
    if (near === null || far === null) return // taken away this moment; the next look makes it
    // Packets of the task are passed on, but only from the address that leads back to it.
    writeSysctl(['ipv4', 'conf', plug.device, 'forwarding'], 1)
    writeSysctl(['ipv4', 'conf', plug.device, 'rp_filter'], 1)
    // The task may have lowered its own MTU. Only then is it below that of the host's end, which is therefore lowered
    // first and raised last.
    const ownMtu = far.mtu < near.mtu ? Math.min(far.mtu, mtu) : mtu
    const ends = [() => setEnd(host, near, gateway.mac, mtu), () => setEnd(rt, far, plug.mac, ownMtu, netns)]
    for (const set of mtu > near.mtu ? ends.reverse() : ends) await set()
    await setAddresses(host, rt, [near, far], plug, gateway)
    await setRoutes(rt, far.index, gateway.address, 4, reach, plug.mtu < mtu ? plug.mtu : undefined)
  })
}

/**
 * Adds IPv6 to a pair from setPlug(), unless the task has disabled it.
 * @param plug with its IPv6 address
 * @param isDeclined the task's sysctls disable IPv6 on this interface
 */
export async function setPlugIpv6(host: Rtnetlink, netns: string, plug: Plug, gateway: GatewayAddress, reach: Reach,
  isDeclined: boolean): Promise<void> {
  if (isDeclined || !withNetns(netns, () => isIpv6Enabled())) return
  await withRtnetlink(netns, async rt => {
    const [near, far] = await bothEnds(host, rt, plug)
    if (near === null || far === null || far.mtu < IPV6_MTU_MIN_OCTETS) return
    switchIpv6On(plug.device)
    withNetns(netns, () => switchIpv6On(plug.interface, false))
    await setAddresses(host, rt, [near, far], plug, gateway)
    await setRoutes(rt, far.index, gateway.address, 6, reach)
  })
}

/** Removes the pair's IPv6 addresses and routes. The host's end is enabled first and disabled last. */
export function clearPlugIpv6(netns: string, plug: Plug): void {
  if (!isIpv6Enabled(plug.device) && isIpv6Enabled()) return
  withNetns(netns, () => switchIpv6Off(plug.interface))
  switchIpv6Off(plug.device)
}

/** Whether the namespace has a default route by another device than this one. */
export async function leadsElsewhere(netns: string, device: string, family: Family = 4): Promise<boolean> {
  return withRtnetlink(netns, async rt => {
    const own = (await linkByName(rt, device))?.index
    return (await routes(rt, family)).some(route => route.destination === DEFAULT_ROUTES[family] && route.device !== own)
  })
}

async function setAddresses(host: Rtnetlink, rt: Rtnetlink, [near, far]: readonly [Link, Link], plug: Plug,
  gateway: GatewayAddress): Promise<void> {
  const isIpv6 = plug.address.includes(':')
  await setAddress(rt, far.index, cidrOf(plug.address, gateway), { noDad: isIpv6 })
  await restoreSubnetRoute(rt, far.index, { address: plug.address, gateway: gateway.address, subnet: gateway.subnet })
  // Whether a host answers "who has" depends on its settings (arp_ignore, arp_filter): nobody asks.
  await setNeighbour(rt, far.index, gateway.address, gateway.mac)
  await setNeighbour(host, near.index, plug.address, plug.mac)
  if (await deviceTowards(host, plug.address) === near.index) return
  await putRoute(host, { destination: `${plug.address}/${isIpv6 ? 128 : 32}`, device: near.index,
    source: gateway.address })
}

async function setRoutes(rt: Rtnetlink, device: number, gateway: string, family: Family, reach: Reach,
  mtu?: number): Promise<void> {
  if (reach === 'none') return
  const present = (await routes(rt, family)).filter(route => route.device === device && route.gateway === gateway)
  const find = (wanted: { destination: string }): Route | undefined =>
    present.find(({ destination }) => destination === wanted.destination)
  const all = [{ destination: DEFAULT_ROUTES[family], device, gateway }]
  const some = PRIVATE_RANGES[family].map(destination => ({ destination, device, gateway, metric: PRIVATE_METRIC }))
  const [wanted, unwanted] = reach === 'all' ? [all, some] : [some, all]
  for (const route of wanted) {
    const found = find(route)
    // Any other MTU of the route is the task's own.
    const isOutdated = found?.mtu !== mtu && (mtu !== undefined || found!.mtu! < IPV6_MTU_MIN_OCTETS)
    if (found === undefined || isOutdated) await putRoute(rt, { ...route, mtu })
  }
  for (const route of unwanted) if (find(route) !== undefined) await deleteRoute(rt, route)
}

function cidrOf(address: string, { subnet }: GatewayAddress): string {
  return address + subnet.slice(subnet.indexOf('/'))
}

/** With the host's end goes the task's. */
export async function removePlug(host: Rtnetlink, { device }: Pick<Plug, 'device'>): Promise<void> {
  await deleteLink(host, device)
}

/** The host's end of it, and the task's; null: it is not there. */
async function bothEnds(host: Rtnetlink, rt: Rtnetlink, plug: Plug,
): Promise<[near: Link | null, far: Link | null]> {
  return [await linkByName(host, plug.device), await linkByName(rt, plug.interface)]
}

/** Of a pair that somebody took apart, what is still there goes first. */
async function makePair(host: Rtnetlink, rt: Rtnetlink, netns: string, plug: Plug,
  gateway: GatewayAddress, mtu: number): Promise<void> {
  await deleteLink(host, plug.device)
  await deleteLink(rt, plug.interface)
  const near = { name: plug.device, mac: gateway.mac, mtu }
  const far = { name: plug.interface, mac: plug.mac, mtu }
  const fd = openNetns(netns)
  try {
    await makeVeth(host, near, far, fd)
  } finally {
    closeDescriptor(fd)
  }
  switchIpv6Off(plug.device)
  withNetns(netns, () => switchIpv6Off(plug.interface))
}

/** @param netns of the task's end */
async function setEnd(rt: Rtnetlink, link: Link, mac: string, mtu: number, netns?: string): Promise<void> {
  if (link.up && link.mtu === mtu && link.mac === mac) return
  await setLink(rt, link.name, { mac, mtu, up: true })
  if (link.mtu >= IPV6_MTU_MIN_OCTETS) return
  // An interface that reaches the minimum again gets the default IPv6 settings.
  if (netns === undefined) switchIpv6Off(link.name)
  else withNetns(netns, () => switchIpv6Off(link.name))
}
