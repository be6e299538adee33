// What the host has, as the plans of features need to know it.
import type { Family } from '../../../base/ip.ts'
import type { ModuleId } from '../../../base/requirements.ts'
import type { SysctlPath } from '../../../kernel/device/sysctl.ts'
import type { Link } from '../../../kernel/netlink/link.ts'
import { MAIN_TABLE, type Route } from '../../../kernel/netlink/route.ts'
import type { Rule } from '../../../kernel/netlink/rule.ts'
import type { HostKernel } from './kernel.ts'
import { GATEWAY_DEVICE, isRoutedTable } from './names.ts'

export type HostAddress = Readonly<{ device: string; address: string; prefix: number }>
export type HostRoute = Route & Readonly<{ deviceName: string | null }>

export type HostFacts = Readonly<{
  /** Of all devices. */
  deviceNames: ReadonlySet<string>
  /** The devices that the addresses and routes name, by index. */
  links: ReadonlyMap<number, Link>
  addresses: readonly HostAddress[]
  /** The floating addresses that this node holds. They are read only if lacksFib(). */
  leased: readonly string[]
  /** A sample (routes.ts), without the routes to single tasks, whose many devices are not looked up. */
  routes: Readonly<Record<Family, readonly HostRoute[]>>
  rules: Readonly<Record<Family, readonly Rule[]>>
  /** False if IPv6 is disabled by sysctl, or missing from the kernel. */
  hasIpv6: boolean
  /** The kernel can forward IPv6 on single interfaces, as Linux 6.17 and later. */
  hasForceForwarding: boolean
  missingModules: ReadonlySet<ModuleId>
  /** The current value; null if the setting does not exist. */
  sysctl(path: SysctlPath): number | null
}>

export async function readHost(kernel: HostKernel): Promise<HostFacts> {
  const deviceNames = new Set(kernel.deviceNames())
  const links = new Map<number, Link>()
  const nameOf = async (index: number | null): Promise<string | null> => {
    const link = index === null ? null : links.get(index) ?? await kernel.link(index)
    if (link !== null) links.set(index!, link)
    return link?.name ?? null
  }

  const addresses: HostAddress[] = []
  for (const { address, index, prefix } of await kernel.addresses()) {
    const device = await nameOf(index)
    if (device !== null) addresses.push({ device, address, prefix })
  }
  const gateways = addresses.filter(({ device }) => device === GATEWAY_DEVICE).map(({ address }) => address)
  const routesOf = async (family: Family): Promise<HostRoute[]> => {
    const routes: HostRoute[] = []
    for (const route of await kernel.routes(family)) {
      const leadsToTask = isRoutedTable(route.table)
        || (route.table === MAIN_TABLE && gateways.includes(route.source ?? ''))
      if (!leadsToTask) routes.push({ ...route, deviceName: await nameOf(route.device) })
    }
    return routes
  }

  return {
    deviceNames,
    links,
    addresses,
    leased: lacksFib(kernel.missingModules) ? (await kernel.leasedAddresses()).map(({ address }) => address) : [],
    routes: { 4: await routesOf(4), 6: await routesOf(6) },
    rules: { 4: await kernel.rules(4), 6: await kernel.rules(6) },
    hasIpv6: kernel.readSysctl(['ipv6', 'conf', 'all', 'disable_ipv6']) === 0,
    hasForceForwarding: kernel.readSysctl(['ipv6', 'conf', 'lo', 'force_forwarding']) !== null,
    missingModules: kernel.missingModules,
    sysctl: kernel.readSysctl,
  }
}

/** Whether some rules list the host's addresses: local-addresses.ts. */
export function lacksFib(missing: ReadonlySet<ModuleId>): boolean {
  return missing.has('fib4') || missing.has('fib6') || missing.has('fibInet')
}

export function bridgesOf(host: HostFacts): string[] {
  return [...host.links.values()].filter(({ kind }) => kind === 'bridge').map(({ name }) => name).sort()
}

/** The kernel forwards no packet for such an address, and every interface with IPv6 has a route to them. */
export function isLinkLocal6(address: string): boolean {
  return /^fe[89ab][\da-f]:/.test(address)
}
