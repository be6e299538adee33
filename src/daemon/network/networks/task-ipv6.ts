// Records which interfaces in dual-stack networks have no IPv6, and why, so that no AAAA record names them.
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import { hasKernelIpv6 } from '../../../kernel/device/sysctl.ts'
import { withNetns } from '../../../kernel/namespace/netns.ts'
import { IPV6_MTU_MIN_OCTETS } from '../../../wire/ipv6.ts'
import type { NetworkRecord, TaskRecord } from '../../store/state.ts'
import type { Needs } from '../parts.ts'
import { hasIpv6, netnsOf } from '../endpoints/endpoints.ts'

/** Call it after the task's interfaces or sysctls were set. */
export function checkTaskIpv6({ log, plane, state }: Needs<'log' | 'state' | 'plane'>, task: TaskRecord): void {
  for (const endpoint of task.endpoints) {
    const network = state.networks.get(endpoint.network)
    const noIpv6 = network?.subnet6 === undefined ? undefined
      : withNetns(netnsOf(task), () => causeOf(plane.inUse(network), endpoint.interface))
    if (noIpv6 === endpoint.noIpv6) continue
    state.updateEndpoint({ task, endpoint }, { noIpv6 })
    if (noIpv6 !== undefined) log.warn({ task: task.name, network: network!.name }, `task has no IPv6 address: ${noIpv6}`)
  }
}

/** Undefined if the device has IPv6. */
function causeOf(network: NetworkRecord, device: string): string | undefined {
  if (!hasIpv6(network)) return `the MTU is ${network.mtu}, and IPv6 requires ${IPV6_MTU_MIN_OCTETS}`
  if (isIpv6Enabled(device)) return undefined
  return hasKernelIpv6() ? `IPv6 is disabled on ${device} in the task; check net.ipv6.conf.${device}.disable_ipv6`
    : "the node's kernel has no IPv6"
}
