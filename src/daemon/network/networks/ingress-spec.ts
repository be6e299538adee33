// An ingress network that a user creates. Policies and every node know it as "ingress", so another name is an alias.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { parsePrefix, Prefix } from '../../../base/ip.ts'
import { checkSubnet, INGRESS_NETWORK, type Taken, VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import type { NetworkRow } from '../../store/records/shapes.ts'
import { checkNetworkName } from './gateway.ts'
import type { NetworkSpec } from './views.ts'

const ALIAS_LABEL = 'tapmesh.alias'
/** Besides those of the nodes: the first, the last, the gateway, one VIP and one task. */
const OTHER_ADDRESSES = 5

export function ingressAliasOf({ labels, name }: Pick<NetworkSpec, 'labels' | 'name'>): string | undefined {
  return name === INGRESS_NETWORK ? labels[ALIAS_LABEL] : undefined
}

/** @param nodes of the cluster; 0 outside of one @throws ConflictError or UsageError */
export function ingressSpecOf({ vni = VNI_INGRESS, ...spec }: NetworkSpec, nodes: number): NetworkSpec {
  if (nodes === 0) {
    throw new ConflictError('the ingress network requires a cluster, and this node is not part of one; run '
      + '`tapmesh init` first')
  }
  if (vni !== VNI_INGRESS) throw new UsageError(`the ingress network always has the VNI ${VNI_INGRESS}; omit it`)
  if (spec.internal) throw new UsageError('the ingress network cannot be internal; omit --internal')
  const size = Prefix.tryParse(spec.subnet ?? '')?.size
  if (size !== undefined && size < nodes + OTHER_ADDRESSES) {
    throw new UsageError(
      `the subnet ${spec.subnet} is too small for the ingress network, which needs an address for each node, `
        + 'and for each service and task with a published port; specify a larger one, such as a /24',
    )
  }
  if (spec.ipRange !== undefined)
    throw new UsageError('the ingress network allocates from its whole subnet; omit the address range')
  if (spec.name === INGRESS_NETWORK) return spec
  checkNetworkName(spec.name)
  return { ...spec, name: INGRESS_NETWORK, labels: { ...spec.labels, [ALIAS_LABEL]: spec.name } }
}

/**
 * The subnet that `spec` gives the existing ingress network. It is never smaller, so every address has a successor.
 * @param taken without the network's present subnet
 * @throws UsageError or ConflictError
 */
export function replacedSubnet(spec: NetworkSpec, row: NetworkRow, taken: readonly Taken[]): Prefix {
  const differing = Object.entries({
    'encryption': spec.encrypted === true && row.encrypted !== true,
    'MTU': spec.mtu !== undefined && spec.mtu !== row.mtu,
    'name or labels': Object.entries(spec.labels).some(([key, value]) => row.labels[key] !== value),
    'IPv6 settings': spec.ipv6 === true || (spec.subnet6 ?? spec.gateway6) !== undefined,
    'access settings': spec.defaultDeny === true || spec.expose === true,
  }).find(([, differs]) => differs)
  if (differing !== undefined) {
    throw new UsageError(`--replace cannot change the ${differing[0]} of the ingress network; specify only --subnet `
      + 'and --gateway, or first run `tapmesh network rm ingress`')
  }
  if (spec.subnet === undefined) {
    throw new UsageError(`--replace requires --subnet; the ingress network now has ${row.subnet}`)
  }
  checkSubnet(spec.subnet, taken)
  const subnet = parsePrefix(spec.subnet)
  if (subnet.size >= parsePrefix(row.subnet).size) return subnet
  throw new ConflictError(`subnet ${subnet} is smaller than that of the ingress network (${row.subnet}); specify one `
    + 'that is at least as large, or first run `tapmesh network rm ingress`')
}
