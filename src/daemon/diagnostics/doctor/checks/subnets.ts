// Network subnets that overlap with other uses on this host, or are nearly full.
import { familyOf } from '../../../../base/ip.ts'
import { INGRESS_NETWORK, type Taken } from '../../../../cluster/networks/subnets.ts'
import { addressUsage, REPLACE_INGRESS } from '../../../network/networks/free-addresses.ts'
import { GATEWAY_NETWORK, gatewayNetworks } from '../../../network/networks/gateway.ts'
import { hostSubnets, overlapsWith, subnetsOf } from '../../../network/networks/host-subnets.ts'
import type { NetworkView } from '../../../network/networks/views.ts'
import type { NetworkRecord } from '../../../store/state.ts'
import { type Check, described, type DoctorParts, findingsOf, type Problem, settingText } from '../check.ts'

const NAME = 'subnets'
const ROUTE = 'route '
/** The rest is needed for updates, and for the addresses that wait out the reuse delay. */
const NEARLY_FULL_SHARE = 0.8

export const subnets: Check = {
  ...described(NAME),
  run: async parts => {
    const { state: { networks }, host } = parts
    const taken = await hostSubnets(host, subnetsOf(networks.list()))
    const overlaps = networks.list().flatMap(one => overlapsOf(one, taken)).map(({ name, reason, subnet }) => ({
      text: `network ${name} (${subnet}) overlaps ${reason}: its tasks cannot reach those addresses`,
      mend: name === INGRESS_NETWORK ? `${REPLACE_INGRESS}   # on a manager` : reason.startsWith(ROUTE)
        ? `ip${familyOf(subnet) === 6 ? ' -6' : ''} route del ${reason.slice(ROUTE.length)}   # or recreate ${name} with another --subnet`
        : `recreate ${name} with another subnet: tapmesh network create${familyOf(subnet) === 6 ? ' --ipv6' : ''} --subnet CIDR ${name}`,
    }))
    const all = [...parts.status.networks, ...gatewayNetworks(parts)]
    return findingsOf(NAME, parts, [...overlaps, ...all.flatMap(network => lackOfAddresses(parts, network))])
  },
}

/** A local network counts only if the host has its gateway address, which the host declines inside a subnet of its own. */
function overlapsOf(network: NetworkRecord, taken: readonly Taken[]): ReturnType<typeof overlapsWith> {
  const overlaps = overlapsWith(taken, [network])
  const hasGateway = network.bridge !== undefined && !network.internal
    && overlaps.every(({ reason }) => reason.startsWith(ROUTE))
  return network.scope !== 'local' || hasGateway ? overlaps : []
}

/** All nodes report a cluster network in the name of its allocator, so that their findings merge into one. */
function lackOfAddresses(parts: DoctorParts, network: NetworkView): Problem[] {
  const { capacity, range, used } = addressUsage(parts, network)
  if (capacity === 0 || used < capacity * NEARLY_FULL_SHARE) return []
  const records = network.scope === 'swarm' ? parts.state.link?.records : undefined
  const allocator = records?.nodes.get(records.leaseBook.allocatorOf(network.id) ?? '')
  const text = `network ${network.name} (${range}) is ${used < capacity ? 'nearly full' : 'full'}: `
    + `${used} of ${capacity} addresses are in use`
  return [{ ...allocator && { node: allocator.name }, mend: enlargement(network),
    text: network.ingress ? `${text}, by nodes and by services with published ports and their tasks` : text }]
}

export function enlargement({ ingress, name }: Pick<NetworkView, 'ingress' | 'name'>): string {
  if (ingress) return `${REPLACE_INGRESS}   # on a manager, with a larger subnet`
  if (name === GATEWAY_NETWORK) return `for a larger subnet, ${settingText('egress.subnet')}`
  return `tapmesh network create --subnet CIDR NAME   # with a larger subnet; then move the users of ${name} to it`
}
