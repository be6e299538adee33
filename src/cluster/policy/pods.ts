// Kubernetes pods as network policy sees them, and the selectors that match them.
import { ConflictError } from '../../base/errors.ts'
import type { LabelRequirement, PodPort, PodSelector } from './spec.ts'

type Labels = Readonly<Record<string, string>>

/** The CNI plugin puts these three on the task of a pod. */
export const POD_NAME_LABEL = 'io.kubernetes.pod.name'
export const POD_NAMESPACE_LABEL = 'io.kubernetes.pod.namespace'
export const POD_UID_LABEL = 'io.kubernetes.pod.uid'
/** Kubernetes puts it on every namespace. */
export const NAMESPACE_NAME_LABEL = 'kubernetes.io/metadata.name'

export type PodIdentity = Readonly<{
  namespace: string
  name: string
  /** The name of its Deployment, CronJob or other controller; without one, its own. */
  workload: string
  /** null: Kubernetes has not reported the pod yet, or has deleted it. */
  labels: Labels | null
  /** null likewise. */
  namespaceLabels: Labels | null
  ports: readonly PodPort[]
}>

/** "NAMESPACE/NAME", from the labels of a task; undefined if it is not a pod. */
export function podKeyOf(labels: Labels | undefined): string | undefined {
  const [namespace, name] = [labels?.[POD_NAMESPACE_LABEL], labels?.[POD_NAME_LABEL]]
  return namespace === undefined || name === undefined ? undefined : `${namespace}/${name}`
}

/** Of a pod or a NetworkPolicy. */
export function namespaceOf(key: string): string {
  return key.slice(0, key.indexOf('/'))
}

/** No other policy can have a slash in its name. */
export function isNetworkPolicy(name: string): boolean {
  return name.includes('/')
}

export function managedByKubernetes(name: string): ConflictError {
  return new ConflictError(`policy "${name}" is a Kubernetes NetworkPolicy; change or delete it with kubectl`, { name })
}

/** Unknown labels meet no requirement, not even a negative one. */
export function matchesPod(selector: PodSelector, pod: PodIdentity | undefined): boolean {
  if (pod === undefined || (selector.namespace ?? pod.namespace) !== pod.namespace) return false
  const { labels, namespaceLabels, port } = selector
  return meetsAll(pod.labels, labels) && meetsAll(pod.namespaceLabels, namespaceLabels)
    && (port === undefined || pod.ports.some(one => portName(one) === portName(port) && one.port === port.port))
}

function meetsAll(labels: Labels | null, requirements: readonly LabelRequirement[]): boolean {
  for (const { key, operator, values } of requirements) {
    if (labels === null) return false
    const isPresent = Object.hasOwn(labels, key)
    const holds = operator === 'In' || operator === 'NotIn' ? isPresent && values.includes(labels[key]!) : isPresent
    if (holds !== (operator === 'In' || operator === 'Exists')) return false
  }
  return true
}

/** "http/tcp" */
export function portName({ name, protocol }: Pick<PodPort, 'name' | 'protocol'>): string {
  return `${name}/${protocol}`
}

/** "shop/{app=web}", "{team=a}/*": the namespace and the pod, with labels as `kubectl --selector` takes them. */
export function podSelectorText({ labels, namespace, namespaceLabels }: PodSelector): string {
  const text = (all: readonly LabelRequirement[]): string => all.length === 0 ? '*' : `{${all.map(termOf).join()}}`
  return `${namespace ?? text(namespaceLabels)}/${text(labels)}`
}

function termOf({ key, operator, values }: LabelRequirement): string {
  if (operator === 'Exists') return key
  if (operator === 'DoesNotExist') return `!${key}`
  if (values.length === 1) return `${key}${operator === 'In' ? '=' : '!='}${values[0]}`
  return `${key} ${operator.toLowerCase()} (${values.join()})`
}
