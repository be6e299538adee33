// The nftables table that keeps tasks and clients of published ports away from the tunnel and gossip ports. Pure.
//
// Nodes and their firewalls trust a packet by its source address, and the host gives its own address to the egress of
// tasks and to the replies of published ports. Both hooks come after NAT, so they see the ports that a packet really
// has. No rule uses conntrack, which a node without tasks does not enable.
import { canonicalIp, familyOf } from '../../../base/ip.ts'
import type { NftCommand } from '../../../kernel/firewall/nft.ts'
import { GSO_DEVICE, HOST_END_PREFIX, INGRESS_DEVICE, OVERLAY_PREFIXES } from '../host/names.ts'
import { ACCEPT, COUNTED, device, DROP, field, goto, match, meta, NftTable, otherDevice, PRIORITY_FILTER,
  PRIORITY_SOURCE_NAT } from '../host/nft-rules.ts'

export const CLUSTER_PORTS_TABLE = new NftTable('inet', 'tapmesh_cluster')

export type Listener = Readonly<{ address: string; port: number }>
export type ClusterPortsPlan = Readonly<{
  /** The daemon's user. */
  uid: number
  tunnelPort: number
  gossipPort: number
  /** The local addresses from which this node sends tunnel traffic and gossip. */
  own: readonly string[]
  /** Of all nodes and static VTEPs. */
  tunnels: readonly Listener[]
  /** Of all nodes. */
  gossip: readonly Listener[]
}>

type Rule = readonly [comment: string, ...NftCommand[]]

/** The names of all devices below begin with it. */
const ANY_OF_OURS = 'tm*'
const TASK_DEVICES = [HOST_END_PREFIX, ...OVERLAY_PREFIXES].map(prefix => `${prefix}*`)
const HANDSHAKE_FLAGS = { '&': [field('flags', 'tcp'), { '|': ['syn', 'ack'] }] }
const IS_SYN = match('==', HANDSHAKE_FLAGS, 'syn')
const ONLY_REPLIES: Rule = ['published ports open no connections',
  device('iifname', INGRESS_DEVICE), IS_SYN, COUNTED, DROP]

/** Replaces the rules. The chains stay, because a packet could pass between a deleted hook and its successor. */
export function clusterPortRules(plan: ClusterPortsPlan): NftCommand[] {
  const table = CLUSTER_PORTS_TABLE
  const chains = {
    'to-this-node': toThisNode(plan),
    'to-other-hosts': toOtherHosts(plan),
    input: input(),
    postrouting: postrouting(plan),
  }
  return [
    ...table.flush(),
    table.regularChain('to-this-node'),
    table.regularChain('to-other-hosts'),
    table.chain('input', 'filter', PRIORITY_FILTER),
    table.chain('postrouting', 'filter', PRIORITY_SOURCE_NAT + 1),
    ...Object.entries(chains).flatMap(([chain, rules]) => rules.map(rule => table.rule(chain, ...rule))),
  ]
}

/** The kind of port at which the rules drop a task's egress, or null if they let it pass. */
export function blockedPort(plan: ClusterPortsPlan, protocol: string, to: Listener): 'tunnel' | 'gossip' | null {
  const isTarget = ({ address, port: number }: Listener): boolean =>
    number === to.port && canonicalIp(address) === canonicalIp(to.address)
  if (protocol === 'udp' && (to.port === plan.tunnelPort || plan.tunnels.some(isTarget))) return 'tunnel'
  return protocol !== 'icmp' && plan.gossip.some(isTarget) ? 'gossip' : null
}

function input(): Rule[] {
  return [
    ['other interfaces', ...otherDevice('iifname', [ANY_OF_OURS]), ACCEPT],
    ONLY_REPLIES,
    ...[INGRESS_DEVICE, ...TASK_DEVICES].map((
      name,
    ): Rule => ['from tasks', device('iifname', name), goto('to-this-node')]),
  ]
}

function toThisNode({ gossipPort, tunnelPort }: ClusterPortsPlan): Rule[] {
  return [
    ['tunnel port', port('udp', 'dport', tunnelPort), COUNTED, DROP],
    ['gossip port', port('udp', 'dport', gossipPort), COUNTED, DROP],
    ['gossip port', port('tcp', 'dport', gossipPort), IS_SYN, COUNTED, DROP],
  ]
}

function postrouting({ own, tunnelPort, tunnels, uid }: ClusterPortsPlan): Rule[] {
  // A forwarded packet has no socket, and matches neither of these.
  const [isDaemonUser, isOtherUser] = [match('==', meta('skuid'), uid), match('!=', meta('skuid'), uid)]
  return [
    // Every packet that the host sends or forwards passes this chain, which drops only UDP and SYNs.
    ['TCP that opens no connection', match('!=', HANDSHAKE_FLAGS, 'syn'), ACCEPT],
    ['the user of the daemon', isDaemonUser, ACCEPT],
    ...destinations('udp', tunnels).map((tests): Rule => ['tunnel ports', isOtherUser, ...tests, COUNTED, DROP]),
    ['other users of this host', isOtherUser, ACCEPT],
    ['tunnel GSO', device('iifname', GSO_DEVICE), ACCEPT],
    ONLY_REPLIES,
    ['replies of published ports', device('iifname', INGRESS_DEVICE), goto('to-other-hosts')],
    ...TASK_DEVICES.map((name): Rule => ['to tasks', device('oifname', name), ACCEPT]),
    ...TASK_DEVICES.flatMap((name): Rule[] => [
      // A task's would bypass conntrack and keep its private address. A pod's would pass for the node's own VXLAN.
      ['the tunnel port of any host', device('iifname', name), port('udp', 'dport', tunnelPort), COUNTED, DROP],
      ['from tasks', device('iifname', name), goto('to-other-hosts')],
    ]),
    // The address alone is no proof of masquerading: with br_netfilter, the node's own packets pass this hook again,
    // without their socket, if they cross a bridge. Those have no input interface.
    ...addressTests('saddr', own).map((test): Rule => ['masqueraded containers of other engines',
      match('==', meta('iifkind'), 'bridge'), test, goto('to-other-hosts')]
    ),
  ]
}

function toOtherHosts({ gossip, gossipPort, tunnelPort, tunnels }: ClusterPortsPlan): Rule[] {
  const drop = (comment: string, tests: readonly NftCommand[]): Rule => [comment, ...tests, COUNTED, DROP]
  return [
    ...destinations('udp', tunnels).map(tests => drop('tunnel ports', tests)),
    ...destinations('udp', gossip).map(tests => drop('gossip ports', tests)),
    ...destinations('tcp', gossip).map(tests => drop('gossip ports', [...tests, IS_SYN])),
    drop('the reply would reach the tunnel port', [port('udp', 'sport', tunnelPort)]),
    ...addressTests('daddr', gossip.map(({ address }) => address))
      .map(test => drop('the reply would reach the gossip port', [test, port('udp', 'sport', gossipPort)])),
  ]
}

/** Alternatives, one for each port and address family. */
function destinations(protocol: 'tcp' | 'udp', listeners: readonly Listener[]): NftCommand[][] {
  return [...Map.groupBy(listeners, one => one.port)].flatMap(([number, group]) =>
    addressTests('daddr', group.map(({ address }) => address)).map(test => [port(protocol, 'dport', number), test])
  )
}

/** Alternatives, one for each address family. */
function addressTests(name: 'saddr' | 'daddr', addresses: readonly string[]): NftCommand[] {
  return [...Map.groupBy([...new Set(addresses)].sort(), address => familyOf(address) === 4 ? 'ip' : 'ip6')]
    .map(([protocol, set]) => match('==', field(name, protocol), { set }))
}

function port(protocol: 'tcp' | 'udp', name: 'sport' | 'dport', number: number): NftCommand {
  return match('==', field(name, protocol), number)
}
