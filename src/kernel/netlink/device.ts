// Which device carries the underlay, asked in the ways in which people name it.
import { AF_INET } from '../constants.ts'
import { addresses } from './address.ts'
import { linkByIndex, links } from './link.ts'
import { routes } from './route.ts'
import type { Rtnetlink } from './rtnetlink.ts'

const DEFAULT_ROUTE = '0.0.0.0/0'
const RT_TABLE_MAIN = 254

export type AddressedDevice = Readonly<{
  device: string
  address: string
  prefix: number
  mtu: number
  isUp: boolean
}>

/** All IPv4 addresses of the machine, in the kernel's order: of each device the main one first. */
export async function addressedDevices(rt: Rtnetlink): Promise<AddressedDevice[]> {
  const present = new Map((await links(rt)).map(link => [link.index, link]))
  return (await addresses(rt)).flatMap(({ address, family, index, prefix }) => {
    const link = present.get(index)
    if (link === undefined || family !== AF_INET) return []
    return [Object.freeze({ device: link.name, address, prefix, mtu: link.mtu, isUp: link.up })]
  })
}

/** The device that has this IPv4 address, null when none has. Of several, one that is up. */
export function deviceOfAddress(
  there: readonly AddressedDevice[], address: string,
): AddressedDevice | null {
  const found = there.filter(one => one.address === address)
  return found.find(({ isUp }) => isUp) ?? found[0] ?? null
}

/** The device by which this host reaches the rest of the world, null when it does not. */
export async function defaultRouteDevice(rt: Rtnetlink): Promise<string | null> {
  const [best] = (await routes(rt))
    .filter(route => route.destination === DEFAULT_ROUTE && route.table === RT_TABLE_MAIN)
    .sort((a, b) => a.metric - b.metric)
  if (best === undefined || best.device === null) return null
  return (await linkByIndex(rt, best.device))?.name ?? null
}
