// Everything that the reconciler reads from the kernel or changes in it. Tests replace it with a model.
import type { Cancel } from '../../../base/clock.ts'
import { KernelError } from '../../../base/errors.ts'
import type { Family } from '../../../base/ip.ts'
import { type ModuleId, requireModules } from '../../../base/requirements.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { unlessMissing } from '../../../kernel/device/ipv6-settings.ts'
import { deviceNames, readSysctl, switchIpv6Off, type SysctlPath, writeSysctl } from '../../../kernel/device/sysctl.ts'
import { makeTap } from '../../../kernel/device/tap-device.ts'
import { changeNft, lacksModule, type NftCommand } from '../../../kernel/firewall/nft.ts'
import { NftTables, type TableState } from '../../../kernel/firewall/nft-tables.ts'
import { watchTables } from '../../../kernel/firewall/nft-watch.ts'
import { type Address, addresses, deleteAddress, setAddress } from '../../../kernel/netlink/address.ts'
import { type LeasedAddress, leasedAddresses } from '../../../kernel/netlink/leased-address.ts'
import { deleteLink, type Link, linkByIndex, linkByName, setLink, setNoArp } from '../../../kernel/netlink/link.ts'
import { type NetworkChanges, watchNetwork } from '../../../kernel/netlink/network-watch.ts'
import { hasRedirect, redirectIpv6 } from '../../../kernel/netlink/redirect.ts'
import { deleteRoute, putRoute, type Route, type RouteSpec } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { addRule, deleteRule, type Rule, rules, type RuleSpec } from '../../../kernel/netlink/rule.ts'
import type { KernelModules } from '../../common/kernel-modules.ts'
import { TABLE_PREFIX } from './names.ts'
import { RouteCache } from './route-cache.ts'
import { sampleRoutes } from './routes.ts'

const LOOPBACK_INDEX = 1

export type LinkPlan = Readonly<{ up: boolean; mac?: string; mtu?: number; noArp?: true }>

export type HostKernel = Readonly<{
  deviceNames(): readonly string[]
  link(nameOrIndex: string | number): Promise<Link | null>
  createPlaceholder(name: string): void
  setLink(link: Link, plan: LinkPlan): Promise<void>
  deleteLink(name: string): Promise<void>
  addresses(): Promise<readonly Address[]>
  /** The floating addresses that this node holds, which addresses() omits. */
  leasedAddresses(): Promise<readonly LeasedAddress[]>
  addAddress(device: number, cidr: string): Promise<void>
  deleteAddress(device: number, cidr: string): Promise<void>
  /** As sampleRoutes() selects them. */
  routes(family: Family): Promise<readonly Route[]>
  putRoute(route: RouteSpec): Promise<void>
  deleteRoute(route: RouteSpec): Promise<void>
  rules(family: Family): Promise<readonly Rule[]>
  addRule(rule: RuleSpec): Promise<void>
  deleteRule(rule: RuleSpec): Promise<void>
  hasRedirect(device: number): Promise<boolean>
  addRedirect(device: number): Promise<void>
  /** null: the device or the setting does not exist. */
  readSysctl(path: SysctlPath): number | null
  /** It is no error if the device is gone. */
  writeSysctl(path: SysctlPath, value: number): void
  /** tapmesh's tables, by labels such as "ip tapmesh". */
  tables(): Promise<ReadonlyMap<string, TableState>>
  changeNft(commands: readonly NftCommand[]): Promise<void>
  /** `missingModules` is complete afterwards, unless nft cannot run. */
  probeModules(): Promise<void>
  missingModules: ReadonlySet<ModuleId>
  watch(onChange: (changes: NetworkChanges) => void): Cancel
  close(): void
}>

type Modules = Pick<KernelModules, 'missing' | 'probe'>

/** For a caller that only removes things. */
const UNPROBED: Modules = { missing: new Set(), probe: async () => {} }

/** @param host a netlink socket in the host's namespace */
export function openHostKernel(host: Rtnetlink, modules = UNPROBED): HostKernel {
  const tables = new NftTables(TABLE_PREFIX)
  const routes = { 4: new RouteCache<Route[]>(), 6: new RouteCache<Route[]>() }
  return {
    deviceNames,
    link: which => typeof which === 'string' ? linkByName(host, which) : linkByIndex(host, which),
    createPlaceholder(name) {
      for (const fd of makeTap({ name, offload: 0, count: 1, steering: -1 }).fds) closeDescriptor(fd)
      switchIpv6Off(name)
    },
    async setLink(link, { noArp, ...change }) {
      if (noArp === true) await setNoArp(host, link)
      await setLink(host, link.name, change)
    },
    deleteLink: name => deleteLink(host, name),
    addresses: () => addresses(host),
    leasedAddresses: () => leasedAddresses(host),
    addAddress: (device, cidr) => setAddress(host, device, cidr, { noDad: cidr.includes(':') }),
    deleteAddress: (device, cidr) => deleteAddress(host, device, cidr),
    routes: family => routes[family].read(null, scan => sampleRoutes(scan, family)),
    putRoute: route => putRoute(host, route),
    deleteRoute: route => deleteRoute(host, route),
    rules: family => rules(host, family),
    addRule: rule => addRule(host, rule),
    deleteRule: rule => deleteRule(host, rule),
    hasRedirect: device => hasRedirect(host, device),
    addRedirect: device =>
      redirectIpv6(host, '::1', device, LOOPBACK_INDEX).catch((error: unknown) => {
        requireModules(modules.missing, 'redirect')
        throw error
      }),
    readSysctl: path => unlessMissing(() => readSysctl(path)),
    writeSysctl: (path, value) => void unlessMissing(() => writeSysctl(path, value)),
    tables: () => tables.read(),
    changeNft: commands =>
      changeNft(commands).catch((error: unknown) => {
        if (lacksModule(error)) requireModules(modules.missing, 'nftables', 'nat')
        throw error
      }),
    probeModules: () => modules.probe(),
    missingModules: modules.missing,
    watch(onChange) {
      const cancels = [watchNetwork(onChange)]
      try {
        cancels.push(watchTables(TABLE_PREFIX, () => onChange({ changed: new Set([null]), routed: new Set() })))
      } catch (error) {
        if (!(error instanceof KernelError)) throw error // without nftables, writing a table reports it
      }
      return () => cancels.forEach(cancel => cancel())
    },
    close() {
      for (const one of [tables, routes[4], routes[6]]) one.close()
    },
  }
}
