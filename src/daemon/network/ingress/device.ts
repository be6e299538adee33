// What the kernel of the host needs so that published ports come to us: a device, a routing table
// that leads every address of the host there, and for each port a rule that asks this table first.
// Each step looks first and changes only what differs, so all of it can be done again at any time.
import { KernelError } from '../../../base/errors.ts'
import { parsePrefix } from '../../../base/ip.ts'
import { INGRESS_DEVICE } from '../host/names.ts'
import { type TapKind, tapOffload } from '../../../kernel/device/features.ts'
import { readSysctl, switchIpv6Off, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { closeTap, endPersistence, makeTap, type Tap } from '../../../kernel/device/tap-device.ts'
import { addresses, setAddress } from '../../../kernel/netlink/address.ts'
import { deleteLink, linkByName, setLink, setNoArp } from '../../../kernel/netlink/link.ts'
import { deleteRoute, routes, setRoute } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import type { HostEndpoint, NetworkRecord } from '../../store/state.ts'
import { GSO_DEVICE_ADDRESS } from '../underlay/gso-device.ts'
import { steerIpv6, unsteerIpv6 } from './ipv6.ts'
import { INGRESS_TABLE, setRules } from './rules.ts'
import type { Steered } from './steered-ports.ts'

/**
 * Where a host asks whence packets come (rp_filter), fragments and errors from tasks pass only by a
 * device with an address: fib_validate_source() of the kernel. This one is of no use to anybody.
 */
const OWN_ADDRESS = '127.0.16.0/32'
const SETTINGS = { accept_local: 1, forwarding: 1, route_localnet: 1, rp_filter: 2 } as const
const LOOPBACK_PREFIX = 8
const HOST_PREFIX = 32

/** The device and its routes outlive the process. Otherwise the host would reset open connections in a restart. */
export async function openIngress(host: Rtnetlink, kind: TapKind): Promise<Tap> {
  const offload = tapOffload(kind.offload)
  const tap = makeTap({ ...kind, name: INGRESS_DEVICE, offload })
  try {
    const link = await linkByName(host, INGRESS_DEVICE)
    // Otherwise a new device would give itself a link-local address when it comes up.
    if (link?.up === false) switchIpv6Off(INGRESS_DEVICE)
    if (link !== null) await setNoArp(host, link)
    return tap
  } catch (error) {
    closeTap(tap)
    throw error
  }
}

/** Others may set them, too: udev(7) applies the files of sysctl.d(5) to each new device. */
function configureIngress(): void {
  for (const [knob, value] of Object.entries(SETTINGS)) {
    const path = ['ipv4', 'conf', INGRESS_DEVICE, knob as keyof typeof SETTINGS] as const
    if (readSysctl(path) !== value) writeSysctl(path, value)
  }
}

/** Whether the host passes packets on; it has to, and does not always by itself. */
export function isForwarding(): boolean {
  return readSysctl(['ipv4', 'conf', 'all', 'forwarding']) === 1
}

export function beginForwarding(): void {
  writeSysctl(['ipv4', 'conf', 'all', 'forwarding'], 1)
}

/**
 * Lead these ports to the device.
 * @param keepsOthers rules for other ports are not removed
 * @returns why some IPv6 clients are not served; null if all are
 */
export async function steer(host: Rtnetlink, { mac }: HostEndpoint, { mtu }: NetworkRecord,
  ports: readonly Steered[], keepsOthers = false): Promise<string | null> {
  await setLink(host, INGRESS_DEVICE, { mac, mtu, up: true })
  configureIngress()
  const link = await linkByName(host, INGRESS_DEVICE)
  if (link === null) return null // taken away this moment; it is made again
  await routeAddresses(host, link.index)
  await setRules(host, 4, ports, keepsOthers)
  return steerIpv6(host, link, ports, keepsOthers).catch((error: unknown) => {
    if (error instanceof KernelError) return error.message
    throw error
  })
}

/**
 * Take all of it away again, also what an earlier daemon has left.
 * @param tap the device, if it is open: it then disappears when it is closed
 */
export async function unsteer(host: Rtnetlink, tap: Tap | undefined): Promise<void> {
  await setRules(host, 4, [])
  await unsteerIpv6(host)
  if (tap === undefined) await deleteLink(host, INGRESS_DEVICE)
  else endPersistence(tap)
}

/** A route to the device for each address of the host; whoever asks from here has it as source. */
async function routeAddresses(host: Rtnetlink, device: number): Promise<void> {
  await setAddress(host, device, OWN_ADDRESS)
  const wanted = new Map((await addresses(host))
    .filter(one => !one.address.includes(':') && one.index !== device && one.address !== GSO_DEVICE_ADDRESS)
    .map(({ address }) => [destinationOf(address), address]))
  const seen = (await routes(host)).filter(({ table }) => table === INGRESS_TABLE)
  for (const route of seen) {
    if (route.device === device && wanted.get(route.destination) === route.source) {
      wanted.delete(route.destination)
    } else if (route.device !== null) {
      await deleteRoute(host, { ...route, device: route.device })
    }
  }
  for (const [destination, source] of wanted) {
    await setRoute(host, { destination, device, table: INGRESS_TABLE, source })
  }
}

/** All of 127.0.0.0/8 is this host. */
function destinationOf(address: string): string {
  const prefix = address.startsWith('127.') ? LOOPBACK_PREFIX : HOST_PREFIX
  return parsePrefix(`${address}/${prefix}`).toString()
}
