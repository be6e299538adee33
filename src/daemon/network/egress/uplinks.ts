// Devices of the host that must pass on packets, so that answers find their way back to tasks. A
// machine that is a router already is left as it is; on another one only these devices are told to,
// and the packet filter sees to it that they do so for tasks alone.
import type { Family } from '../../../base/ip.ts'
import { unlessMissing } from '../../../kernel/device/ipv6-settings.ts'
import { readSysctl, type SysctlPath, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { linkByIndex, linkByName } from '../../../kernel/netlink/link.ts'
import { routes } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import {
  GATEWAY_DEVICE, GSO_DEVICE, HOST_END_PREFIX, INGRESS_DEVICE, isOverlayDevice, isRoutedTable,
} from '../host/names.ts'

const NOT_UPLINKS = ['lo', GATEWAY_DEVICE, INGRESS_DEVICE, GSO_DEVICE]
/** Every interface with IPv6 has this route. */
const LINK_LOCAL = 'fe80::/64'

/**
 * Those that are to be opened: all with routes of the family that do not pass on packets by themselves, and
 * those that were opened before.
 * @param gateway the source address of the routes to tasks, whose many devices are not looked up
 */
export async function closedUplinks(host: Rtnetlink, opened: readonly string[], gateway: string | null,
  family: Family = 4): Promise<string[]> {
  if (isRouter(family)) return []
  const routed = new Set((await routes(host, family)).flatMap(({ destination, device, source, table }) =>
    (source !== null && source === gateway) || isRoutedTable(table) || destination === LINK_LOCAL ? [] : device ?? []))
  const closed = new Set<string>()
  for (const name of opened) if (await linkByName(host, name) !== null) closed.add(name)
  for (const index of routed) {
    const link = await linkByIndex(host, index)
    if (link !== null && isForeign(link.name) && !areOpen([link.name], family)) closed.add(link.name)
  }
  return [...closed]
}

/** Whether each passes on packets. A device that has gone this moment needs nothing. */
export function areOpen(devices: readonly string[], family: Family = 4): boolean {
  return devices.every(device => (unlessMissing(() => readSysctl(switchOf(device, family))) ?? 1) === 1)
}

/** The host may have become a router since `devices` were chosen. */
export function openUplinks(devices: readonly string[], family: Family = 4): void {
  setForwarding(devices, family, 1)
}

/** As they were; but who has made the machine a router meanwhile wants them to stay open. */
export function closeUplinks(devices: readonly string[], family: Family = 4): void {
  setForwarding(devices, family, 0)
}

export function isRouter(family: Family): boolean {
  return unlessMissing(() => readSysctl([family === 4 ? 'ipv4' : 'ipv6', 'conf', 'all', 'forwarding'])) === 1
}

function isForeign(name: string): boolean {
  return !NOT_UPLINKS.includes(name) && !name.startsWith(HOST_END_PREFIX) && !isOverlayDevice(name)
}

function switchOf(device: string, family: Family): SysctlPath {
  return family === 4 ? ['ipv4', 'conf', device, 'forwarding'] : ['ipv6', 'conf', device, 'force_forwarding']
}

function setForwarding(devices: readonly string[], family: Family, value: number): void {
  if (isRouter(family)) return
  for (const device of devices) unlessMissing(() => writeSysctl(switchOf(device, family), value))
}
