// What the host's kernel needs to send IPv6 clients of published ports to the ingress device.
//
// IPv6 has no route_localnet, so ::1 takes two more steps:
// - A route through another device cannot have ::1 as its source. So ::1 is unreachable in INGRESS_TABLE, the kernel
//   selects the source ::1 and repeats the lookup, and only then a rule for that source selects LOOPBACK_TABLE.
// - The kernel accepts packets for ::1 only on lo, so a filter on the device redirects the replies there.
import { KernelError } from '../../../base/errors.ts'
import { portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import { switchIpv6On } from '../../../kernel/device/ipv6-settings.ts'
import { switchIpv6Off } from '../../../kernel/device/sysctl.ts'
import { addresses } from '../../../kernel/netlink/address.ts'
import type { Link } from '../../../kernel/netlink/link.ts'
import { redirectIpv6 } from '../../../kernel/netlink/redirect.ts'
import { deleteRoute, putRoute, routes } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import { INGRESS_TABLE, LOOPBACK6, LOOPBACK_TABLE, setRules } from './rules.ts'
import type { Steered } from './steered-ports.ts'

type PortRoute = Readonly<{ destination: string; device: number | null; table: number }>

const LOOPBACK_INDEX = 1

/** The kernel does not forward packets for a link-local address, so ports are not published there. */
export function isLinkLocal6(address: string): boolean {
  return /^fe[89ab][\da-f]:/.test(address)
}

/** Why this host cannot accept IPv6 clients, and what to do; null if it can. @param mtu of the ingress network */
export async function ipv6Obstacle(host: Rtnetlink, mtu: number): Promise<string | null> {
  if ((await hostAddresses(host)).length === 0) {
    return 'IPv6 is disabled on this host; check net.ipv6.conf.all.disable_ipv6 and the kernel option ipv6.disable'
  }
  return mtu >= IPV6_MTU_MIN_OCTETS ? null
    : `the MTU of the ingress network is ${mtu}, and IPv6 requires ${IPV6_MTU_MIN_OCTETS}; raise the MTU between the nodes`
}

/** Whether clients other than the host itself can reach it over IPv6. */
export async function hasOutsideIpv6(host: Rtnetlink): Promise<boolean> {
  return (await hostAddresses(host)).some(address => address !== LOOPBACK6)
}

/**
 * @param keepsOthers rules for other ports are not removed
 * @returns why ::1 is not served; null if it is
 */
export async function steerIpv6(host: Rtnetlink, { index: device, name }: Link, ports: readonly Steered[],
  keepsOthers: boolean): Promise<string | null> {
  if (portsOfFamily(ports, 6).length === 0) {
    if (keepsOthers) return null
    await unsteerIpv6(host)
    switchIpv6Off(name)
    return null
  }
  switchIpv6On(name)
  const own = await hostAddresses(host)
  const problem = await redirectLoopback(host, device)
  await setRoutes(host, own.flatMap((address): PortRoute[] => {
    const route = { destination: `${address}/128`, device, table: INGRESS_TABLE }
    if (address !== LOOPBACK6) return [route]
    return problem === null ? [{ ...route, table: LOOPBACK_TABLE }, { ...route, device: null }] : []
  }))
  await setRules(host, 6, ports, keepsOthers)
  return problem
}

export async function unsteerIpv6(host: Rtnetlink): Promise<void> {
  await setRules(host, 6, [])
  await setRoutes(host, [])
}

async function hostAddresses(host: Rtnetlink): Promise<string[]> {
  return [...new Set((await addresses(host)).map(({ address }) => address))]
    .filter(address => address.includes(':') && !isLinkLocal6(address))
}

async function redirectLoopback(host: Rtnetlink, device: number): Promise<string | null> {
  try {
    await redirectIpv6(host, LOOPBACK6, device, LOOPBACK_INDEX)
    return null
  } catch (error) {
    if (!(error instanceof KernelError)) throw error
    return `::1 requires the kernel modules sch_ingress, cls_u32 and act_mirred (${error.message})`
  }
}

async function setRoutes(host: Rtnetlink, wanted: readonly PortRoute[]): Promise<void> {
  // The kernel lists an unreachable IPv6 route with the device lo.
  const keyOf = ({ destination, device, table }: PortRoute): string => `${table} ${destination} ${device ?? LOOPBACK_INDEX}`
  const missing = new Map(wanted.map(route => [keyOf(route), route]))
  for (const route of await routes(host, 6)) {
    const isOurs = route.table === INGRESS_TABLE || (route.table === LOOPBACK_TABLE && route.destination === `${LOOPBACK6}/128`)
    if (isOurs && !missing.delete(keyOf(route))) await deleteRoute(host, route)
  }
  for (const route of missing.values()) await putRoute(host, route)
}
