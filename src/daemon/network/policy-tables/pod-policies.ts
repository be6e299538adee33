// The form that a NetworkPolicy takes for one pod. Pods for which it is the same share it, and so share their rule sets.
import { hasNamedPorts, resolveIngress } from '../../../cluster/policy/named-ports.ts'
import { putLast } from '../../../base/lru.ts'
import { selects, type TaskIdentity } from '../../../cluster/policy/select.ts'
import type { PolicySpec } from '../../../cluster/policy/spec.ts'

type Versioned = Readonly<{ serial: number; spec: PolicySpec }>

/** Of one policy: one for each task that a node can have. */
const FORMS_MAX = 1024

/** A pod whose labels are unknown is restricted by every policy that might select it. */
export function restricts(spec: PolicySpec, identity: TaskIdentity): boolean {
  const { pod } = identity
  return selects(spec, identity) || (pod?.labels === null
    && spec.targets.some(({ pods }) => pods !== undefined && (pods.namespace ?? pod.namespace) === pod.namespace))
}

export class PodPolicies<Policy extends Versioned> {
  readonly #forms = new WeakMap<Policy, Map<string, Policy>>()
  readonly #nextSerial: () => number

  constructor(nextSerial: () => number) {
    this.#nextSerial = nextSerial
  }

  /** @param policy one that restricts the task. If it only might select it, it allows nothing. */
  formFor(policy: Policy, identity: TaskIdentity): Policy {
    const { egress, ingress } = policy.spec
    if (identity.pod === undefined) return policy
    if (!selects(policy.spec, identity)) return this.#form(policy, { ingress: ingress && [], egress: egress && [] })
    return hasNamedPorts(ingress) ? this.#form(policy, { ingress: resolveIngress(ingress, identity.pod.ports) })
      : policy
  }

  #form(policy: Policy, rules: Pick<PolicySpec, 'ingress' | 'egress'>): Policy {
    const forms = this.#forms.get(policy) ?? new Map<string, Policy>()
    const key = JSON.stringify(rules)
    const form = forms.get(key) ?? { ...policy, serial: this.#nextSerial(), spec: { ...policy.spec, ...rules } }
    putLast(forms, key, form, FORMS_MAX)
    this.#forms.set(policy, forms)
    return form
  }
}
