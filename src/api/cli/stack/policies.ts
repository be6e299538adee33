// The network policies of a stack: what a deploy changes, and in which order.
import { isDeepStrictEqual } from 'node:util'
import { ConflictError, NotFoundError } from '../../../base/errors.ts'
import { ruleCount } from '../../../cluster/policy/rules.ts'
import type { PolicySpec } from '../../../cluster/policy/spec.ts'
import type { Client, PolicyView, ServiceView } from '../../client.ts'
import { complain } from '../failure.ts'
import { print } from '../output.ts'
import type { Refuse } from './file/mistake.ts'
import { type Planned, STACK_LABEL, type StackPlan } from './file/plan.ts'
import { untilTasksEnded } from './removal.ts'

export type PolicyChanges = Readonly<{
  /** In the order in which they are to be written. */
  write: readonly (Planned<PolicySpec> & Readonly<{ action: 'create' | 'update' | 'keep' }>)[]
  remove: readonly PolicyView[]
  warnings: readonly string[]
}>

/** A daemon of an older release, which runs until it is restarted after an upgrade, has none. */
export function policiesOf(client: Client): Promise<PolicyView[]> {
  return client.policies().catch(error => error instanceof NotFoundError ? [] : Promise.reject(error))
}

export function policyChanges(stack: string, { policies, refused }: StackPlan, existing: readonly PolicyView[],
  prune: boolean, refuse: Refuse): PolicyChanges {
  const before = new Map(existing.map(({ name, spec }) => [name, spec]))
  const write = policies.flatMap(({ body, place }): PolicyChanges['write'] => {
    const old = before.get(body.name)
    if (old === undefined) return [{ body, place, action: 'create' }]
    if (old.labels[STACK_LABEL] === stack) return [{ body, place, action: isDeepStrictEqual(old, body) ? 'keep' : 'update' }]
    refuse(new ConflictError(`${place}: policy "${body.name}" already exists and is not part of stack "${stack}"; `
      + `choose another key, or run \`tapmesh policy rm ${body.name}\``))
    return []
  })
  // Permissions come before the policies that only deny, so that running tasks keep their allowed connections.
  const rank = ({ action, body }: PolicyChanges['write'][number]): number =>
    ruleCount(body) === 0 ? 2 : action === 'create' ? 0 : 1
  const wanted = new Set([...policies.map(({ body }) => body.name), ...refused.policy])
  const unwanted = existing.filter(({ name, spec }) => spec.labels[STACK_LABEL] === stack && !wanted.has(name))
  return {
    write: write.toSorted((a, b) => rank(a) - rank(b)), remove: prune ? unwanted : [],
    warnings: prune ? [] : unwanted.map(({ name }) =>
      `policy ${name} is no longer in the stack file, but still applies; deploy with --prune to remove it`),
  }
}

/** @param removed services whose tasks may need the policies until they have exited */
export async function removePolicies(client: Client, policies: readonly PolicyView[], removed: readonly ServiceView[],
): Promise<void> {
  if (policies.length > 0) await untilTasksEnded(client, removed)
  for (const { id, name } of policies) {
    print(`Removing policy ${name}`)
    for (const line of (await client.removePolicy(id)).pending) complain(line)
  }
}

/**
 * Whether a selector matches anything is known only once the services exist.
 * @param printed the warnings of the services, which are not repeated
 */
export async function reportPolicyWarnings(client: Client, { write }: PolicyChanges, printed: readonly string[],
): Promise<void> {
  if (write.length === 0) return
  const places = new Map(write.map(({ body, place }) => [body.name, place]))
  const seen = new Set(printed)
  for (const { name, warnings } of (await client.policies()).filter(policy => places.has(policy.name))) {
    for (const line of warnings.filter(one => !seen.has(one))) complain(`${places.get(name)}: ${line}`)
    for (const line of warnings) seen.add(line)
  }
}
