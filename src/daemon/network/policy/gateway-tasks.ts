// The selected tasks that have a veth pair to the host, as the nftables rules and their log need them. A change
// recomputes only the tasks that it concerns.
import { isDeepStrictEqual } from 'node:util'
import type { NodeState } from '../../store/node-state.ts'
import type { TaskRecord } from '../../store/state.ts'
import { addressesOnHost } from '../networks/plugs.ts'
import type { RestrictedTask } from '../fqdn/keeper.ts'
import { tapOf, vethOf } from '../host/names.ts'
import type { NodePolicies, Selection } from '../policy-tables/policies.ts'
import { type GuardedDevice, hasSameRules } from './gateway-rules.ts'

export type GatewayTask = Readonly<{
  task: TaskRecord
  selection: Selection
  device: GuardedDevice
  /** On its veth pair. */
  addresses: readonly string[]
  /** null: it is a pod, or its egress is not restricted. */
  restricted: RestrictedTask | null
}>

/**
 * Returns a live map by task ID.
 * @param onChange receives whether the nftables rules have to be planned again
 */
export function followGatewayTasks(state: NodeState, { selected }: NodePolicies,
  onChange: (affectsRules: boolean) => void): ReadonlyMap<string, GatewayTask> {
  const tasks = new Map<string, GatewayTask>()
  const update = (id: string, addresses?: readonly string[]): void => {
    const [before, task, selection] = [tasks.get(id), state.tasks.get(id), selected.get(id)]
    const after = task && selection && gatewayTask(task, selection, addresses ?? addressesOnHost(state, task))
    if (after === undefined) {
      if (tasks.delete(id)) onChange(true)
      return
    }
    tasks.set(id, after)
    onChange(before === undefined || !hasSameRules(before.device, after.device))
  }
  selected.watch(id => update(id, tasks.get(id)?.addresses))
  state.tasks.watch(id => update(id))
  // The record also changes whenever a task starts or stops; another subnet comes with another ID.
  let egressId = state.wayOut?.id
  state.watch('wayOut', () => {
    if (state.wayOut?.id === egressId) return
    egressId = state.wayOut?.id
    selected.forEach((_, id) => update(id))
  })
  state.networks.watch((id, after, before) => {
    if (isDeepStrictEqual([after?.subnet, after?.subnet6], [before?.subnet, before?.subnet6])) return
    for (const { task } of state.endpointsIn(id).values()) update(task.id)
  })
  return tasks
}

function gatewayTask(task: TaskRecord, selection: Selection, addresses: readonly string[]): GatewayTask | undefined {
  const name = deviceOf(task)
  if (name === null) return undefined
  const pod = task.routed === true ? { tap: tapOf(task), network: task.endpoints[0]!.network } : undefined
  const rules = pod === undefined ? selection.egress?.policies.flatMap(({ spec }) => spec.egress!) : undefined
  return { task, selection, addresses, device: { name, policies: specsOf(selection), pod },
    restricted: rules === undefined ? null : { id: task.id, device: name, addresses, rules } }
}

/** The host's end of the task's veth pair. */
export function deviceOf(task: TaskRecord): string | null {
  return task.routed === true && task.endpoints.length > 0 ? vethOf(task) : task.wayOut?.device ?? null
}

export function specsOf({ egress, ingress }: Selection): GuardedDevice['policies'] {
  return [...new Set([...ingress?.policies ?? [], ...egress?.policies ?? []].map(({ spec }) => spec))]
}
