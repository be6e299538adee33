// The host's policy routing for routed tasks, and the removal of what a task without a record has left, as after the
// loss of the state directory. Its routes would capture the traffic of new tasks.
//
//   1000: lookup LOCAL_TASKS_TABLE          a /32 route to each routed task of this host
//   1001: iif tmr… lookup the task's table  the rest of its network, through its TAP
//
// All other traffic follows the host's own rules. In a dual-stack network, IPv6 has the same rules and tables.
import type { Family } from '../../../base/ip.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { HostFacts } from '../host/facts.ts'
import { hasId, HOST_REPLY_MARK, isRoutedTable, LOCAL_TASKS_TABLE, POD_TAP_PREFIX, tapOf, vethOf,
  vethOfTap } from '../host/names.ts'
import type { HostFeature, HostPlan, RulePlan } from '../host/plan.ts'
import type { HostReconciler } from '../host/reconciler.ts'
import { ruleText } from '../host/text.ts'
import type { Needs } from '../parts.ts'
import { tableOf } from './routing.ts'

const LOCAL_TASKS_RULE: RulePlan = { priority: 1000, table: LOCAL_TASKS_TABLE, why: 'reaches the pods of this node' }
const TASK_PRIORITY = 1001

const isAttached = (task: TaskRecord | undefined): boolean => task?.routed === true && task.endpoints.length > 0

export function routedPods({ reconciler, state }: Needs<'state'> & { reconciler: HostReconciler }): HostFeature {
  const attached = state.tasks.index(task => isAttached(task) ? '' : null)
  const tasks = (): TaskRecord[] => [...attached('').values()]
  let isWatching = false // a new watcher is first called with each existing task
  state.tasks.watch((_, after, before) => {
    if (isWatching && (isAttached(after) || isAttached(before)) && after?.endpoints !== before?.endpoints) {
      reconciler.request()
    }
  })
  isWatching = true
  return {
    name: 'routed pods',
    plan(host, family) {
      const hasIpv6 = ({ endpoints }: TaskRecord): boolean =>
        host.hasIpv6 && state.networks.get(endpoints[0]!.network)?.subnet6 !== undefined
      // Any other task may have a TAP on the host too, or be about to get one.
      const others = state.tasks.list().filter(({ routed }) => routed !== true)
      return planRoutedPods(family === 4 ? tasks() : tasks().filter(hasIpv6), host, family, others)
    },
    taskDevices: () =>
      tasks().flatMap(task => [
        { name: vethOf(task), why: `veth pair to pod ${task.name}, with a route to ${task.endpoints[0]!.address}` },
        { name: tapOf(task), why: `passes the packets of pod ${task.name} to the packet workers` },
      ]),
  }
}

/** Pure. */
export function planRoutedPods(tasks: readonly TaskRecord[], host: HostFacts, family: Family,
  others: readonly TaskRecord[] = []): HostPlan {
  const rules = tasks.length === 0 ? [] : [LOCAL_TASKS_RULE, ...tasks.flatMap(rulesOf)]
  const wanted = new Set(rules.map(ruleText))
  const taps = new Set([...tasks, ...others].map(tapOf))
  const orphans = family === 6 ? []
    : [...host.deviceNames].filter(name => hasId(name, [POD_TAP_PREFIX]) && !taps.has(name))
  return {
    rules,
    // The veth pair stays, because doctor recognizes the namespace by it.
    devices: orphans.map(vethOfTap).filter(name => host.deviceNames.has(name))
      .map(name => ({ name, link: { up: false }, why: 'disconnects a pod that has no task' })),
    obsolete: {
      devices: orphans,
      rules: host.rules[family].filter(rule => isRoutedTable(rule.table) && !wanted.has(ruleText(rule))),
    },
  }
}

function rulesOf(task: TaskRecord): RulePlan[] {
  return task.endpoints.map(endpoint => ({
    priority: TASK_PRIORITY,
    table: tableOf(endpoint),
    inputDevice: vethOf(task),
    withoutMark: HOST_REPLY_MARK,
    why: `sends the overlay traffic of pod ${task.name} to its TAP`,
  }))
}
