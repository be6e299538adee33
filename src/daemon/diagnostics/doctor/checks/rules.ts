// Rules of routing that lead published ports to their tasks. The daemon sets them again, but whoever takes
// them away does so again, too.
import type { RuleSpec } from '../../../../kernel/netlink/rule.ts'
import { PROTOCOL_TCP } from '../../../../wire/ipv4.ts'
import { INGRESS_TABLE, missingRules } from '../../../network/ingress/device.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'rules'

export const rules: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts,
    (await missingRules(parts.host, parts.ingress.published)).map(ruleWords)),
}

/** The command makes the rule as the daemon does: who comes second changes nothing. */
export function ruleWords({ destination, lastPort, port, priority, protocol, table }: RuleSpec): Problem {
  const why = 'another program deletes it (see `ip monitor rule`); tapmesh restores it every 10 s'
  if (table !== INGRESS_TABLE) {
    return { text: `the routing rule for local addresses is missing: ${why}`,
      mend: `ip rule add priority ${priority} lookup ${table} protocol kernel` }
  }
  const ports = typeof lastPort === 'number' ? `${port}-${lastPort}` : String(port)
  return { text: `the routing rule for published port ${ports} is missing: ${why}`,
    mend: `ip rule add priority ${priority}${destination == null ? '' : ` to ${destination}`} ipproto ${protocol === PROTOCOL_TCP ? 'tcp' : 'udp'} dport ${ports} lookup ${table} protocol kernel` }
}
