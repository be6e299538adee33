// Kubernetes objects for tests.
import { POD_NAME_LABEL, POD_NAMESPACE_LABEL, POD_UID_LABEL } from '../../../cluster/policy/pods.ts'
import type { Metadata, NetworkPolicy, Pod } from './objects.ts'

/** @param key NAME or NAMESPACE/NAME, which is also its UID */
export function metadataOf(key: string, more: Partial<Metadata> = {}): Metadata {
  const [name = '', namespace] = key.split('/').reverse()
  return { name, namespace, uid: key, resourceVersion: '1', creationTimestamp: '2026-01-01T00:00:00Z', ...more }
}

export function podOf(key: string, labels = {}, spec: Partial<Pod['spec']> = {}): Pod {
  return { metadata: metadataOf(key, { labels }), spec: { nodeName: 'node1', containers: [], ...spec } }
}

export function policyOf(key: string, spec: NetworkPolicy['spec'] = {}): NetworkPolicy {
  return { metadata: metadataOf(key), spec }
}

/** As the CNI plugin sets them. */
export function taskLabels(key: string, uid = key): Record<string, string> {
  const [namespace = '', name = ''] = key.split('/')
  return { [POD_NAMESPACE_LABEL]: namespace, [POD_NAME_LABEL]: name, [POD_UID_LABEL]: uid }
}
