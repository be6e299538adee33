// The veth pair that carries a task's egress. Each step changes only what differs, so it can be repeated at any time.
import type { Family } from '../../../base/ip.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { isIpv6Enabled, switchIpv6On } from '../../../kernel/device/ipv6-settings.ts'
import { switchIpv6Off, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { openNetns, withNetns } from '../../../kernel/namespace/netns.ts'
import { addresses, deleteAddress, setAddress } from '../../../kernel/netlink/address.ts'
import { deleteLink, type Link, linkByName, setLink } from '../../../kernel/netlink/link.ts'
import { setNeighbour } from '../../../kernel/netlink/neighbour.ts'
import { deviceTowards, putRoute } from '../../../kernel/netlink/route.ts'
import { type Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { makeVeth } from '../../../kernel/netlink/veth.ts'
import { withRtnetlink } from '../../../overlay/interfaces.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { PlugRecord } from '../../store/state.ts'
import type { Applied } from '../endpoints/applied.ts'
import { restoreSubnetRoute } from '../endpoints/subnet-route.ts'
import type { GatewayAddress } from '../networks/gateway-subnet.ts'
import { type Reach, removeRoutes, setRoutes } from './routes.ts'

export type Plug = Readonly<PlugRecord>
/** `routeMtu` is at most `mtu`. */
type SizedPlug = Plug & Readonly<{ mtu: number; routeMtu?: number; isDualStack: boolean }>

/** The name under which Applied records the plug's address. In a bridge network, the endpoint has the plain names. */
export const settingOf = (plug: Plug, family: Family): string =>
  `${plug.interface} ${plug.bridge === undefined ? '' : 'egress '}ipv${family}`

/**
 * The pair of a task, and the host's way to it.
 * @param reach with "none", the task gets no default route, so its connections fail at once
 * @param beforeRemoval runs before the rest of a broken pair is removed
 */
export async function setPlug(host: Rtnetlink, netns: string, plug: SizedPlug, gateway: GatewayAddress,
  reach: Reach, applied: Applied, beforeRemoval: () => Promise<void>): Promise<void> {
  // An interface below the minimum would lose IPv6, so only the IPv4 routes get such an MTU.
  const mtu = plug.isDualStack ? Math.max(plug.mtu, IPV6_MTU_MIN_OCTETS) : plug.mtu
  await withRtnetlink(netns, async rt => {
    let [near, far] = await bothEnds(host, rt, plug)
    // attachment/shared-interface.ts creates such a pair.
    if ((near === null || far === null) && (plug.bridge ?? plug.ingress) !== undefined) return
    // The task has renamed its end, or has moved it to another namespace.
    if (near !== null && far === null && applied.get(settingOf(plug, 4)) !== undefined) return
    if (near === null || far === null) {
      await beforeRemoval()
      await makePair(host, rt, netns, plug, gateway, mtu)
      withNetns(netns, () => switchIpv6Off(plug.interface));
      [near, far] = await bothEnds(host, rt, plug)
    }
    if (near === null || far === null) return // taken away this moment; the next look makes it
    // Packets of the task are passed on, but only from the address that leads back to it.
    writeSysctl(['ipv4', 'conf', plug.device, 'forwarding'], 1)
    writeSysctl(['ipv4', 'conf', plug.device, 'rp_filter'], 1)
    if (plug.bridge === undefined) {
      await setEnds(host, rt, netns, [near, far], { ...plug, mtu }, gateway, applied)
      far = await linkByName(rt, plug.interface) ?? far
    }
    await setNextHops(host, rt, [near, far], plug, gateway)
    await setRoutes(rt, { device: far.index, gateway: gateway.address, family: 4 }, far.up ? reach : 'none', applied,
      narrowed(plug.routeMtu ?? plug.mtu, far.mtu))
  })
}

/** The MTU of a route, if it needs one. */
const narrowed = (mtu: number, deviceMtu: number): number | undefined => mtu < deviceMtu ? mtu : undefined

async function setEnds(host: Rtnetlink, rt: Rtnetlink, netns: string, [near, far]: readonly [Link, Link], plug: SizedPlug,
  gateway: GatewayAddress, applied: Applied): Promise<void> {
  const { mtu } = plug
  const setting = settingOf(plug, 4)
  // The task may have lowered its own MTU. Only then is it below that of the host's end, which is therefore lowered
  // first and raised last.
  const ownMtu = far.mtu < near.mtu ? Math.min(far.mtu, mtu) : mtu
  const ownEnd = applied.get(setting) === String(far.index) ? { mtu: ownMtu } : { mac: plug.mac, mtu: ownMtu, up: true }
  const ends = [() => setEnd(host, near, { mac: gateway.mac, mtu, up: true }), () => setEnd(rt, far, ownEnd, netns)]
  for (const set of mtu > near.mtu ? ends.reverse() : ends) await set()
  await applied.once(setting, String(far.index), () => setOwnAddress(rt, far, plug, gateway))
}

/**
 * Adds IPv6 to a pair from setPlug(), unless the task has disabled it.
 * @param plug with its IPv6 address
 * @param isDeclined the task's sysctls disable IPv6 on this interface
 */
export async function setPlugIpv6(host: Rtnetlink, netns: string, plug: SizedPlug, gateway: GatewayAddress, reach: Reach,
  isDeclined: boolean, applied: Applied): Promise<void> {
  if (isDeclined || !withNetns(netns, () => isIpv6Enabled())) return
  await withRtnetlink(netns, async rt => {
    const [near, far] = await bothEnds(host, rt, plug)
    if (near === null || far === null || far.mtu < IPV6_MTU_MIN_OCTETS) return
    switchIpv6On(plug.device)
    if (far.up) {
      await applied.once(settingOf(plug, 6), String(far.index), async () => {
        withNetns(netns, () => switchIpv6On(plug.interface, false))
        await setOwnAddress(rt, far, plug, gateway)
      })
    }
    // A task that has disabled IPv6 on this interface cannot have a neighbor there.
    const isUsable = far.up && withNetns(netns, () => isIpv6Enabled(plug.interface))
    if (isUsable) await setNextHops(host, rt, [near, far], plug, gateway)
    await setRoutes(rt, { device: far.index, gateway: gateway.address, family: 6 }, isUsable ? reach : 'none', applied,
      narrowed(Math.max(plug.routeMtu ?? plug.mtu, IPV6_MTU_MIN_OCTETS), far.mtu))
  })
}

/**
 * Removes the pair's IPv6 addresses and routes. The host's end is enabled first and disabled last.
 * @param own what an interface in a bridge network loses, because its endpoint keeps IPv6
 */
export async function clearPlugIpv6(netns: string, plug: Plug, own: { gateway: GatewayAddress; address: string | null }
): Promise<void> {
  if (!isIpv6Enabled(plug.device) && isIpv6Enabled()) return
  if (plug.bridge === undefined) withNetns(netns, () => switchIpv6Off(plug.interface))
  else {
    await withRtnetlink(netns, async rt => {
      const far = await linkByName(rt, plug.interface)
      if (far === null) return
      await removeRoutes(rt, { device: far.index, gateway: own.gateway.address, family: 6 })
      const found = (await addresses(rt)).find(one => one.index === far.index && one.address === own.address)
      if (found !== undefined) await deleteAddress(rt, far.index, `${found.address}/${found.prefix}`)
    })
  }
  switchIpv6Off(plug.device)
}

async function setOwnAddress(rt: Rtnetlink, far: Link, { address }: Plug, gateway: GatewayAddress): Promise<void> {
  await setAddress(rt, far.index, cidrOf(address, gateway), { noDad: address.includes(':') })
  await restoreSubnetRoute(rt, far.index, { address, gateway: gateway.address, subnet: gateway.subnet })
}

async function setNextHops(host: Rtnetlink, rt: Rtnetlink, [near, far]: readonly [Link, Link], plug: Plug,
  gateway: GatewayAddress): Promise<void> {
  const isIpv6 = plug.address.includes(':')
  // Whether a host answers "who has" depends on its settings (arp_ignore, arp_filter): nobody asks.
  await setNeighbour(rt, far.index, gateway.address, gateway.mac)
  await setNeighbour(host, near.index, plug.address, far.mac ?? plug.mac)
  if (await deviceTowards(host, plug.address) === near.index) return
  await putRoute(host, { destination: `${plug.address}/${isIpv6 ? 128 : 32}`, device: near.index,
    source: gateway.address })
}

function cidrOf(address: string, { subnet }: GatewayAddress): string {
  return address + subnet.slice(subnet.indexOf('/'))
}

/** With the host's end goes the task's. */
export async function removePlug(host: Rtnetlink, { device }: Pick<Plug, 'device'>): Promise<void> {
  await deleteLink(host, device)
}

/** The host's end of it, and the task's; null: it is not there. */
export async function bothEnds(host: Rtnetlink, rt: Rtnetlink, plug: Plug,
): Promise<[near: Link | null, far: Link | null]> {
  return [await linkByName(host, plug.device), await linkByName(rt, plug.interface)]
}

/** Of a pair that somebody took apart, what is still there goes first. */
export async function makePair(host: Rtnetlink, rt: Rtnetlink, netns: string, plug: Plug,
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
}

/** @param netns of the task's end */
async function setEnd(rt: Rtnetlink, link: Link, wanted: Readonly<{ mac?: string; mtu: number; up?: boolean }>,
  netns?: string): Promise<void> {
  const { mac = link.mac, mtu, up = link.up } = wanted
  if (link.up === up && link.mtu === mtu && link.mac === mac) return
  await setLink(rt, link.name, wanted)
  if (link.mtu >= IPV6_MTU_MIN_OCTETS) return
  // An interface that reaches the minimum again gets the default IPv6 settings.
  if (netns === undefined) switchIpv6Off(link.name)
  else withNetns(netns, () => switchIpv6Off(link.name))
}
