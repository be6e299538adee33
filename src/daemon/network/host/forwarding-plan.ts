// Which forwarding settings tapmesh changes on a host that is not a router by itself, and the table that keeps them
// from forwarding anything else. Pure.
//
// Forwarding is enabled on single interfaces, so other programs still find the global settings off: Docker sets its
// FORWARD policy only then. The exception is IPv6 before Linux 6.17, which has only the global setting.
import { type Family, familyOf } from '../../../base/ip.ts'
import { compareText } from '../../../base/text.ts'
import type { SysctlPath } from '../../../kernel/device/sysctl.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import type { Link } from '../../../kernel/netlink/link.ts'
import { bridgesOf, type HostFacts, isLinkLocal6 } from './facts.ts'
import { GSO_DEVICE, HOST_END_PREFIX, INGRESS_DEVICE, isOwnDevice, OVERLAY_PREFIXES } from './names.ts'
import { ACCEPT, COUNTED, device, DROP, field, match, meta, NftTable, otherDevice,
  PRIORITY_FILTER } from './nft-rules.ts'
import type { HostChanges } from './record.ts'

export const FORWARDING_TABLES = {
  4: new NftTable(4, 'tapmesh_forward'),
  6: new NftTable(6, 'tapmesh_forward'),
} as const

/** `unknown`: no feature needs forwarding, but one has no plan yet. */
export type Demand = 'needed' | 'unknown' | 'none'

export type ForwardingPlan = Readonly<{
  /** The interfaces that forward because of tapmesh. */
  devices: readonly string[]
  /**
   * net.ipv6.conf.all.forwarding is `on` because of tapmesh, or goes `off` if tapmesh has enabled it, or is `left` to
   * another program.
   */
  global: 'on' | 'off' | 'left'
  /** While it is on: the bridges of other programs that rely on it. */
  guests: readonly string[]
}>

/** Their own tables decide about the traffic of these interfaces. */
const OWN_DEVICES = [INGRESS_DEVICE, ...[HOST_END_PREFIX, ...OVERLAY_PREFIXES].map(prefix => `${prefix}*`)]

export function planForwarding(host: HostFacts, family: Family, record: HostChanges, demand: Demand): ForwardingPlan {
  const isGlobal = family === 6 && record.globalIpv6 !== null
  if (isRouter(host.sysctl, family, record)) return { devices: [], global: 'left', guests: [] }
  const guests = isGlobal ? guestsOf(host, record) : []
  if (demand === 'none' || (family === 6 && !host.hasIpv6)) {
    return { devices: [], global: guests.length > 0 ? 'left' : 'off', guests: [] }
  }
  if (isGlobal || (family === 6 && demand === 'needed' && !host.hasForceForwarding)) {
    return { devices: [], global: 'on', guests }
  }
  const devices = uplinksOf(host, family).filter(name =>
    record.opened[family].includes(name) || (demand === 'needed' && host.sysctl(forwardingOf(name, family)) === 0)
  )
  return { devices: devices.sort(), global: 'off', guests: [] }
}

/** Another program has enabled forwarding for the whole host. A write to the IPv6 setting also sets the default. */
export function isRouter(sysctl: HostFacts['sysctl'], family: Family, { globalIpv6 }: HostChanges): boolean {
  if (sysctl([`ipv${family}`, 'conf', 'all', 'forwarding']) !== 1) return false
  if (family === 4 || globalIpv6 === null) return true
  return globalIpv6.roles === null && sysctl(['ipv6', 'conf', 'default', 'forwarding']) === 1
}

export function forwardingOf(name: string, family: Family): SysctlPath {
  return family === 4 ? ['ipv4', 'conf', name, 'forwarding'] : ['ipv6', 'conf', name, 'force_forwarding']
}

export function forwardingRules(host: HostFacts, family: Family, plan: ForwardingPlan): NftCommand[] {
  const { devices, global, guests } = plan
  const table = FORWARDING_TABLES[family]
  const from = global === 'on'
    ? otherDevice('iifname', [...OWN_DEVICES, GSO_DEVICE, ...guests])
    : [match('==', meta('iifname'), { set: [...devices] })]
  const to = otherDevice('oifname', [...OWN_DEVICES, ...guests])
  // With br_netfilter, the frames that a bridge passes between its ports come through this hook too.
  const bridges = [...host.links.values()]
    .filter(({ kind, name }) => kind === 'bridge' && (global === 'on' || devices.includes(name)))
    .sort((a, b) => compareText(a.name, b.name))
  const isBridged = (
    { mac, name }: Link,
  ): NftCommand[] => [device('iifname', name), device('oifname', name), match('!=', field('daddr', 'ether'), mac)]
  // The kernel routes no IPv6 from a bridge that does not even have a link-local address.
  const hasNoAddress = [match('==', meta('iifkind'), 'bridge'),
    ...otherDevice('iifname', bridges.map(({ name }) => name))]
  return [
    ...table.flush(),
    table.chain('forward', 'filter', PRIORITY_FILTER),
    ...[...bridges.map(isBridged), ...global === 'on' ? [hasNoAddress] : []]
      .map(tests => table.rule('forward', 'bridged frames', ...tests, ACCEPT)),
    table.rule('forward', 'do not forward unrelated traffic', ...from, ...to, COUNTED, DROP),
  ]
}

/** The interfaces on which clients and replies can arrive. One with a single address, as for VRRP, has no route. */
function uplinksOf(host: HostFacts, family: Family): string[] {
  const names = new Set([
    ...host.routes[family].filter(({ destination }) => !isLinkLocal6(destination)).map(({ deviceName }) => deviceName),
    ...host.addresses.filter(({ address }) => familyOf(address) === family && !isLinkLocal6(address)).map(one =>
      one.device
    ),
    // Linux replies to ARP requests for its addresses on every interface, also on one that has only IPv6.
    ...[...host.links.values()].filter(({ hasMaster, kind }) => family === 4 && hasMaster !== true && kind !== 'bridge')
      .map(({ name }) => name),
  ])
  return [...names].flatMap(name => name === null || name === 'lo' || isOwnDevice(name) ? [] : name)
}

/**
 * A container engine that finds the setting on, as podman does, does not write it again. So only its bridge shows that
 * it needs forwarding. A bridge with the default route is the host's own.
 */
function guestsOf(host: HostFacts, { globalIpv6 }: HostChanges): string[] {
  const earlier = globalIpv6?.bridges ?? null
  if (earlier === null) return []
  return bridgesOf(host).filter(name =>
    !earlier.includes(name)
    && host.addresses.some(one => one.device === name && familyOf(one.address) === 6 && !isLinkLocal6(one.address))
    && !host.routes[6].some(({ destination, deviceName }) => deviceName === name && destination === '::/0')
  )
}
