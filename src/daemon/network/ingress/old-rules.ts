// Removes the routing rules and routes with which 0.1.0 served published ports. Pure.
//
//   99: ipproto tcp dport 8080 lookup 4096    101: lookup local
//
// It moved the rule for table `local` behind its own, unless another program had moved it. The distance shows which.
import type { Family } from '../../../base/ip.ts'
import { LOCAL_TABLE } from '../../../kernel/netlink/route.ts'
import { isSameRule, type Rule } from '../../../kernel/netlink/rule.ts'
import type { HostFacts } from '../host/facts.ts'
import { INGRESS_DEVICE } from '../host/names.ts'
import type { Obsolete, RulePlan } from '../host/plan.ts'

const PORT_TABLE = 4096
/** For packets from ::1 to ::1. */
const LOOPBACK_TABLE = 4095
const MOVED_BY = 2
/** The same for the first build, which did not mark its rules. */
const FIRST_BUILD = { movedBy: 1, origin: 0 }

/** The port rules go last, because they identify the moved rule. */
export function withoutOldRules(host: Pick<HostFacts, 'routes' | 'rules'>, family: Family): Obsolete & Readonly<{
  restored: readonly RulePlan[]
}> {
  const seen = host.rules[family]
  const ports = seen.filter(({ port, table }) => port !== null && (table === PORT_TABLE || table === LOOPBACK_TABLE))
  const follows = ({ priority }: Rule, distance: number): boolean =>
    ports.some(port => port.table === PORT_TABLE && port.priority + distance === priority)
  const { moved = [], foreign = [] } = Object.groupBy(seen.filter(isLocal),
    rule =>
      follows(rule, MOVED_BY) || (rule.origin === FIRST_BUILD.origin && follows(rule, FIRST_BUILD.movedBy))
        ? 'moved'
        : 'foreign')
  return {
    restored: moved.length > 0 && foreign.length === 0
      ? [{ priority: 0, table: LOCAL_TABLE, why: 'an older release had moved it' }]
      : [],
    rules: [...moved, ...ports],
    routes: host.routes[family].filter(({ destination, deviceName, table }) =>
      (table === PORT_TABLE || table === LOOPBACK_TABLE) && (deviceName === INGRESS_DEVICE || destination === '::1/128')
    ),
  }
}

function isLocal(rule: Rule): boolean {
  return isSameRule(rule, { priority: rule.priority, table: LOCAL_TABLE })
}
