// Which device carries the underlay, asked in the ways in which people name it.
import { addresses } from './address.ts'
import { type Link, linkByIndex } from './link.ts'
import type { Route } from './route.ts'
import { scanRoutes } from './route-scan.ts'
import type { Rtnetlink } from './rtnetlink.ts'

/** Loopback and link-local. */
const LOCAL_IPV6 = /^(?:::1$|fe[89ab][0-9a-f]:)/
const RT_TABLE_MAIN = 254

export type AddressedDevice = Readonly<{
  device: string
  address: string
  prefix: number
  mtu: number
  isUp: boolean
}>

/**
 * All IPv4 addresses of the host, then its stable global and unique local IPv6 addresses. The order is the kernel's,
 * so the primary IPv4 address of a device comes first.
 */
export async function addressedDevices(rt: Rtnetlink): Promise<AddressedDevice[]> {
  const present = new Map<number, Link | null>()
  const found: AddressedDevice[] = []
  for (const { address, index, isTransient, prefix } of await addresses(rt)) {
    if (isTransient || LOCAL_IPV6.test(address)) continue
    const link = present.get(index) ?? await linkByIndex(rt, index)
    present.set(index, link)
    if (link !== null) found.push(Object.freeze({ device: link.name, address, prefix, mtu: link.mtu, isUp: link.up }))
  }
  return found
}

/** The device that has this address, null when none has. Of several, one that is up. */
export function deviceOfAddress(
  there: readonly AddressedDevice[], address: string,
): AddressedDevice | null {
  const found = there.filter(one => one.address === address)
  return found.find(({ isUp }) => isUp) ?? found[0] ?? null
}

/**
 * The device by which this host reaches the rest of the world, null when it does not.
 * @param scan of the same namespace as `rt`
 */
export async function defaultRouteDevice(rt: Rtnetlink, family: 4 | 6 = 4, scan = scanRoutes): Promise<string | null> {
  const defaults: Route[] = []
  await scan(family, route => {
    if (route.length === 0 && route.table === RT_TABLE_MAIN) defaults.push(route.parse())
  })
  const [best] = defaults.sort((a, b) => a.metric - b.metric)
  if (best === undefined || best.device === null) return null
  return (await linkByIndex(rt, best.device))?.name ?? null
}
