// The nftables tables that let tasks out and change nothing else, one for each address family. Pure.
import type { Family } from '../../../base/ip.ts'
import { HOST_END_PREFIX, INGRESS_DEVICE, OVERLAY_PREFIXES } from '../host/names.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import {
  ACCEPT, COUNTED, device, DROP, field, IS_KNOWN, IS_SPOOFED, jump, MASQUERADE, masqueradeFromOtherPort, match,
  meta, NftTable, otherDevice, PRIORITY_FILTER, PRIORITY_RAW, PRIORITY_SOURCE_NAT,
} from '../host/nft-rules.ts'

export const OWN_TABLE = 'tapmesh'
export const EGRESS_TABLES = { 4: new NftTable(4, OWN_TABLE), 6: new NftTable(6, OWN_TABLE) } as const

const IS_SYN = match('!=', { '&': [field('flags', 'tcp'), 'syn'] }, 0)
const IS_INVALID = match('in', { ct: { key: 'state' } }, 'invalid')
const ROUTE_MSS = { rt: { key: 'mtu' } }
/** To what fits the routes to both the source and the destination. The kernel never raises it. */
const CLAMP_MSS = { mangle: { key: { 'tcp option': { name: 'maxseg', field: 'size' } }, value: ROUTE_MSS } }
/** IP and TCP, without options. */
const HEADER_BYTES = { 4: 40, 6: 60 } as const

/** The host's end of a task's veth pair, and the task's address on it. */
export type Sender = Readonly<{ device: string; address: string }>

export type EgressRulesPlan = Readonly<{
  /** Of the gateway network. */
  subnet: string
  /** The subnets of the bridge networks through which tasks have egress. */
  bridges?: readonly string[]
  tunnelPort: number
  gossipPort: number
  /** Whether a task has a plug. */
  isUsed: boolean
  /** From containerPortRules(). */
  portRules?: readonly NftCommand[]
  /** For IPv6 on a kernel that cannot check the route back to a source: the only sources that are allowed. */
  senders?: readonly Sender[] | null
  ingressMtu?: number | undefined
}>

/**
 * Masquerading has netfilter follow the connections of the whole host, so a node without tasks does
 * not. Tunnels have no part in it, and would pay for it with each packet.
 */
export function egressRules(
  { subnet, bridges = [], tunnelPort, gossipPort, isUsed, portRules = [], senders = null, ingressMtu }: EgressRulesPlan,
  family: Family = 4): NftCommand[] {
  const table = EGRESS_TABLES[family]
  const ours = `${HOST_END_PREFIX}*`
  const [fromTask, toTask] = [device('iifname', ours), device('oifname', ours)]
  const isForeign = table.address('saddr', '!=', subnet, ...bridges)
  // Host access and routed pods use the addresses of a bridge network too.
  const egressTests = [[table.address('saddr', '==', subnet)], ...bridges.length === 0 ? [] : [[fromTask]]]
    .map(tests => [...tests, ...otherDevice('oifname', [ours])])
  // kube-proxy must translate a pod's packets for a Service on that port. cluster-ports/rules.ts drops those that leave.
  const isNotFromPod = otherDevice('iifname', OVERLAY_PREFIXES.map(prefix => `${prefix}*`))
  return table.replacement([
    ...['prerouting', 'output'].flatMap(hook => [
      table.chain(hook, 'filter', PRIORITY_RAW, `untracked-${hook}`),
      table.rule(`untracked-${hook}`, 'tunnels', match('==', field('dport', 'udp'), tunnelPort),
        ...hook === 'prerouting' ? isNotFromPod : [], { notrack: null }),
    ]),
    // This includes packets for the host, such as router advertisements.
    ...family === 4 ? [] : [table.chain('prerouting', 'filter', PRIORITY_RAW), ...[isForeign, spoofingTest(senders)].map(test =>
      table.rule('prerouting', 'drop spoofed source addresses', fromTask, test, COUNTED, DROP))],
    table.chain('forward', 'filter', PRIORITY_FILTER),
    table.regularChain('clamp-mss'),
    table.rule('forward', 'new TCP connections', IS_SYN, jump('clamp-mss')),
    // The daemon clamps to the same value, where a trace can show it.
    ...ingressMtu === undefined ? [] : [table.rule('clamp-mss', 'left to the daemon', device('oifname', INGRESS_DEVICE),
      match('==', ROUTE_MSS, ingressMtu - HEADER_BYTES[family]), { return: null })],
    ...[ours, INGRESS_DEVICE].flatMap(name => [device('iifname', name), device('oifname', name)])
      .map(test => table.rule('clamp-mss', 'TCP works without ICMP errors', test, CLAMP_MSS, { return: null })),
    ...portRules,
    table.rule('forward', 'isolate tasks from each other', fromTask, toTask, COUNTED, DROP),
    ...family === 6 ? [] : [table.rule('forward', 'drop spoofed source addresses', fromTask, isForeign, COUNTED, DROP)],
    ...isUsed ? [table.rule('forward', 'allow return traffic', toTask, IS_KNOWN, ACCEPT),
      table.rule('forward', 'drop packets that NAT would skip', fromTask, IS_INVALID, COUNTED, DROP)] : [],
    ...!isUsed || bridges.length === 0 ? [] : [table.rule('forward', 'allow mapped ports', toTask, table.address('daddr', '==', ...bridges),
      match('in', { ct: { key: 'status' } }, 'dnat'), ACCEPT)],
    table.rule('forward', 'drop other inbound traffic', toTask, COUNTED, DROP),
    ...isUsed ? [table.chain('postrouting', 'nat', PRIORITY_SOURCE_NAT), ...egressTests.flatMap(isEgress => [
      table.rule('postrouting', 'masquerade egress from cluster ports', ...isEgress,
        ...masqueradeFromOtherPort([tunnelPort, gossipPort])),
      table.rule('postrouting', 'masquerade egress traffic', ...isEgress, MASQUERADE),
    ])] : [],
  ])
}

/** @param senders not empty, because the table exists only while a task has egress */
function spoofingTest(senders: readonly Sender[] | null): NftCommand {
  if (senders === null) return IS_SPOOFED
  const set = senders.map(sender => ({ concat: [sender.device, sender.address] }))
  return match('!=', { concat: [meta('iifname'), field('saddr', 'ip6')] }, { set })
}
