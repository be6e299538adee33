// Which device and address of this machine carries the tunnel. DHCP gives a device another address
// at any time, and after a power cut the machine is often up before its network is.
import { AbsentError, ConfigError } from '../../../base/errors.ts'
import { type Family, familyOf } from '../../../base/ip.ts'
import {
  addressedDevices, type AddressedDevice, deviceOfAddress,
} from '../../../kernel/netlink/device.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { isOverlayDevice } from '../host/names.ts'
import { uplinkName } from '../host/routes.ts'
import { addressesText, hostAddresses } from './host-addresses.ts'
import type { UnderlayAddress } from '../../../overlay/workers/underlay.ts'

/** Settings of the configuration. `address6` is an address, "auto" or "off". */
export type Named = Readonly<Partial<Record<'address' | 'address6' | 'device', string | undefined>>>
/** What `init` or `join` was told, or chose: the addresses, and the device that had them then. */
export type Advertised = Readonly<{
  address: string | null; address6: string | null; device: string | null; isMember: boolean
}>

const NOTHING_ADVERTISED: Advertised = { address: null, address6: null, device: null, isMember: false }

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
  const found = named.address !== undefined ? underlayAt(named.address, named.device, there)
    : await detect(rt, there, named, advertised, current)
  const address6 = findAddress6(there, { ...found, address6: current?.address6 }, named.address6, advertised.address6)
  return address6 === undefined ? found : { ...found, address6 }
}

/**
 * The IPv6 address of a dual-stack node. Undefined if the node is not dual-stack, or lacks the address at the moment.
 * @param setting underlay.address6
 * @param chosen  by `init` or `join`
 */
export function findAddress6(there: readonly AddressedDevice[],
  underlay: Readonly<{ device: string; address: string; address6?: string | undefined }>,
  setting: string | undefined, chosen: string | null): string | undefined {
  if (familyOf(underlay.address) === 6 || setting === 'off' || (setting ?? chosen) === null) return undefined
  if (setting !== undefined && setting !== 'auto') return deviceOfAddress(there, setting)?.address
  const own = there.filter(({ address, device }) => device === underlay.device && familyOf(address) === 6)
  return [chosen, underlay.address6, own[0]?.address].find(wanted => own.some(({ address }) => address === wanted))
    ?? undefined
}

async function detect(rt: Rtnetlink, all: readonly AddressedDevice[], named: Named, advertised: Advertised,
  current: UnderlayAddress | null): Promise<UnderlayAddress> {
  // A member never changes its family by itself: at boot, SLAAC often finishes before DHCP.
  const isPinned = advertised.isMember || (advertised.address !== null && named.device === undefined)
  const families: Family[] = isPinned ? [familyOf(advertised.address ?? '')] : [4, 6]
  const there = all.filter(({ address }) => families.includes(familyOf(address)))
  const onDevice = (device: string, what: string): UnderlayAddress => {
    const own = there.filter(one => one.device === device)
    const [first] = own
    if (first === undefined) {
      throw absent(`${what} does not exist or has no ${families.map(one => `IPv${one}`).join(' or ')} address`, all)
    }
    const same = own.filter(({ address }) => familyOf(address) === familyOf(first.address))
    // The kernel lists the newest IPv6 address first.
    const before = current?.address ?? (familyOf(first.address) === 6 ? advertised.address : null)
    return underlayFrom(deviceOfAddress(same, before ?? '') ?? first)
  }
  if (named.device !== undefined) return onDevice(named.device, `underlay.device ${named.device}`)
  const kept = isPinned || familyOf(current?.address ?? '') === 4 ? current : null
  const known = deviceOfAddress(there, kept?.address ?? '') ?? deviceOfAddress(there, advertised.address ?? '')
  if (known !== null) return underlayFrom(known)
  const used = advertised.device ?? kept?.device
  if (used !== undefined) return onDevice(used, `underlay interface ${used}`)
  if (advertised.address !== null) {
    throw absent(`the advertised address ${advertised.address} is not assigned to any interface on this host`, all)
  }
  for (const family of families) {
    const device = await uplinkName(rt, family)
    if (device !== null) return onDevice(device, `default route interface ${device}`)
  }
  throw absent('cannot detect the underlay interface without a default route', all)
}

function underlayAt(address: string, device: string | undefined,
  there: readonly AddressedDevice[]): UnderlayAddress {
  const found = deviceOfAddress(there, address)
  if (found === null) {
    const what = `underlay.address ${address} is not assigned to any interface on this host`
    throw familyOf(address) === 6 ? absent(`${what}, or is temporary, tentative or deprecated`, there)
      : absent(what, there, `; behind NAT, use the private address, and pass --advertise-addr ${address} to init or join`)
  }
  if (device === undefined || device === found.device) return underlayFrom(found)
  throw new ConfigError(`underlay.address ${address} is on ${found.device}, not on underlay.device ${device}; `
    + 'remove one of the two settings', { address })
}

function underlayFrom({ address, device, mtu }: AddressedDevice): UnderlayAddress {
  return { device, address, mtu }
}

function absent(what: string, there: readonly AddressedDevice[], advice = ''): AbsentError {
  const found = hostAddresses(there)
  const candidates = found.length === 0 ? 'this host has no other address'
    : `this host has ${addressesText(found)}`
  return new AbsentError(`${what}; ${candidates}; set underlay.address or underlay.device${advice}`)
}
