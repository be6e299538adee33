// The Kubernetes objects that a node's agent passes to its daemon, reduced to what network policy needs.
import { z } from 'zod'
import { isIp } from '../../base/ip.ts'
import { podPort, shownPolicySpec } from './spec.ts'

/** Of pods, and of namespaces. */
export const KUBERNETES_OBJECTS_MAX = 65_536
export const NETWORK_POLICIES_MAX = 8192
/** As JSON: of one object, and of all policies together. */
export const KUBERNETES_OBJECT_BYTES_MAX = 256 << 10
export const NETWORK_POLICIES_BYTES_MAX = 32 << 20
/** Of one pod or namespace, and also of a pod's named ports. */
export const KUBERNETES_LABELS_MAX = 1024
/** Of one request. */
export const KUBERNETES_CHANGES_MAX = 64

const labels = z.record(z.string(), z.string())
  .refine(all => Object.keys(all).length <= KUBERNETES_LABELS_MAX, `more than ${KUBERNETES_LABELS_MAX} labels`)
const key = z.string().regex(/^[^/]{1,63}\/[^/]{1,253}$/).describe('NAMESPACE/NAME')

const pod = z.strictObject({
  uid: z.string().describe('As the container runtime knows it'),
  workload: z.string(),
  labels,
  ports: z.array(podPort).max(KUBERNETES_LABELS_MAX).describe('Only those with a name'),
  addresses: z.array(z.string().refine(isIp, 'invalid IP address')).max(2).describe('Needed only with `ports`'),
})

const policy = z.strictObject({
  spec: shownPolicySpec,
  version: z.int().min(1),
  createdAt: z.iso.datetime(),
  updatedAt: z.iso.datetime(),
  warnings: z.array(z.string()).max(8),
})

export const kubernetesChange = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('pod'), key, value: pod.nullable() }),
  z.strictObject({ kind: z.literal('namespace'), key: z.string().min(1).max(63), value: labels.nullable() }),
  z.strictObject({ kind: z.literal('policy'), key, value: policy.nullable() }),
]).describe('A null value removes the object')

export const kubernetesUpdate = z.strictObject({
  changes: z.array(kubernetesChange).max(KUBERNETES_CHANGES_MAX),
  sequence: z.int().min(0).describe('0 starts a complete set of objects, which replaces the stored one. Each further '
    + 'request has the next number; otherwise the response is 409'),
  more: z.boolean().default(false).describe('The changes wait for those of the next request'),
})

export type KubernetesPod = z.output<typeof pod>
export type KubernetesPolicy = z.output<typeof policy>
export type KubernetesChange = z.output<typeof kubernetesChange>
export type KubernetesUpdate = z.output<typeof kubernetesUpdate>

/**
 * Takes the place of policies that are missing: pods get only what the remaining ones allow.
 * @param namespace undefined: all
 */
export function closingPolicy(namespace: string | undefined, time: string, warning: string): KubernetesPolicy {
  const pods = { ...namespace !== undefined && { namespace }, namespaceLabels: [], labels: [] }
  return { version: 1, createdAt: time, updatedAt: time, warnings: [warning],
    spec: { name: `${namespace ?? '*'}/*`, labels: {}, targets: [{ pods }], ingress: [], egress: [], audit: false } }
}
