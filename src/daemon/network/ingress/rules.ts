// The routing rules that send published ports to the ingress device, in either address family.
import type { Family } from '../../../base/ip.ts'
import { portsOfFamily } from '../../../cluster/services/spec/port-claims.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import { addRule, deleteRule, rules, type RuleSpec } from '../../../kernel/netlink/rule.ts'
import { PROTOCOL_TCP, PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import { type RuleChanges, rulesForPorts } from './port-rules.ts'
import { type Steered, steeredRanges } from './steered-ports.ts'

/** Its number is that of the network's VNI; so it is on the host, and in tasks. */
export const INGRESS_TABLE = 4096
/** For packets from ::1 to ::1: see ipv6.ts. */
export const LOOPBACK_TABLE = 4095
export const LOOPBACK6 = '::1'

/** @param keepsOthers rules for other ports are not removed */
export async function setRules(host: Rtnetlink, family: Family, ports: readonly Steered[], keepsOthers = false,
): Promise<void> {
  // Without ports, the changes would move the rule for the host's own addresses back ahead of the others.
  if (keepsOthers && portsOfFamily(ports, family).length === 0) return
  const { add, remove } = await changesFor(host, family, ports)
  const removed = keepsOthers ? remove.filter(({ port }) => port == null) : remove
  await changeRules(host, family, { add, remove: removed })
  // The kernel takes a rule for all addresses for a duplicate of the rule for one address that it replaces.
  if (ports.length > 0 && removed.some(rule => rule.destination != null)) {
    await changeRules(host, family, await changesFor(host, family, ports))
  }
}

/** Rules that these ports need, and that are not there. */
export async function missingRules(host: Rtnetlink, ports: readonly Steered[]): Promise<readonly RuleSpec[]> {
  const missing: RuleSpec[] = []
  for (const family of [4, 6] as const) {
    if (portsOfFamily(ports, family).length === 0) continue
    missing.push(...(await changesFor(host, family, ports)).add.map(rule => ({ ...rule, family })))
  }
  return missing
}

async function changesFor(host: Rtnetlink, family: Family, ports: readonly Steered[]): Promise<RuleChanges> {
  const wanted = steeredRanges(portsOfFamily(ports, family)).map(({ protocol, first, last, hostIp }) => ({
    table: INGRESS_TABLE, destination: hostIp ?? null, port: first, lastPort: last === first ? null : last,
    protocol: protocol === 'tcp' ? PROTOCOL_TCP : PROTOCOL_UDP,
  }))
  const seen = await rules(host, family)
  if (family === 4) return rulesForPorts(seen, wanted, INGRESS_TABLE)
  const loopback = wanted.filter(({ destination }) => (destination ?? LOOPBACK6) === LOOPBACK6)
    .map(rule => ({ ...rule, table: LOOPBACK_TABLE, source: LOOPBACK6, destination: LOOPBACK6 }))
  return rulesForPorts(seen, [...loopback, ...wanted], INGRESS_TABLE, LOOPBACK_TABLE)
}

async function changeRules(host: Rtnetlink, family: Family, { add, remove }: RuleChanges): Promise<void> {
  for (const rule of add) await addRule(host, { ...rule, family })
  for (const rule of remove) await deleteRule(host, { ...rule, family })
}
