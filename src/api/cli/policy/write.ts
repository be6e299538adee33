// Changes of existing policies, and what the daemon reports about any change.
import { ConflictError } from '../../../base/errors.ts'
import { isNetworkPolicy, managedByKubernetes } from '../../../cluster/policy/pods.ts'
import type { PolicySpec } from '../../../cluster/policy/spec.ts'
import { STACK_LABEL } from '../../../cluster/services/spec/stack-label.ts'
import type { Client, PolicyChanged } from '../../client.ts'
import { complain } from '../failure.ts'

/** Of a change that other changes of the same policy overtake. */
const ATTEMPTS_MAX = 5

export function report({ pending, policy }: PolicyChanged): void {
  for (const line of [...policy.warnings, ...pending]) complain(line)
}

/** Replaces a policy with what `change` makes of it, without undoing a concurrent change. */
export async function changePolicy(client: Client, which: string, change: (spec: PolicySpec) => PolicySpec,
): Promise<PolicyChanged> {
  for (let current = await client.policy(which), attempt = 1; ; attempt++) {
    if (isNetworkPolicy(current.name)) throw managedByKubernetes(current.name)
    try {
      const changed = await client.replacePolicy(current.id, { ...change(current.spec), version: current.version })
      const stack = current.spec.labels[STACK_LABEL]
      if (stack !== undefined) {
        complain(`policy ${current.name} is part of stack ${stack}; change the stack file too, or the next deploy undoes this`)
      }
      return changed
    } catch (error) {
      if (!(error instanceof ConflictError) || attempt === ATTEMPTS_MAX) throw error
      const now = await client.policy(current.id)
      if (now.version === current.version) throw error
      current = now
    }
  }
}
