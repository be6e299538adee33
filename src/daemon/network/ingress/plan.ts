// What published ports need on the host. Pure.
//
//   client -> table tapmesh_ports (alias) -> route in table local -> table tapmesh_ports (address) -> tm-ingress
//
// The route is in table `local` because the kernel checks it first, whatever rules a VPN has added.
import { type Family, familyOf, parseIp, parseIpPrefix } from '../../../base/ip.ts'
import { hostLabel, portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import { LOCAL_TABLE } from '../../../kernel/netlink/route.ts'
import { bridgesOf, type HostFacts, isLinkLocal6 } from '../host/facts.ts'
import { INGRESS_DEVICE } from '../host/names.ts'
import { type DevicePlan, type HostPlan, IPV6_FORWARDING, IPV6_OFF, type RulePlan,
  SENDS_AS_HOST } from '../host/plan.ts'
import { ALIAS_RANGES, aliasesOf, isAlias } from './aliases.ts'
import { withoutOldRules } from './old-rules.ts'
import { holdingRules, PORT_TABLES, portRules } from './rules.ts'
import { isLoopback, type SteeredRange } from './steered-ports.ts'

export type IngressState =
  | Readonly<{ kind: 'none' }>
  /** `isComplete` is false while the previous daemon may have had more ports. */
  | Readonly<
    { kind: 'serving'; mac: string; mtu: number; ports: readonly SteeredRange[]; isComplete: boolean;
      floating?: readonly string[] }
  >
  /** `isOpen`: the packet workers hold the device, which disappears with them. */
  | Readonly<{ kind: 'stopped'; ports: readonly SteeredRange[]; isOpen: boolean }>

/** Reverse path filtering rejects everything from a device without an address. */
const DEVICE_ADDRESS = '127.0.16.0/32'
const PORTS_NAMED_MAX = 8

/** @param closed the floating addresses that accept no new connections */
export function planIngress(state: IngressState, host: HostFacts, family: Family,
  closed: readonly string[] = []): HostPlan {
  const table = PORT_TABLES[family]
  const addresses = host.addresses.map(({ address }) => address)
    .filter(address => familyOf(address) === family && !address.startsWith('127.') && !isLinkLocal6(address))
  const isAvailable = family === 4
    || (addresses.length > 0 && host.sysctl(['ipv6', 'conf', 'all', 'disable_ipv6']) !== null)
  const ports = state.kind !== 'none' && isAvailable ? portsOfFamily(state.ports, family) : []
  const isServed = state.kind === 'serving' && ports.length > 0
  const floating = (isServed ? state.floating ?? [] : []).filter(address => familyOf(address) === family)
  const aliases = aliasesOf(isServed ? [...addresses, ...floating] : [], family)
  const copies = family === 4 ? sourceRules(host, aliases) : []
  const staleCopies = host.rules[family].filter(({ priority, source, table: number }) =>
    source !== null && source !== '0.0.0.0' && isAlias(source)
    && !copies.some(one => one.source === source && one.priority === priority && one.table === number)
  )
  const old = state.kind === 'serving' && !state.isComplete ? null : withoutOldRules(host, family)
  const rules = [...old?.restored ?? [], ...copies]
  const obsolete = { routes: old?.routes ?? [], rules: [...old?.rules ?? [], ...staleCopies] }
  const loops = { destinations: isServed ? [ALIAS_RANGES[family]] : [], table: LOCAL_TABLE }

  if (state.kind !== 'serving') {
    const held = ports.filter(({ protocol }) => protocol === 'tcp')
    const devices = family === 6 || (state.kind === 'stopped' && state.isOpen) ? [] : [INGRESS_DEVICE]
    if (held.length === 0) return { rules, loops, obsolete: { ...obsolete, devices, tables: [table] } }
    const why = `keeps the host from resetting open connections to ${portsText(held)}`
    const tables = [{ table, commands: holdingRules(family, held, host), why }]
    return { tables, rules, loops, obsolete: { ...obsolete, devices } }
  }

  const route = { destination: ALIAS_RANGES[family], table: LOCAL_TABLE,
    why: 'leads the aliases to the packet workers' }
  const device: DevicePlan = {
    name: INGRESS_DEVICE,
    why: 'passes the packets of published ports to the packet workers, and their replies back',
    ...family === 4
      ? {
        link: { up: true, mac: state.mac, mtu: state.mtu, noArp: true },
        sysctls: { ...SENDS_AS_HOST, route_localnet: 1 },
        addresses: [DEVICE_ADDRESS],
        routes: [route],
      }
      : ports.length === 0
      ? { sysctls: IPV6_OFF }
      : { sysctls: IPV6_FORWARDING, routes: [route], ...addresses.includes('::1') && { redirectsLoopback: true } },
  }
  if (ports.length === 0) return { devices: [device], rules, loops, obsolete: { ...obsolete, tables: [table] } }
  const devices = new Set(host.addresses.filter(({ address }) => aliases.has(address)).map(one => one.device))
  const bridges = bridgesOf(host).filter(name => devices.has(name))
  const floatingRules = { addresses: floating, closed: closed.filter(address => floating.includes(address)) }
  const why = `replaces the host's address with an alias while a packet for ${portsText(ports)} is routed`
  return {
    tables: [{ table, commands: portRules(family, ports, aliases, bridges, floatingRules, host), role: 'entry', why }],
    devices: [device],
    rules,
    loops,
    obsolete,
    needsForwarding: ports.some(port => !isLoopback(port)) && addresses.some(address => address !== '::1'),
  }
}

export function rangeLabel({ first, last, protocol, ...binding }: SteeredRange): string {
  return `${hostLabel(binding)}:${first === last ? first : `${first}-${last}`}/${protocol}`
}

function portsText(ports: readonly SteeredRange[]): string {
  const more = ports.length > PORTS_NAMED_MAX ? ` and ${ports.length - PORTS_NAMED_MAX} more` : ''
  return ports.slice(0, PORTS_NAMED_MAX).map(rangeLabel).join(', ') + more
}

/**
 * A host with several uplinks selects the routing table by the source address. Reverse path filtering asks for the route
 * back from the alias, so the alias needs the same rules.
 */
function sourceRules(host: HostFacts, aliases: ReadonlyMap<string, string>): RulePlan[] {
  return host.rules[4].flatMap(rule => {
    const { destination, isPlain, port, priority, protocol, source, sourceLength = 32, sourcePort, table } = rule
    const hasOtherTests = [destination, port, protocol, sourcePort, rule.suppressedPrefix].some(test => test !== null)
    if (!isPlain || source === null || hasOtherTests) return []
    const sources = parseIpPrefix(`${source}/${sourceLength}`)
    return [...aliases].filter(([address]) => sources.contains(parseIp(address))).map(([address, alias]) => ({
      priority,
      table,
      source: alias,
      why: `applies the host's rule for ${address} to its alias`,
    }))
  })
}
