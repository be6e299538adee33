// What of tapmesh passes the firewalls of its host. Pure.
import type { Family } from '../../../base/ip.ts'
import { HOST_END_PREFIX, INGRESS_DEVICE, POD_TAP_PREFIX, POD_VETH_PREFIX } from '../../network/host/names.ts'
import { isLoopback, type Steered } from '../../network/ingress/steered-ports.ts'
import type { Need, NeedWords } from './filters.ts'
import type { Packet } from './firewall.ts'

/** So many published ports are looked at; rules seldom tell the others apart. */
export const PORTS_LOOKED_AT_MAX = 32
/** Of a multiport rule of iptables; beyond, all of them are let through. */
const NAMED_PORTS_MAX = 15

type Exposed = Readonly<{ interface: string; address: string; route: boolean }>

/** `sources` are the addresses, of one family, from which other nodes send to it. */
export type ClusterPort = Readonly<{ device: string; port: number; sources: readonly string[] }>

/** What passes in one address family. */
export type Passing = Readonly<{
  /** Absent: IPv4. */
  family?: Family
  /** Devices by which packets come from outside and leave. */
  uplinks: readonly string[]
  /** Address of a task in the gateway network; null: tasks have no way out by us. */
  wayOut: string | null
  published: readonly Steered[]
  exposed?: readonly Exposed[]
  /** An address in the network of routed pods, if this node has or expects any. */
  pod?: string | undefined
  /** How other nodes reach this one; null: there are none. */
  underlay: Readonly<Record<'tunnels' | 'gossip', ClusterPort | null>> | null
}>

const ANYTHING: Packet = { input: '', output: '', protocol: null, port: null, sourcePort: null,
  source: null, destination: null, state: 'new' }

export function needsOf({ exposed = [], family = 4, pod, published, underlay, uplinks, wayOut }: Passing): Need[] {
  return [
    ...wayOut === null ? [] : wayOutNeeds(uplinks, wayOut),
    ...published.length === 0 ? [] : publishedNeeds(uplinks, published),
    ...underlay === null ? [] : underlayNeeds(underlay, family),
    ...exposed.flatMap(one => exposureNeeds(uplinks, one)),
    ...pod === undefined ? [] : podNeeds(pod),
  ].map(one => ({ ...one, family }))
}

/** The host forwards all traffic of a routed pod, between its veth and its TAP. */
function podNeeds(address: string): Need[] {
  const [veth, tap] = [`${POD_VETH_PREFIX}0`, `${POD_TAP_PREFIX}0`]
  const packet = { ...ANYTHING, protocol: 'tcp' } as const
  return [
    need('pods', 'forward', [{ ...packet, input: veth, output: tap, source: address }], { what: 'traffic from pods',
      nft: `iifname "${POD_VETH_PREFIX}*" accept`, iptables: `-i ${POD_VETH_PREFIX}+ -j ACCEPT` }),
    need('pods', 'forward', [{ ...packet, input: tap, output: veth, destination: address }], { what: 'traffic to pods',
      nft: `oifname "${POD_VETH_PREFIX}*" accept`, iptables: `-o ${POD_VETH_PREFIX}+ -j ACCEPT` }),
  ]
}

/** A firewall that keeps tasks from connecting to the host is no obstacle. */
function exposureNeeds(uplinks: readonly string[], { address, interface: device, route }: Exposed): Need[] {
  const packet = { ...ANYTHING, protocol: 'tcp' } as const
  const reply = { ...packet, input: device, state: 'established' } as const
  const replies = { what: `replies from ${device}`, nft: `iifname ${device} ct state established,related accept`,
    iptables: `-i ${device} -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT` }
  return [need('host access', 'input', [{ ...reply, destination: address }], replies), ...route ? [
    need('host access', 'forward', uplinks.map(input => ({ ...packet, input, output: device })),
      { what: `routed traffic to ${device}`, nft: `oifname ${device} accept`, iptables: `-o ${device} -j ACCEPT` }),
    need('host access', 'forward', uplinks.map(output => ({ ...reply, output })), replies),
  ] : []]
}

function wayOutNeeds(uplinks: readonly string[], address: string): Need[] {
  const end = `${HOST_END_PREFIX}0`
  const packet = { ...ANYTHING, protocol: 'tcp' } as const
  return [need('way out', 'forward', uplinks.map(output =>
    ({ ...packet, input: end, output, source: address })), {
    what: 'outbound traffic from tasks',
    nft: `iifname "${HOST_END_PREFIX}*" accept`,
    iptables: `-i ${HOST_END_PREFIX}+ -j ACCEPT`,
  }), need('way out', 'forward', uplinks.map(input =>
    ({ ...packet, input, output: end, destination: address, state: 'established' })), {
    what: 'return traffic to tasks',
    nft: `oifname "${HOST_END_PREFIX}*" ct state established,related accept`,
    iptables: `-o ${HOST_END_PREFIX}+ -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT`,
  })]
}

function publishedNeeds(uplinks: readonly string[], published: readonly Steered[]): Need[] {
  const looked = published.filter(port => !isLoopback(port) && port.hostIp !== '::1').slice(0, PORTS_LOOKED_AT_MAX)
  const answers = published.slice(0, 1).map(({ protocol, published: sourcePort }): Packet =>
    ({ ...ANYTHING, input: INGRESS_DEVICE, protocol, sourcePort, state: 'established' }))
  const answered = { nft: `iifname ${INGRESS_DEVICE} accept`,
    iptables: `-i ${INGRESS_DEVICE} -j ACCEPT` }
  return [...[...Map.groupBy(looked, one => one.protocol)].map(([protocol, ports]): Need => ({
    hinders: 'published ports', hook: 'forward',
    cases: ports.map(({ published: port }) => ({ port, packets: uplinks.map(input =>
      ({ ...ANYTHING, input, output: INGRESS_DEVICE, protocol, port })) })),
    wordsFor: dropped => publishedWords(protocol, dropped),
  })), need('published ports', 'forward', (looked.length === 0 ? [] : uplinks).flatMap(output =>
    answers.map(answer => ({ ...answer, output }))), { what: 'replies to clients', ...answered }),
  need('published ports', 'input', answers, { what: 'replies to this host', ...answered })]
}

function publishedWords(protocol: Steered['protocol'], ports: readonly number[]): NeedWords {
  const what = `inbound traffic to ${ports.map(port => `${port}/${protocol}`).join(', ')}`
  const device = { nft: `oifname ${INGRESS_DEVICE}`, iptables: `-o ${INGRESS_DEVICE}` }
  if (ports.length > NAMED_PORTS_MAX) {
    return { what, nft: `${device.nft} accept`, iptables: `${device.iptables} -j ACCEPT` }
  }
  const [nft, iptables] = ports.length === 1 ? [ports[0], `--dport ${ports[0]}`]
    : [`{ ${ports.join(', ')} }`, `-m multiport --dports ${ports.join(',')}`]
  return { what, nft: `${device.nft} ${protocol} dport ${nft} accept`,
    iptables: `${device.iptables} -p ${protocol} ${iptables} -j ACCEPT` }
}

/** The rule admits only nodes, because whoever reaches the tunnel port with a forged source can inject frames. */
export function fromNodes({ device, port, sources }: ClusterPort, protocol: 'udp' | 'tcp', family: Family): NeedWords {
  const nodes = sources.length === 0 ? ['ADDRESS_OF_NEW_NODE'] : sources
  const set = nodes.length === 1 ? nodes[0] : `{ ${nodes.join(', ')} }`
  return {
    what: `traffic from other nodes to ${port}/${protocol}`,
    nft: `iifname ${device} ${family === 4 ? 'ip' : 'ip6'} saddr ${set} ${protocol} dport ${port} accept`,
    iptables: `-i ${device} -s ${nodes.join(',')} -p ${protocol} --dport ${port} -j ACCEPT`,
  }
}

function underlayNeeds({ gossip, tunnels }: NonNullable<Passing['underlay']>, family: Family): Need[] {
  const from = (hinders: Need['hinders'], to: ClusterPort, protocol: 'udp' | 'tcp'): Need =>
    // Tunnels are not tracked while there is a way out.
    need(hinders, 'input', (['new', 'untracked'] as const).map(state =>
      ({ ...ANYTHING, input: to.device, protocol, port: to.port, state })), fromNodes(to, protocol, family))
  return [...tunnels === null ? [] : [from('tunnels', tunnels, 'udp')], ...gossip === null ? []
    : [from('cluster', gossip, 'udp'), from('cluster', gossip, 'tcp')]]
}

function need(hinders: Need['hinders'], hook: Need['hook'], packets: readonly Packet[],
  words: NeedWords): Need {
  return { hinders, hook, cases: [{ port: null, packets }], wordsFor: () => words }
}
