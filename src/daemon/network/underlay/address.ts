// Which device and address of this machine carries the tunnel. DHCP gives a device another address
// at any time, and after a power cut the machine is often up before its network is.
import { AbsentError, ConfigError } from '../../../base/errors.ts'
import {
  addressedDevices, type AddressedDevice, defaultRouteDevice, deviceOfAddress,
} from '../../../kernel/netlink/device.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { isOverlayDevice } from '../exposure/names.ts'
import { addressesText, hostAddresses } from './host-addresses.ts'

export type UnderlayAddress = Readonly<{
  device: string
  address: string
  mtu: number
}>

/** Settings of the configuration. */
export type Named = Readonly<{ address?: string | undefined; device?: string | undefined }>
/** What `init` or `join` was told, or chose: an address, and the device that had it then. */
export type Advertised = Readonly<{ address: string | null; device: string | null }>

export { NO_UNDERLAY } from '../dataplane/no-underlay.ts'

const NOTHING_ADVERTISED: Advertised = { address: null, device: null }

/**
 * By underlay.address, else by underlay.device, else what was advertised, else the device of the
 * default route.
 * @param current in use now: as long as its device has this address, no other one is taken
 * @throws AbsentError this machine does not have it, or not yet; ConfigError it never will, because
 *   the configuration contradicts itself
 */
export async function findUnderlay(rt: Rtnetlink, named: Named,
  advertised = NOTHING_ADVERTISED, current: UnderlayAddress | null = null): Promise<UnderlayAddress> {
  const there = (await addressedDevices(rt)).filter(({ device }) => !isOverlayDevice(device))
  if (named.address !== undefined) return underlayAt(named.address, named.device, there)
  if (named.device !== undefined) {
    return underlayOf(named.device, `underlay.device ${named.device}`, there, current)
  }
  const known = deviceOfAddress(there, current?.address ?? '')
    ?? deviceOfAddress(there, advertised.address ?? '')
  if (known !== null) return underlayFrom(known)
  const used = advertised.device ?? current?.device
  if (used !== undefined) return underlayOf(used, `underlay interface ${used}`, there)
  if (advertised.address !== null) {
    throw absent(`the advertised address ${advertised.address} is not assigned to any interface on this host`, there)
  }
  const device = await defaultRouteDevice(rt)
  if (device !== null) return underlayOf(device, `default route interface ${device}`, there)
  throw absent('cannot detect the underlay interface without a default route', there)
}

function underlayAt(address: string, device: string | undefined,
  there: readonly AddressedDevice[]): UnderlayAddress {
  const found = deviceOfAddress(there, address)
  if (found === null) {
    throw absent(`underlay.address ${address} is not assigned to any interface on this host`, there)
  }
  if (device === undefined || device === found.device) return underlayFrom(found)
  throw new ConfigError(`underlay.address ${address} is on ${found.device}, not on underlay.device ${device}; `
    + 'remove one of the two settings', { address })
}

function underlayOf(device: string, what: string, there: readonly AddressedDevice[],
  current: UnderlayAddress | null = null): UnderlayAddress {
  const own = there.filter(one => one.device === device)
  const found = own.find(({ address }) => address === current?.address) ?? own[0]
  if (found === undefined) throw absent(`${what} does not exist or has no IPv4 address`, there)
  return underlayFrom(found)
}

function underlayFrom({ address, device, mtu }: AddressedDevice): UnderlayAddress {
  return { device, address, mtu }
}

function absent(what: string, there: readonly AddressedDevice[]): AbsentError {
  const found = hostAddresses(there)
  const candidates = found.length === 0 ? 'this host has no other address'
    : `this host has ${addressesText(found)}`
  return new AbsentError(`${what}; ${candidates}; set underlay.address or underlay.device`)
}
