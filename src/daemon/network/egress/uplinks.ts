// Devices of the host that must pass on packets, so that answers find their way back to tasks. A
// machine that is a router already is left as it is; on another one only these devices are told to,
// and the packet filter sees to it that they do so for tasks alone.
import { KernelError } from '../../../base/errors.ts'
import { ENOENT } from '../../../kernel/constants.ts'
import { readSysctl, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { linkByIndex, linkByName } from '../../../kernel/netlink/link.ts'
import { routes } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { isOverlayDevice } from '../exposure/names.ts'
import { isRoutedTable } from '../routed/routing.ts'
import { GATEWAY_DEVICE } from './devices.ts'
import { HOST_END_PREFIX } from './rules.ts'

const LOOPBACK = 'lo'

/**
 * Those that are to be opened: all with IPv4 routes that do not pass on packets by themselves, and
 * those that were opened before.
 * @param gateway the source address of the routes to tasks, whose many devices are not looked up
 */
export async function closedUplinks(host: Rtnetlink, opened: readonly string[], gateway: string): Promise<string[]> {
  if (isRouter()) return []
  const routed = new Set((await routes(host)).flatMap(({ device, source, table }) =>
    source === gateway || isRoutedTable(table) ? [] : device ?? []))
  const closed = new Set<string>()
  for (const name of opened) if (await linkByName(host, name) !== null) closed.add(name)
  for (const index of routed) {
    const link = await linkByIndex(host, index)
    if (link !== null && isForeign(link.name) && !passesOn(link.name)) closed.add(link.name)
  }
  return [...closed]
}

/** Whether each passes on packets. */
export function areOpen(devices: readonly string[]): boolean {
  return devices.every(passesOn)
}

/** The host may have become a router since `devices` were chosen. */
export function openUplinks(devices: readonly string[]): void {
  if (isRouter()) return
  for (const device of devices) setForwarding(device, 1)
}

/** As they were; but who has made the machine a router meanwhile wants them to stay open. */
export function closeUplinks(devices: readonly string[]): void {
  if (isRouter()) return
  for (const device of devices) setForwarding(device, 0)
}

function isForeign(name: string): boolean {
  return name !== LOOPBACK && name !== GATEWAY_DEVICE && !name.startsWith(HOST_END_PREFIX) && !isOverlayDevice(name)
}

function isRouter(): boolean {
  return passesOn('all')
}

/** A device that has gone this moment needs nothing. */
function passesOn(device: string): boolean {
  return unlessGone(() => readSysctl(['ipv4', 'conf', device, 'forwarding']) === 1) ?? true
}

function setForwarding(device: string, value: number): void {
  unlessGone(() => writeSysctl(['ipv4', 'conf', device, 'forwarding'], value))
}

function unlessGone<T>(fn: () => T): T | undefined {
  try {
    return fn()
  } catch (error) {
    if (error instanceof KernelError && error.errno === ENOENT) return undefined
    throw error
  }
}
