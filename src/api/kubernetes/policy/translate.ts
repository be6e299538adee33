// Turns Kubernetes objects into what the daemon stores. Whatever cannot be represented allows nothing. Pure.
import { isIp, Prefix } from '../../../base/ip.ts'
import { compareText } from '../../../base/text.ts'
import { closingPolicy, KUBERNETES_OBJECT_BYTES_MAX, type KubernetesPod, type KubernetesPolicy,
  NETWORK_POLICIES_BYTES_MAX, NETWORK_POLICIES_MAX } from '../../../cluster/policy/kubernetes.ts'
import { NAMESPACE_NAME_LABEL, namespaceOf } from '../../../cluster/policy/pods.ts'
import { policyBytes } from '../../../cluster/policy/rows.ts'
import { type LabelRequirement, type PeerSelector, type PodPort, POLICY_LIST_MAX, type PolicyRule, type PolicySpec,
  shownPolicySpec } from '../../../cluster/policy/spec.ts'
import { PORT_MAX } from '../../../cluster/policy/syntax.ts'
import { keyOf, type LabelSelector, type Metadata, type NetworkPolicy, type Peer, type Pod,
  type Port } from './objects.ts'

/** On the API server's copy of a static pod: the UID that the kubelet uses. */
const MIRROR_ANNOTATION = 'kubernetes.io/config.mirror'

/** null: it is not on the pod network. */
export function translatePod({ metadata, spec, status }: Pod): KubernetesPod | null {
  if (spec.hostNetwork === true) return null
  const sidecars = (spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === 'Always')
  const ports = [...spec.containers, ...sidecars].flatMap(container => container.ports ?? [])
    .flatMap(({ containerPort, name, protocol }) =>
      name ? { name, protocol: protocolOf(protocol), port: containerPort } : []
    )
  return {
    uid: metadata.annotations?.[MIRROR_ANNOTATION] ?? metadata.uid,
    workload: workloadOf(metadata),
    labels: metadata.labels ?? {},
    ports,
    addresses: ports.length === 0 ? [] : (status?.podIPs ?? []).map(({ ip }) => ip).filter(isIp),
  }
}

/** Deployments append a hash to the names of their ReplicaSets, and CronJobs a time to those of their Jobs. */
function workloadOf({ labels, name, ownerReferences }: Metadata): string {
  const owner = ownerReferences?.find(({ controller, kind }) => controller === true && kind !== 'Node')
  if (owner === undefined) return name
  const suffix = `-${labels?.['pod-template-hash']}`
  if (owner.kind === 'ReplicaSet' && owner.name.endsWith(suffix)) return owner.name.slice(0, -suffix.length)
  return owner.kind === 'Job' ? owner.name.replace(/-\d{8,}$/, '') : owner.name
}

export function translatePolicy(object: NetworkPolicy): KubernetesPolicy {
  const { creationTimestamp: createdAt, generation = 1, managedFields = [], namespace = '' } = object.metadata
  const { egress = [], ingress = [], podSelector, policyTypes } = object.spec
  const types = policyTypes?.length ? policyTypes : ['Ingress', ...egress.length > 0 ? ['Egress'] : []]
  const targetsOf = (
    selector?: LabelSelector,
  ): PolicySpec['targets'] => [{ pods: { namespace, namespaceLabels: [], labels: requirementsOf(selector) } }]
  const closed: PolicySpec = { name: keyOf(object), labels: {}, audit: false, targets: targetsOf(podSelector),
    ...types.includes('Ingress') && { ingress: [] }, ...types.includes('Egress') && { egress: [] } }
  const spec = { ...closed,
    ...closed.ingress && { ingress: ingress.flatMap(({ from, ports }) => rulesOf(namespace, from, ports)) },
    ...closed.egress && { egress: egress.flatMap(({ ports, to }) => rulesOf(namespace, to, ports)) } }
  const latest = [createdAt, ...managedFields.flatMap(({ time }) => time ?? [])].sort().at(-1)!
  const about = { version: Math.max(1, generation), createdAt,
    updatedAt: /^\d{4}-.*Z$/.test(latest) ? latest : createdAt }
  const problem = problemOf(spec)
  if (problem === null) return { ...about, spec, warnings: [] }
  return { ...about, spec: problemOf(closed) === null ? closed : { ...closed, targets: targetsOf() },
    warnings: [
      `it isolates its pods but allows nothing, because ${problem}; correct it, or split it into several policies`,
    ] }
}

function problemOf(spec: PolicySpec): string | null {
  if (policyBytes(spec) > KUBERNETES_OBJECT_BYTES_MAX) return `it exceeds ${KUBERNETES_OBJECT_BYTES_MAX} bytes`
  const issue = shownPolicySpec.safeParse(spec).error?.issues[0]
  return issue === undefined ? null : `${issue.path.join('.')} is not supported (${issue.message})`
}

function rulesOf(namespace: string, given: readonly Peer[] = [], all: readonly Port[] = []): PolicyRule[] {
  const namedPorts = all.flatMap(({ port, protocol }) =>
    typeof port === 'string' ? { name: port, protocol: protocolOf(protocol) } : []
  )
  const ports = all.flatMap(({ endPort, port, protocol }) =>
    typeof port === 'string' ? []
      : { protocol: protocolOf(protocol), first: port ?? 1, last: endPort ?? port ?? PORT_MAX }
  )
  const peers = given.flatMap(peer => peerOf(namespace, peer) ?? [])
  // A rule whose peers are all unknown must not become one without peers, which matches everything.
  return Array.from({ length: given.length === 0 ? 1 : Math.ceil(peers.length / POLICY_LIST_MAX) },
    (_, n) => ({ peers: peers.slice(n * POLICY_LIST_MAX, (n + 1) * POLICY_LIST_MAX), ports,
      ...namedPorts.length > 0 && { namedPorts } }))
}

/** null: a kind of peer from a later Kubernetes release. */
function peerOf(namespace: string, { ipBlock, namespaceSelector, podSelector }: Peer): PeerSelector | null {
  if (ipBlock !== undefined) {
    const subnetOf = (cidr: string): string => String(Prefix.tryParse(cidr) ?? cidr)
    return { cidr: subnetOf(ipBlock.cidr), ...ipBlock.except && { except: ipBlock.except.map(subnetOf) } }
  }
  if (namespaceSelector === undefined && podSelector === undefined) return null
  const [namespaceLabels, labels] = [requirementsOf(namespaceSelector), requirementsOf(podSelector)]
  const only = namespaceSelector === undefined ? namespace
    : namespaceLabels.length === 1 ? namespaceSelector.matchLabels?.[NAMESPACE_NAME_LABEL] : undefined
  return { pods: only ? { namespace: only, namespaceLabels: [], labels } : { namespaceLabels, labels } }
}

function requirementsOf({ matchExpressions = [], matchLabels = {} }: LabelSelector = {}): LabelRequirement[] {
  return [...Object.entries(matchLabels).map(([key, value]) => ({ key, operator: 'In', values: [value] })),
    ...matchExpressions.map(({ key, operator, values = [] }) => ({ key, operator, values }))] as LabelRequirement[]
}

function protocolOf(protocol = 'TCP'): PodPort['protocol'] {
  return protocol.toLowerCase() as PodPort['protocol']
}

/** By name. The newest policies that exceed the limits are replaced by one that isolates their namespace. */
export function withinLimits(policies: readonly KubernetesPolicy[]): Map<string, KubernetesPolicy> {
  let bytes = 0
  return new Map(
    policies.toSorted((a, b) => compareText(a.createdAt, b.createdAt) || compareText(a.spec.name, b.spec.name))
      .map((policy, n) => {
        bytes += policyBytes(policy.spec)
        const kept = n < NETWORK_POLICIES_MAX && bytes <= NETWORK_POLICIES_BYTES_MAX ? policy
          : closingPolicy(namespaceOf(policy.spec.name), policy.createdAt,
            `it isolates the namespace in place of policies such as ${policy.spec.name}, which exceed the limit of `
              + `${NETWORK_POLICIES_MAX} policies or ${NETWORK_POLICIES_BYTES_MAX} bytes; delete some`)
        return [kept.spec.name, kept]
      }),
  )
}
