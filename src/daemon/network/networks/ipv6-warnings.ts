// Why IPv6 does not work everywhere in a dual-stack network: `network create` and `network inspect` show it.
import { hasKernelIpv6 } from '../../../kernel/device/sysctl.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { NetworkRecord } from '../../store/state.ts'
import { hasIpv6 } from '../endpoints/endpoints.ts'
import type { NetworkView } from './views.ts'

/** @param network with the MTU that is in use */
export function ipv6Warnings({ pathMtu }: Pick<NodeState, 'pathMtu'>, network: NetworkRecord,
): Pick<NetworkView, 'warnings'> {
  const { mtu, name, subnet6 } = network
  if (subnet6 === undefined) return {}
  const warnings: string[] = []
  if (!hasIpv6(network)) {
    warnings.push(`network ${name} has no IPv6 on this node, because its MTU is ${mtu} and IPv6 requires `
      + `${IPV6_MTU_MIN_OCTETS}; raise the MTU of the underlay${pathMtu === null ? '' : ` (path MTU ${pathMtu})`}`)
  }
  if (!hasKernelIpv6()) {
    warnings.push(`network ${name} has no IPv6 on this node, because its kernel has none; load the ipv6 module, or boot `
      + 'without ipv6.disable=1')
  }
  return warnings.length === 0 ? {} : { warnings }
}
