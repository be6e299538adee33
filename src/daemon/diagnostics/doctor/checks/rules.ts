// Rules of routing that lead published ports to their tasks. The daemon sets them again, but whoever takes
// them away does so again, too.
import type { RuleSpec } from '../../../../kernel/netlink/rule.ts'
import { PROTOCOL_TCP } from '../../../../wire/ipv4.ts'
import { missingRules } from '../../../network/ingress/rules.ts'
import { type Check, described, findingsOf, type Problem } from '../check.ts'

const NAME = 'rules'

export const rules: Check = {
  ...described(NAME),
  run: async parts => findingsOf(NAME, parts,
    (await missingRules(parts.host, parts.ingress.published)).map(ruleWords)),
}

/** The command makes the rule as the daemon does: who comes second changes nothing. */
export function ruleWords({ destination, family, lastPort, port, priority, protocol, source, table }: RuleSpec): Problem {
  const why = 'another program deletes it (see `ip monitor rule`); tapmesh restores it every 10 s'
  const [rule, add] = family === 6 ? ['IPv6 routing rule', 'ip -6 rule add'] : ['routing rule', 'ip rule add']
  if (port == null) {
    return { text: `the ${rule} for local addresses is missing: ${why}`,
      mend: `${add} priority ${priority} lookup ${table} protocol kernel` }
  }
  const ports = typeof lastPort === 'number' ? `${port}-${lastPort}` : String(port)
  return { text: `the ${rule} for published port ${ports} is missing: ${why}`,
    mend: `${add} priority ${priority}${source == null ? '' : ` from ${source}`}${destination == null ? '' : ` to ${destination}`} ipproto ${protocol === PROTOCOL_TCP ? 'tcp' : 'udp'} dport ${ports} lookup ${table} protocol kernel` }
}
