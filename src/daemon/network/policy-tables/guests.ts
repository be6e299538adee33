// Warns of egress policies that seem to restrict a task with `--network container:NAME`. Its traffic is its owner's, so
// its own labels have no effect. A guest has no endpoint row, and therefore only its own node knows it.
import { selects } from '../../../cluster/policy/select.ts'
import type { PolicySpec } from '../../../cluster/policy/spec.ts'
import { namedByGuest, networkOwnerOf } from '../../store/network-owner.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { NodePolicies } from './policies.ts'

/** For one command, from one node. */
export const GUEST_WARNINGS_MAX = 10

export class GuestWarnings {
  readonly #state: NodeState
  readonly #policies: Pick<NodePolicies, 'identities'>

  constructor(state: NodeState, policies: Pick<NodePolicies, 'identities'>) {
    this.#state = state
    this.#policies = policies
  }

  /** None for a task that is not a guest. */
  ofTask(id: string): string[] {
    const { link, tasks } = this.#state
    const task = tasks.get(id)
    if (task?.networkContainer === undefined) return []
    return [...link?.records.policies.values() ?? []].flatMap(({ spec }) => this.#warning(task, spec) ?? [])
      .slice(0, GUEST_WARNINGS_MAX)
  }

  /** About the guests of this node. */
  ofPolicy(id: string): string[] {
    const { link, tasks } = this.#state
    const spec = link?.records.policies.get(id)?.spec
    if (spec === undefined) return []
    return tasks.list().filter(task => task.networkContainer !== undefined)
      .flatMap(guest => this.#warning(guest, spec) ?? []).slice(0, GUEST_WARNINGS_MAX)
  }

  #warning(guest: TaskRecord, policy: PolicySpec): string | null {
    const { tasks } = this.#state
    const { identities } = this.#policies
    if (policy.egress === undefined || !selects(policy, identities.ofTask(guest))) return null
    const named = namedByGuest(tasks, guest)
    const owner = named && networkOwnerOf(tasks, named)
    const problem = `policy ${policy.name} does not restrict ${guest.name}, which uses the network of `
      + `${owner?.name ?? guest.networkContainer}`
    if (owner?.hostNetwork === true) return `${problem}; policies do not apply on the host network`
    if (owner !== undefined && selects(policy, identities.ofTask(owner))) return null
    return `${problem}; select that task instead`
  }
}
