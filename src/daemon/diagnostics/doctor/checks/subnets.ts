// Network subnets that overlap with other uses on this host.
import { familyOf } from '../../../../base/ip.ts'
import { INGRESS_NETWORK } from '../../../../cluster/networks/subnets.ts'
import { hostSubnets, overlapsWith, subnetsOf } from '../../../network/networks/host-subnets.ts'
import { type Check, described, findingsOf } from '../check.ts'

const NAME = 'subnets'
const ROUTE = 'route '

export const subnets: Check = {
  ...described(NAME),
  run: async parts => {
    const { state: { networks }, host } = parts
    const taken = await hostSubnets(host, subnetsOf(networks.list()))
    return findingsOf(NAME, parts, overlapsWith(taken, networks.list()).map(({ name, reason, subnet }) => ({
      text: `network ${name} (${subnet}) overlaps ${reason}: its tasks cannot reach those addresses`,
      mend: name === INGRESS_NETWORK ? moveIngress(networks.named(name)!.encrypted === true) : reason.startsWith(ROUTE)
        ? `ip${familyOf(subnet) === 6 ? ' -6' : ''} route del ${reason.slice(ROUTE.length)}   # or recreate ${name} with another --subnet`
        : `recreate ${name} with another subnet: tapmesh network create${familyOf(subnet) === 6 ? ' --ipv6' : ''} --subnet CIDR ${name}`,
    })))
  },
}

function moveIngress(isEncrypted: boolean): string {
  return 'remove all published ports with `tapmesh service update --publish-rm`, then on a manager:\n'
    + `tapmesh network rm ${INGRESS_NETWORK}\n`
    + `tapmesh network create --ingress${isEncrypted ? ' --opt encrypted' : ''} --subnet CIDR ${INGRESS_NETWORK}`
}
