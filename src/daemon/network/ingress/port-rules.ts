// Where the rules for published ports stand among the rules of routing that a host has, and how all
// of it is put back. Pure.
//
//   before        0: local   …                            32766: main
//   with ports    99: ports lookup 4096   101: local  …   32766: main
//
// The host's own addresses must be asked after the ports, so the rule for them moves, unless
// somebody has moved it already, as Cilium does; then the ports stand just before it. It stays
// ahead of all others, as it was. A later daemon knows a moved one by the distance to the ports: of
// programs that move it, none knows of ours.
import { isSameRule, type Rule, type RuleSpec } from '../../../kernel/netlink/rule.ts'

const LOCAL_TABLE = 255
const LOCAL_FIRST: RuleSpec = { priority: 0, table: LOCAL_TABLE }
const PORT_PRIORITY = 99
/** From the ports to the rule for the host's own addresses, where we have moved it. */
const MOVED_BY = 2
/** The same of daemons that did not tell who made a rule. */
const MOVED_BEFORE = { by: 1, origin: 0 }

/** From the ports to one that others have moved. */
const BEFORE_FOREIGN = 3

/** In this order: at no moment is there no rule for the host's own addresses. */
export type RuleChanges = Readonly<{ add: readonly RuleSpec[]; remove: readonly RuleSpec[] }>

/**
 * @param seen  in the order in which they are asked
 * @param ports without their priority
 * @param table to which they lead
 * @param earlierTable to which the others lead; those stand one step before
 */
export function rulesForPorts(seen: readonly Rule[], ports: readonly Omit<RuleSpec, 'priority'>[],
  table: number, earlierTable?: number): RuleChanges {
  const ours = ownRules(seen, table, earlierTable)
  if (ports.length === 0) return rulesWithoutPorts(seen, table, earlierTable)
  const others = seen.filter(rule => !ours.includes(rule) && !isSameRule(rule, LOCAL_FIRST))
  const moved = others.find(isLocal)
  const first = moved === undefined
    ? Math.min(PORT_PRIORITY, (others[0]?.priority ?? Infinity) - MOVED_BY - 1)
    : moved.priority - BEFORE_FOREIGN
  const priority = Math.max(0, first)
  const wanted = ports.map((port): RuleSpec => ({ ...port, priority: Math.max(0, port.table === table ? first : first - 1) }))
  // The ports first: by them it is known who has moved the other one.
  if (moved === undefined) wanted.push({ priority: priority + MOVED_BY, table: LOCAL_TABLE })
  return {
    add: wanted.filter(spec => !seen.some(rule => isSameRule(rule, spec))),
    remove: [...seen.filter(rule => isSameRule(rule, LOCAL_FIRST)), ...ours]
      .filter(rule => !wanted.some(spec => isSameRule(rule, spec))),
  }
}

/** What was there before is put back, and only that. */
export function rulesWithoutPorts(seen: readonly Rule[], table: number, earlierTable?: number): RuleChanges {
  const ours = ownRules(seen, table, earlierTable)
  const isLost = ours.some(isLocal) && !seen.some(rule => isLocal(rule) && !ours.includes(rule))
  return {
    add: isLost ? [LOCAL_FIRST] : [],
    remove: [...ours.filter(isLocal), ...ours.filter(rule => !isLocal(rule))],
  }
}

function ownRules(seen: readonly Rule[], table: number, earlierTable: number | undefined): Rule[] {
  const ports = seen.filter(rule => rule.table === table).map(({ priority }) => priority)
  const moved = [...ports, PORT_PRIORITY] // also when somebody has taken the ports away
    .map(priority => priority + MOVED_BY)
  const movedBefore = ports.map(priority => priority + MOVED_BEFORE.by)
  return seen.filter(rule => rule.table === table || (rule.table === earlierTable && rule.port !== null) || (isLocal(rule)
    && (moved.includes(rule.priority)
      || (rule.origin === MOVED_BEFORE.origin && movedBefore.includes(rule.priority)))))
}

function isLocal(rule: Rule): boolean {
  return isSameRule(rule, { priority: rule.priority, table: LOCAL_TABLE })
}
