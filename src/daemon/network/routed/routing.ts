// The host's policy routing for routed tasks. Routes disappear with their devices; rules must be deleted.
//
//   1000: lookup LOCAL_TASKS_TABLE          a /32 route to each routed task of this host
//   1001: iif tmr… lookup the task's table  the rest of its network, through its TAP
//
// All other traffic follows the host's own rules. Those of published ports come earlier. In a dual-stack network,
// IPv6 has the same rules and tables.
import { type Family, familyOf } from '../../../base/ip.ts'
import { LOCAL_TASKS_TABLE } from '../host/names.ts'
import { EAFNOSUPPORT, EINVAL } from '../../../kernel/constants.ts'
import { ignoring } from '../../../kernel/node-error.ts'
import { putRoute } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { addRule, deleteRule, type RuleSpec } from '../../../kernel/netlink/rule.ts'
import type { EndpointRecord, NetworkRecord, TaskRecord } from '../../store/state.ts'
import { HOST_REPLY_MARK, vethOf } from './names.ts'

export const LOCAL_TASKS_RULE: RuleSpec = { priority: 1000, table: LOCAL_TASKS_TABLE }
const TASK_PRIORITY = 1001

export const tableOf = ({ slot }: Pick<EndpointRecord, 'slot'>): number => LOCAL_TASKS_TABLE + 1 + slot

function ruleOf(task: TaskRecord, endpoint: EndpointRecord): RuleSpec {
  return { priority: TASK_PRIORITY, table: tableOf(endpoint), inputDevice: vethOf(task), withoutMark: HOST_REPLY_MARK }
}

export async function addTaskRules(host: Rtnetlink, task: TaskRecord, endpoint: EndpointRecord, family: Family = 4,
): Promise<void> {
  await addRule(host, { ...LOCAL_TASKS_RULE, family })
  await addRule(host, { ...ruleOf(task, endpoint), family })
}

/** @param isLast the host has no other routed task */
export async function deleteTaskRules(host: Rtnetlink, task: TaskRecord, endpoint: EndpointRecord, isLast: boolean,
): Promise<void> {
  for (const rule of [ruleOf(task, endpoint), ...isLast ? [LOCAL_TASKS_RULE] : []]) {
    await deleteRule(host, { ...rule, family: 6 }).catch(ignoring(EAFNOSUPPORT))
    await deleteRule(host, rule)
  }
}

export const hostPrefix = (address: string): string => `${address}/${familyOf(address) === 4 ? 32 : 128}`

/** With the gateway as next hop, the host needs only one neighbor entry on the TAP: see path/router.ts. */
export async function routeToTap(host: Rtnetlink, device: number, endpoint: EndpointRecord,
  { gateway, subnet }: Pick<NetworkRecord, 'gateway' | 'subnet'>): Promise<void> {
  const table = tableOf(endpoint)
  await putRoute(host, { destination: hostPrefix(gateway), device, table })
  await putRoute(host, { destination: subnet, gateway, device, table })
}

/** @param source the host's address in the network. While no device has it, the kernel chooses another. */
export async function routeToTask(host: Rtnetlink, device: number, address: string,
  source: string | null | undefined): Promise<void> {
  const route = { destination: hostPrefix(address), device, table: LOCAL_TASKS_TABLE }
  if (await putRoute(host, { ...route, source }).catch(ignoring(EINVAL)) === null) await putRoute(host, route)
}
