// What egress needs on the host, besides the veth pair of each task. Pure.
import { type Family, familyOf } from '../../../base/ip.ts'
import { MAIN_TABLE } from '../../../kernel/netlink/route.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { WayOutRecord } from '../../store/state.ts'
import { hostPrefix } from '../endpoints/destinations.ts'
import { canResend } from '../host/bound-clients.ts'
import type { HostFacts } from '../host/facts.ts'
import { localTest } from '../host/local-addresses.ts'
import { GATEWAY_DEVICE } from '../host/names.ts'
import { type HostPlan, IPV6_OFF, IPV6_ON } from '../host/plan.ts'
import { gateway6Of, gatewayOf, WAY_OUT_MTU_OCTETS } from '../networks/gateway-subnet.ts'
import { boundClientRules, containerPortRules, type ForwardedPort, type Gateway,
  loopedDestinations } from './port-rules.ts'
import { EGRESS_TABLES, egressRules, type Sender } from './rules.ts'

export type EgressState = Readonly<{
  /** null: there is no gateway network. */
  network: Pick<WayOutRecord, 'id' | 'subnet' | 'mtu' | 'isIdle'> | null
  /** Whether a task has egress in each family. */
  isUsed: Readonly<Record<Family, boolean>>
  tunnelPort: number
  gossipPort: number
  forwarded?: readonly ForwardedPort[]
  /** Of the bridge networks through which tasks have egress or would get it, in both families. */
  bridges?: readonly Gateway[]
  /** The devices and IPv6 addresses of the tasks that have egress in that family. */
  senders6?: readonly Sender[]
  ingressMtu?: number | undefined
}>

export function planEgress(state: EgressState, host: HostFacts, family: Family): HostPlan {
  const { bridges: allBridges = [], forwarded = [], isUsed, network, senders6 = [], ...ports } = state
  const table = EGRESS_TABLES[family]
  const hasPorts = family === 4 && network !== null && forwarded.length > 0
  const loops = family === 4
    && { loops: { destinations: hasPorts ? loopedDestinations(forwarded, network) : [], table: MAIN_TABLE } }
  if (network === null)
    return { ...loops, obsolete: { devices: family === 4 ? [GATEWAY_DEVICE] : [], tables: [table] } }
  const device = { name: GATEWAY_DEVICE, why: 'has the gateway address of the tasks' }
  const isIdle = network.isIdle === true
  if (family === 6 && !isUsed[6])
    return { devices: isIdle ? [] : [{ ...device, sysctls: IPV6_OFF }], obsolete: { tables: [table] } }

  const { address, mac, subnet } = family === 4 ? gatewayOf(network) : gateway6Of(network)
  const bridges = allBridges.filter(one => familyOf(one.address) === family)
  const portRules = hasPorts ? containerPortRules(table, forwarded, { address, subnet }, localTest(host, 4), bridges)
    : []
  const boundClients = hasPorts && canResend(host, 4) ? boundClientRules(table) : []
  const senders = host.missingModules.has('fib6') ? senders6 : null
  // Below that, the device would lose its IPv6 address.
  const mtu = Math.max(network.mtu ?? WAY_OUT_MTU_OCTETS, IPV6_MTU_MIN_OCTETS)
  return {
    ...loops,
    tables: [{
      table,
      commands: [
        ...egressRules({ subnet, bridges: bridges.map(one => one.subnet), isUsed: isUsed[family], portRules, senders,
          ...ports }, family),
        ...boundClients,
      ],
      role: 'filter',
      why: `masquerades ${subnet}, admits only replies to it, and isolates its tasks from each other`,
    }],
    ...isIdle && { obsolete: { devices: [GATEWAY_DEVICE] } },
    devices: isIdle ? [] : [{
      ...device,
      ...family === 4 ? { link: { up: true, mac, mtu }, isPlaceholder: true }
        : { sysctls: IPV6_ON },
      // Without the route to its subnet, which host access may need.
      addresses: [address + subnet.slice(subnet.indexOf('/')), ...bridges.map(one => hostPrefix(one.address))],
    }],
    needsForwarding: true,
  }
}
