// Which tasks a selector matches.
import { hasLabel } from '../../base/labels.ts'
import { INGRESS_NETWORK } from '../networks/subnets.ts'
import type { ServiceSpec } from '../services/rows.ts'
import { STACK_LABEL } from '../services/spec/stack-label.ts'
import { matchesPod, type PodIdentity } from './pods.ts'
import type { AddressSelector, FqdnSelector, PeerSelector, PolicySpec, TaskSelector } from './spec.ts'

/** Of the labels that name the node, the service and the task. */
export const SWARM_LABEL_PREFIX = 'com.docker.swarm.'
export const SERVICE_NAME_LABEL = 'com.docker.swarm.service.name'

/** What selectors know about a task. */
export type TaskIdentity = Readonly<{
  /** null: a standalone task, or a container of another engine. */
  service: string | null
  /** Those of its service, overridden by its own. */
  labels: Readonly<Record<string, string>>
  /** The names of its networks, without the ingress network. */
  networks: readonly string[]
  pod?: PodIdentity
}>

export function isAddressSelector(peer: PeerSelector): peer is AddressSelector {
  return 'cidr' in peer
}

export function isFqdnSelector(peer: PeerSelector): peer is FqdnSelector {
  return 'fqdn' in peer
}

export function hasFqdnRule({ egress = [] }: Pick<PolicySpec, 'egress'>): boolean {
  return egress.some(({ peers }) => peers.some(isFqdnSelector))
}

/** The labels by which a peer is matched. Only managers can put a task into a service or a stack. */
export function peerLabels({ labels, service }: Pick<TaskIdentity, 'labels' | 'service'>): TaskIdentity['labels'] {
  const isReserved = (key: string): boolean => key === STACK_LABEL || key.startsWith(SWARM_LABEL_PREFIX)
  return service !== null ? labels : Object.fromEntries(Object.entries(labels).filter(([key]) => !isReserved(key)))
}

/** Whether a peer of a rule matches the task. */
export function matchesTask(selector: TaskSelector, task: TaskIdentity): boolean {
  if (selector.pods !== undefined) return matchesPod(selector.pods, task.pod)
  return matches(selector, task) && (task.service !== null || matches(selector, { ...task, labels: peerLabels(task) }))
}

function matches({ service, stack, labels = [], network }: TaskSelector, task: TaskIdentity): boolean {
  return (service === undefined || service === task.service)
    && (stack === undefined || stack === task.labels[STACK_LABEL])
    && (network === undefined || task.networks.includes(network))
    && labels.every(label => hasLabel(task.labels, label))
}

/** Targets see all labels, so a standalone task with the label of a stack is restricted like the stack's tasks. */
export function selects({ targets }: Pick<PolicySpec, 'targets'>, task: TaskIdentity): boolean {
  return targets.some(target => target.pods === undefined ? matches(target, task) : matchesPod(target.pods, task.pod))
}

export const DEFAULT_DENY_PREFIX = 'default-deny:'

/** The policy that a default-deny network stands for. No stored policy can have its name. */
export function defaultDenyPolicy(network: string): PolicySpec {
  return { name: DEFAULT_DENY_PREFIX + network, labels: {}, targets: [{ network }], ingress: [], audit: false }
}

/** What the tasks of a service have in common. */
export function serviceIdentity({ labels, name, task }: Pick<ServiceSpec, 'labels' | 'name'>
  & Readonly<{ task: Pick<ServiceSpec['task'], 'containerLabels' | 'networks'> }>,
  networks: ReadonlyMap<string, Readonly<{ name: string }>>): TaskIdentity {
  return {
    service: name,
    labels: { ...labels, ...task.containerLabels, [SERVICE_NAME_LABEL]: name },
    networks: task.networks.flatMap(({ id }) => networks.get(id)?.name ?? []).filter(one => one !== INGRESS_NETWORK),
  }
}
