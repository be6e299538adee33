// What exposed networks need on the host. Pure.
import { type Family, parsePrefix } from '../../../base/ip.ts'
import { requireModules } from '../../../base/requirements.ts'
import { linkLocalOfMac } from '../../../base/text.ts'
import { ipv6Of } from '../../../cluster/networks/dual-stack.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { ExposureRecord, NetworkRecord } from '../../store/state.ts'
import type { HostFacts } from '../host/facts.ts'
import { EXPOSED_BRIDGES_TABLE, EXPOSURE_PREFIX, hasId, HOST_REPLY_MARK } from '../host/names.ts'
import { type DevicePlan, type HostPlan, IPV6_FORWARDING, IPV6_OFF, type RulePlan } from '../host/plan.ts'
import { carriesEgress, EXPOSURE_TABLES, exposureRules } from './rules.ts'

/** `isOpen`: the packet workers hold its TAP. */
export type Exposed = Readonly<{ exposure: ExposureRecord; network: NetworkRecord; isOpen: boolean }>

export type ExposureState = Readonly<{
  exposed: readonly Exposed[]
  /** Where the host's resolver listens; null if it does not. */
  resolverPort: number | null
  /** The node's tunnel and gossip ports. */
  ownPorts: readonly number[]
  hasEgress: boolean
}>

const BRIDGES_RULE: RulePlan = { priority: 1002, table: EXPOSED_BRIDGES_TABLE, withMark: HOST_REPLY_MARK,
  why: "sends the host's connections into exposed bridge networks through its own endpoint" }

export function planExposures(state: ExposureState, host: HostFacts, family: Family): HostPlan {
  const { exposed, hasEgress, ownPorts, resolverPort } = state
  const table = EXPOSURE_TABLES[family]
  const networks = exposed.flatMap(({ exposure, network }) => {
    const [address, subnet] = family === 4
      ? [exposure.address, network.subnet]
      : [host.hasIpv6 ? ipv6Of(network, exposure.address) : null, network.subnet6]
    return address === null || subnet === undefined ? []
      : [{ ...exposure, address, subnet, internal: network.internal, isBridge: network.bridge !== undefined }]
  })
  const devices = exposed.filter(({ isOpen }) => isOpen).map(one => deviceOf(one, host, family))
  const unknown = [...host.deviceNames]
    .filter(name => hasId(name, [EXPOSURE_PREFIX]) && !exposed.some(({ exposure }) => exposure.interface === name))
  const [rules, unusedRules] = networks.some(carriesEgress) ? [[BRIDGES_RULE], []]
    : [[], host.rules[family].filter(rule => rule.table === EXPOSED_BRIDGES_TABLE)]
  if (networks.length === 0) return { devices, obsolete: { devices: unknown, rules: unusedRules, tables: [table] } }
  // A filter that cannot be written would keep the host from forwarding for the other features too.
  requireModules(host.missingModules, 'nftables', 'nat')
  const hasFib = !host.missingModules.has(`fib${family}`)
  return {
    tables: [{
      table,
      commands: exposureRules(family, networks, family === 4 ? resolverPort : null, ownPorts, hasFib),
      role: 'filter',
      why: `limits what the host forwards into and out of ${networks.map(({ subnet }) => subnet).join(', ')}`,
    }],
    devices,
    rules,
    obsolete: { devices: family === 4 ? unknown : [], rules: unusedRules },
    // Routed pods leave through the host.
    needsForwarding: family === 6 || hasEgress || networks.some(({ route }) => route),
  }
}

function deviceOf({ exposure, network }: Exposed, host: HostFacts, family: Family): DevicePlan {
  const { address, interface: name, mac } = exposure
  const { mtu, subnet, subnet6 } = network
  const device = { name, why: `connects the host to network ${network.name}` }
  const markedRoutes = (destination: string): NonNullable<DevicePlan['routes']> =>
    carriesEgress({ ...network, isBridge: network.bridge !== undefined })
      ? [{ destination, table: EXPOSED_BRIDGES_TABLE, why: device.why }] : []
  if (family === 4) {
    return {
      ...device,
      needsFilters: true,
      link: { up: true, mac, mtu },
      // Replies to routed and mapped connections are forwarded, and the route back to a sender may use a pod's TAP.
      sysctls: { forwarding: 1, rp_filter: 2 },
      addresses: [`${address}/${parsePrefix(subnet).length}`],
      routes: [{ destination: subnet, source: address, why: device.why }, ...markedRoutes(subnet)],
    }
  }
  if (subnet6 === undefined || !host.hasIpv6 || mtu < IPV6_MTU_MIN_OCTETS) return { ...device, sysctls: IPV6_OFF }
  return {
    ...device,
    needsFilters: true,
    sysctls: IPV6_FORWARDING,
    // The kernel probes its neighbors from a link-local address.
    addresses: [`${ipv6Of(network, address)}/${subnet6.split('/')[1]}`, `${linkLocalOfMac(mac)}/64`],
    routes: markedRoutes(subnet6),
  }
}
