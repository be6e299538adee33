// Which tasks a selector matches.
import { hasLabel } from '../../base/labels.ts'
import { INGRESS_NETWORK } from '../networks/subnets.ts'
import type { ServiceSpec } from '../services/rows.ts'
import { STACK_LABEL } from '../services/stack-label.ts'
import type { AddressSelector, PeerSelector, PolicySpec, TaskSelector } from './spec.ts'

export const SERVICE_NAME_LABEL = 'com.docker.swarm.service.name'

/** What selectors know about a task. */
export type TaskIdentity = Readonly<{
  /** null: a standalone task, or a container of another engine. */
  service: string | null
  /** Those of its service, overridden by its own. */
  labels: Readonly<Record<string, string>>
  /** The names of its networks, without the ingress network. */
  networks: readonly string[]
}>

export function isAddressSelector(peer: PeerSelector): peer is AddressSelector {
  return 'cidr' in peer
}

export function matchesTask({ service, stack, labels = [], network }: TaskSelector, task: TaskIdentity): boolean {
  return (service === undefined || service === task.service)
    && (stack === undefined || stack === task.labels[STACK_LABEL])
    && (network === undefined || task.networks.includes(network))
    && labels.every(label => hasLabel(task.labels, label))
}

export function selects({ targets }: Pick<PolicySpec, 'targets'>, task: TaskIdentity): boolean {
  return targets.some(target => matchesTask(target, task))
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
