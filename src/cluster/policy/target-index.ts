// Finds the policies that may select a task, without examining the others. Each target is filed under one fact that all
// of its tasks share.
import { MultiMap } from '../../base/multi-map.ts'
import { STACK_LABEL } from '../services/spec/stack-label.ts'
import type { TaskIdentity } from './select.ts'
import type { PolicySpec, TaskSelector } from './spec.ts'

const ANY = ''

export class TargetIndex<Policy extends Readonly<{ spec: Pick<PolicySpec, 'targets'> }>> {
  readonly #byFact = new MultiMap<string, Policy>()

  /** `before` is undefined for a new policy, and `after` for a removed one. */
  replace(before: Policy | undefined, after: Policy | undefined): void {
    for (const target of before?.spec.targets ?? []) this.#byFact.toggle(factOf(target), before!, false)
    for (const target of after?.spec.targets ?? []) this.#byFact.toggle(factOf(target), after!, true)
  }

  /** Includes every policy that selects the task, and for a pod every policy of its namespace. */
  candidates({ labels, networks, pod, service }: TaskIdentity): Policy[] {
    const facts = [ANY, ...networks.map(name => `network ${name}`)]
    if (service !== null) facts.push(`service ${service}`)
    if (pod !== undefined) facts.push(`namespace ${pod.namespace}`)
    for (const [key, value] of Object.entries(labels)) facts.push(`label ${key}`, `label ${key}=${value}`)
    return [...new Set(facts.flatMap(fact => this.#byFact.get(fact)))]
  }
}

function factOf({ labels = [], network, pods, service, stack }: TaskSelector): string {
  if (pods !== undefined) return pods.namespace === undefined ? ANY : `namespace ${pods.namespace}`
  if (service !== undefined) return `service ${service}`
  if (stack !== undefined) return `label ${STACK_LABEL}=${stack}`
  if (labels.length > 0) return `label ${labels[0]}`
  return network === undefined ? ANY : `network ${network}`
}
