// How a task of a published port answers: what it sends from its address in the ingress network
// leaves there, whoever the client is and whatever other ways out the task has.
import { parsePrefix } from '../../../base/ip.ts'
import { setRoute } from '../../../kernel/netlink/route.ts'
import type { Rtnetlink } from '../../../kernel/netlink/rtnetlink.ts'
import {
  addRule, deleteRule, isSameRule, rules, type RuleSpec,
} from '../../../kernel/netlink/rule.ts'
import { PROTOCOL_UDP } from '../../../wire/ipv4.ts'
import type { NodeState } from '../../store/node-state.ts'
import type { EndpointRecord, NetworkRecord, TaskRecord } from '../../store/state.ts'
import { INGRESS_TABLE } from './device.ts'

const SOURCE_PRIORITY = 99
const DEFAULT_ROUTE = '0.0.0.0/0'
const MAIN_TABLE = 254
/** Where the main table knows a way that is not the default route, it is taken. */
const KNOWN_WAYS: RuleSpec = { priority: 100, table: MAIN_TABLE, suppressedPrefix: 0 }
const DATAGRAM_PRIORITY = 101

/** @param device index of the endpoint's device, in the namespace of `rt` */
export async function routeAnswers(rt: Rtnetlink, device: number, endpoint: EndpointRecord,
  { gateway, subnet }: NetworkRecord): Promise<void> {
  const { address } = endpoint
  const way = { device, table: INGRESS_TABLE, source: address }
  const prefix = parsePrefix(subnet).length
  await setRoute(rt, { destination: `${address}/${prefix}`, ...way })
  await setRoute(rt, { destination: DEFAULT_ROUTE, gateway, ...way })
  const wanted = { priority: SOURCE_PRIORITY, table: INGRESS_TABLE, source: address }
  await addRule(rt, wanted)
  for (const rule of await rules(rt)) {
    if (rule.table !== INGRESS_TABLE || rule.priority !== SOURCE_PRIORITY) continue
    if (!isSameRule(rule, wanted)) await deleteRule(rt, rule)
  }
}

/**
 * Who listens for datagrams on all addresses answers from none in particular, so the port must tell
 * that it is an answer: to clients whose own address the task sees.
 * @param ports on which the task is asked so
 */
export async function routeDatagrams(rt: Rtnetlink, ports: readonly number[]): Promise<void> {
  const wanted = ports.length === 0 ? [] : [KNOWN_WAYS, ...ports.map((sourcePort): RuleSpec =>
    ({ priority: DATAGRAM_PRIORITY, table: INGRESS_TABLE, protocol: PROTOCOL_UDP, sourcePort }))]
  const seen = (await rules(rt)).filter(rule => isSameRule(rule, KNOWN_WAYS)
    || (rule.table === INGRESS_TABLE && rule.priority === DATAGRAM_PRIORITY))
  for (const spec of wanted) {
    if (!seen.some(rule => isSameRule(rule, spec))) await addRule(rt, spec)
  }
  for (const rule of seen) {
    if (!wanted.some(spec => isSameRule(rule, spec))) await deleteRule(rt, rule)
  }
}

/** As routeDatagrams() wants them; null: the service of the task is not known yet. */
export function datagramPorts({ link }: Pick<NodeState, 'link'>, { service }: TaskRecord): number[] | null {
  if (service === null) return []
  const ports = link?.records.services.get(service.service)?.spec.ports
  return ports === undefined ? null : [...new Set(ports.filter(({ mode, protocol, source }) =>
    protocol === 'udp' && (mode === 'host' || source === 'preserve')).map(({ target }) => target))]
}
