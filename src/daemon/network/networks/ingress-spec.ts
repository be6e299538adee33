// An ingress network that a user creates. Policies and every node know it as "ingress", so another name is an alias.
import { ConflictError, UsageError } from '../../../base/errors.ts'
import { INGRESS_NETWORK, VNI_INGRESS } from '../../../cluster/networks/subnets.ts'
import { checkNetworkName } from './gateway.ts'
import type { NetworkSpec } from './views.ts'

const ALIAS_LABEL = 'tapmesh.alias'

export function ingressAliasOf({ labels, name }: Pick<NetworkSpec, 'labels' | 'name'>): string | undefined {
  return name === INGRESS_NETWORK ? labels[ALIAS_LABEL] : undefined
}

/** @throws ConflictError or UsageError */
export function ingressSpecOf({ vni = VNI_INGRESS, ...spec }: NetworkSpec, isInCluster: boolean): NetworkSpec {
  if (!isInCluster) {
    throw new ConflictError('the ingress network requires a cluster, and this node is not part of one; run '
      + '`tapmesh init` first')
  }
  if (vni !== VNI_INGRESS) throw new UsageError(`the ingress network always has the VNI ${VNI_INGRESS}; omit it`)
  if (spec.internal) throw new UsageError('the ingress network cannot be internal; omit --internal')
  if (spec.name === INGRESS_NETWORK) return spec
  checkNetworkName(spec.name)
  return { ...spec, name: INGRESS_NETWORK, labels: { ...spec.labels, [ALIAS_LABEL]: spec.name } }
}
