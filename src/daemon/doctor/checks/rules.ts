// Rules of routing that lead published ports to their tasks. The daemon sets them again, but whoever takes
// them away does so again, too.
import type { RuleSpec } from '../../../kernel/netlink/rule.ts'
import { PROTOCOL_TCP } from '../../../wire/ipv4.ts'
import { INGRESS_TABLE, missingRules } from '../../ingress/device.ts'
import { type Check, findingsOf } from '../check.ts'

const NAME = 'rules'

export const rules: Check = {
  name: NAME,
  about: 'rules of routing lead published ports to their tasks',
  run: async parts => findingsOf(NAME, parts,
    (await missingRules(parts.host, parts.ingress.published)).map(ruleWords)),
}

/** The command makes the rule as the daemon does: who comes second changes nothing. */
export function ruleWords({ destination, lastPort, port, priority, protocol, table }: RuleSpec): { text: string; mend: string } {
  const why = 'another program takes it away (ip monitor rule), and tapmesh sets it again every 10 s'
  if (table !== INGRESS_TABLE) {
    return { text: `the rule for addresses of the host is gone: ${why}`,
      mend: `ip rule add priority ${priority} lookup ${table} protocol kernel` }
  }
  const ports = typeof lastPort === 'number' ? `${port}-${lastPort}` : String(port)
  return { text: `the rule for the published port ${ports} is gone: ${why}`,
    mend: `ip rule add priority ${priority}${destination == null ? '' : ` to ${destination}`} ipproto ${protocol === PROTOCOL_TCP ? 'tcp' : 'udp'} dport ${ports} lookup ${table} protocol kernel` }
}
