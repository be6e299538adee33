// IPv6 on the host's own endpoints.
import { isIpv6Enabled } from '../../../kernel/device/ipv6-settings.ts'
import type { NetworkRecord } from '../../store/state.ts'

/** Whether the host's own endpoint in an exposed dual-stack network has no IPv6 address. */
export function lacksHostIpv6(network: NetworkRecord | undefined): boolean {
  return network?.subnet6 !== undefined && !isIpv6Enabled()
}
