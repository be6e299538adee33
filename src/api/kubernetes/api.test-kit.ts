// The Secret and the nodes of a Kubernetes cluster, in memory.
import type { ClusterRecord, Kubernetes, KubernetesNode } from './api.ts'

export function fakeKubernetes() {
  const secret = { record: null as ClusterRecord | null, version: 0 }
  const nodes = new Map<string, KubernetesNode>()
  const kubernetes: Kubernetes = {
    read: async () => ({ record: secret.record, version: String(secret.version) }),
    async write(record, version) {
      if (version !== String(secret.version)) return false
      Object.assign(secret, { record, version: secret.version + 1 })
      return true
    },
    nodeNames: async () => [...nodes.keys()],
    nodes: async () => [...nodes.values()],
    hasNode: async name => nodes.has(name),
    podCidrs: async () => [],
    clearNetworkUnavailable: async () => {},
  }
  /** Also changes a node. */
  function addNode(name: string, fields: Partial<KubernetesNode> = {}): void {
    nodes.set(name, { name, addresses: [name], createdMs: 0, zone: undefined, isControlPlane: false, isInService: true,
      ...nodes.get(name), ...fields })
  }
  return { addNode, kubernetes, nodes, secret }
}
