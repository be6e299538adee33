// Routes and rules as ip(8) prints them.
import { LOCAL_TABLE, MAIN_TABLE } from '../../../kernel/netlink/route.ts'
import type { RuleSpec } from '../../../kernel/netlink/rule.ts'
import { PROTOCOL_TCP } from '../../../wire/ipv4.ts'
import type { HostRoute } from './facts.ts'

export function routeText(route: Pick<HostRoute, 'destination' | 'deviceName' | 'table'>): string {
  const { destination, deviceName, table } = route
  const where = table === MAIN_TABLE ? '' : ` table ${tableName(table)}`
  return `${destination}${deviceName === null ? '' : ` dev ${deviceName}`}${where}`
}

export function ruleText(rule: RuleSpec): string {
  const { destination, inputDevice, lastPort, port, priority, protocol, source, table } = rule
  return [
    `${priority}: from ${source ?? 'all'}`,
    destination != null && `to ${destination}`,
    inputDevice !== undefined && `iif ${inputDevice}`,
    protocol != null && `ipproto ${protocol === PROTOCOL_TCP ? 'tcp' : 'udp'}`,
    port != null && `dport ${port}${lastPort == null ? '' : `-${lastPort}`}`,
    `lookup ${tableName(table)}`,
  ].filter(part => part !== false).join(' ')
}

function tableName(table: number): string {
  return table === LOCAL_TABLE ? 'local' : table === MAIN_TABLE ? 'main' : String(table)
}
