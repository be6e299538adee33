// Whether a task may leave the cluster at all: with packets, or with questions for names.
import { VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { NetworkRecord } from '../../store/state.ts'

/**
 * As Docker has it, one network that is not internal is enough. But that of published ports is
 * there to let clients in: beside networks that the user has chosen it does not count.
 */
export function leadOutside(networks: readonly Pick<NetworkRecord, 'vni' | 'internal'>[]): boolean {
  return chosenOf(networks).some(({ internal }) => !internal)
}

/** Only a dual-stack network that is not internal gives its tasks IPv6 egress. */
export function leadOutsideByIpv6(networks: readonly Pick<NetworkRecord, 'vni' | 'internal' | 'subnet6'>[]): boolean {
  return chosenOf(networks).some(({ internal, subnet6 }) => !internal && subnet6 !== undefined)
}

/** Without that of published ports, unless there is no other. */
export function chosenOf<N extends Pick<NetworkRecord, 'vni'>>(networks: readonly N[]): readonly N[] {
  const chosen = networks.filter(({ vni }) => vni !== VNI_INGRESS)
  return chosen.length === 0 ? networks : chosen
}
