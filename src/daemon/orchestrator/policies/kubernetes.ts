// The views of the Kubernetes NetworkPolicy objects that this node enforces.
import { matchesPod } from '../../../cluster/policy/pods.ts'
import { policyIdOf } from '../../../cluster/policy/rows.ts'
import type { KubernetesObjects } from '../../network/policy-tables/kubernetes.ts'
import type { ClusterRecords } from '../../store/records/records.ts'
import type { PolicyView } from './views.ts'

export function networkPolicyViews(objects: KubernetesObjects, { endpoints }: ClusterRecords): PolicyView[] {
  if (objects.policies.size === 0) return []
  const pods = [...endpoints.values()].flatMap(({ hidden, labels }) => hidden ? [] : objects.podOf(labels) ?? [])
  const byNamespace = Map.groupBy(pods, ({ namespace }) => namespace)
  return Array.from(objects.policies, ([name, policy]) => {
    const selector = policy.spec.targets[0]!.pods
    const candidates = selector?.namespace === undefined ? pods : byNamespace.get(selector.namespace) ?? []
    const tasks = candidates.filter(pod => selector !== undefined && matchesPod(selector, pod)).length
    return { id: policyIdOf(name), name, ...policy, services: [], tasks,
      warnings: [...policy.warnings, ...tasks === 0 ? ['podSelector matches no running pod on the pod network'] : []] }
  })
}
