// The traffic of tapmesh that passes the host's firewalls. Pure.
import type { Family } from '../../../base/ip.ts'
import { HOST_END_PREFIX, INGRESS_DEVICE, POD_TAP_PREFIX, POD_VETH_PREFIX } from '../../network/host/names.ts'
import { isLoopback, type Steered } from '../../network/ingress/steered-ports.ts'
import type { BoundPort } from '../../store/container-record.ts'
import type { Hook, Packet } from './firewall.ts'
import type { ObstacleView } from './views.ts'

/** At most this many published ports, and this many other nodes, are checked. */
export const CHECKED_MAX = 32
/** The limit of a multiport rule of iptables. A fix for more ports allows all published ports. */
const NAMED_PORTS_MAX = 15
const PRIORITY_CONNTRACK = -200

/** The packets that a fix accepts, independent of any firewall's syntax. */
export type Allowance = Readonly<{
  /** Completes "the firewall drops …". */
  what: string
  /** A device name, or a prefix followed by "*". */
  input?: string
  output?: string
  sources?: readonly string[]
  destinations?: readonly string[]
  service?: Readonly<{ protocol: 'tcp' | 'udp'; ports: readonly number[] }>
  isEstablishedOnly?: true
}>

export type Case = Readonly<{
  /** Alternatives: it is enough that one of them passes. */
  packets: readonly Packet[]
  port?: number
  addresses?: readonly string[]
}>

/** Packets that must pass one hook. */
export type Need = Readonly<{
  hinders: ObstacleView['hinders']
  hook: Hook
  /** Later chains do not see the packets in this form. */
  priorityMax?: number
  cases: readonly Case[]
  allowanceFor: (dropped: readonly Case[]) => Allowance
}>

type Exposed = Readonly<{ interface: string; address: string; route: boolean }>

/** `peers` has the addresses, in one family, of each other node. */
export type ClusterPort = Readonly<{ device: string; port: number; peers: readonly (readonly string[])[] }>

/** What this node uses in one address family. */
export type Passing = Readonly<{
  /** Absent: IPv4. */
  family?: Family
  /** The devices to other hosts. */
  uplinks: readonly string[]
  /** The address of a task in the egress network; null without egress. */
  wayOut: string | null
  published: readonly Steered[]
  containerPorts?: readonly BoundPort[]
  exposed?: readonly Exposed[]
  /** An address in the network of routed pods, if this node has or expects any. */
  pod?: string | undefined
  /** Null outside a cluster. */
  underlay: Readonly<Record<'tunnels' | 'gossip', ClusterPort | null>> | null
}>

const TCP: Packet = {
  input: '',
  output: '',
  protocol: 'tcp',
  port: null,
  sourcePort: null,
  source: null,
  destination: null,
  state: 'new',
}
const REPLY: Packet = { ...TCP, state: 'established' }

export function needsOf(
  { containerPorts = [], exposed = [], family = 4, pod, published, underlay, uplinks, wayOut }: Passing,
): (Need & Readonly<{ family: Family }>)[] {
  const { gossip, tunnels } = underlay ?? {}
  return [
    ...wayOut === null ? [] : egressNeeds(uplinks, wayOut),
    ...publishedNeeds(uplinks, published, family),
    ...containerNeeds(uplinks, containerPorts),
    ...tunnels ? clusterNeeds('tunnels', tunnels, 'udp') : [],
    ...gossip ? [...clusterNeeds('cluster', gossip, 'udp'), ...clusterNeeds('cluster', gossip, 'tcp')] : [],
    ...exposed.flatMap(one => exposureNeeds(uplinks, one)),
    ...pod === undefined ? [] : podNeeds(pod),
  ].map(one => ({ ...one, family }))
}

/** The host forwards all traffic of a routed pod, between its veth and its TAP. */
function podNeeds(address: string): Need[] {
  const [veth, tap, all] = [`${POD_VETH_PREFIX}0`, `${POD_TAP_PREFIX}0`, `${POD_VETH_PREFIX}*`]
  return [
    need('pods', 'forward', { what: 'traffic from pods', input: all },
      [{ ...TCP, input: veth, output: tap, source: address }]),
    need('pods', 'forward', { what: 'traffic to pods', output: all },
      [{ ...TCP, input: tap, output: veth, destination: address }]),
  ]
}

/** A firewall that keeps tasks from connecting to the host is no obstacle. */
function exposureNeeds(uplinks: readonly string[], { address, interface: device, route }: Exposed): Need[] {
  const replies = { what: `replies from ${device}`, input: device, isEstablishedOnly: true } as const
  const ofHost = [
    need('host access', 'output', { what: `traffic from this host to ${device}`, output: device },
      [{ ...TCP, output: device, source: address }]),
    need('host access', 'input', replies, [{ ...REPLY, input: device, destination: address }]),
  ]
  if (!route) return ofHost
  return [
    ...ofHost,
    need('host access', 'forward', { what: `routed traffic to ${device}`, output: device },
      uplinks.map(input => ({ ...TCP, input, output: device }))),
    need('host access', 'forward', replies, uplinks.map(output => ({ ...REPLY, input: device, output }))),
  ]
}

function egressNeeds(uplinks: readonly string[], address: string): Need[] {
  const [device, all] = [`${HOST_END_PREFIX}0`, `${HOST_END_PREFIX}*`]
  return [
    need('way out', 'forward', { what: 'outbound traffic from tasks', input: all },
      uplinks.map(output => ({ ...TCP, input: device, output, source: address }))),
    need('way out', 'forward', { what: 'return traffic to tasks', output: all, isEstablishedOnly: true },
      uplinks.map(input => ({ ...REPLY, input, output: device, destination: address }))),
  ]
}

function publishedNeeds(uplinks: readonly string[], published: readonly Steered[], family: Family): Need[] {
  const [first] = published
  if (first === undefined) return []
  const reply: Packet = {
    ...REPLY,
    input: INGRESS_DEVICE,
    protocol: first.protocol,
    sourcePort: first.published,
    hasHostSource: true,
  }
  const toHost = need('published ports', 'input', { what: 'replies to this host', input: INGRESS_DEVICE }, [reply])
  const external = published.filter(port => !isLoopback(port)).slice(0, CHECKED_MAX)
  if (external.length === 0) return [toHost]
  const replies = { what: 'replies to clients', input: INGRESS_DEVICE }
  return [
    ...[...Map.groupBy(external, one => one.protocol)].map(([protocol, ports]): Need => ({
      hinders: 'published ports',
      hook: 'forward',
      cases: ports.map(({ published: port }) => ({
        port,
        packets: uplinks.map(input => ({ ...TCP, input, output: INGRESS_DEVICE, protocol, port })),
      })),
      allowanceFor: dropped => toPublished(protocol, [...new Set(dropped.flatMap(({ port }) => port ?? []))]),
    })),
    // After conntrack, an IPv6 reply has an alias as its source until the end of the hook: ingress/rules.ts.
    { ...need('published ports', 'prerouting', replies, [reply]),
      ...family === 6 && { priorityMax: PRIORITY_CONNTRACK } },
    need('published ports', 'forward', replies, uplinks.map(output => ({ ...reply, output }))),
    toHost,
  ]
}

/** Firewalls see the container's own port. Its replies pass as egress does. */
function containerNeeds(uplinks: readonly string[], all: readonly BoundPort[]): Need[] {
  const external = all.filter(port => !isLoopback(port)).slice(0, CHECKED_MAX)
  return [...Map.groupBy(external, one => one.protocol)].map(([protocol, ports]): Need => ({
    hinders: 'published ports',
    hook: 'forward',
    cases: [...new Set(ports.map(({ target }) => target))].map(port => ({
      port,
      packets: uplinks.map(input => ({ ...TCP, input, output: `${HOST_END_PREFIX}0`, protocol, port,
        isTranslated: true })
      ),
    })),
    allowanceFor(dropped) {
      const allowance = toPublished(protocol, dropped.map(({ port }) => port!))
      return { ...allowance, what: `${allowance.what} of containers`, output: `${HOST_END_PREFIX}*` }
    },
  }))
}

function toPublished(protocol: Steered['protocol'], ports: readonly number[]): Allowance {
  return {
    what: `inbound traffic to ${ports.map(port => `${port}/${protocol}`).join(', ')}`,
    output: INGRESS_DEVICE,
    ...ports.length <= NAMED_PORTS_MAX && { service: { protocol, ports } },
  }
}

/** It admits only nodes, because any host that reaches the tunnel port with a forged source can inject frames. */
export function fromNodes(device: string, protocol: 'udp' | 'tcp', port: number,
  addresses: readonly string[]): Allowance {
  return {
    what: `traffic from other nodes to ${port}/${protocol}`,
    input: device,
    sources: addresses.length === 0 ? ['ADDRESS_OF_NEW_NODE'] : addresses,
    service: { protocol, ports: [port] },
  }
}

function clusterNeeds(hinders: Need['hinders'], { device, peers, port }: ClusterPort, protocol: 'udp' | 'tcp'): Need[] {
  // Tunnels are not tracked while the node has egress.
  const packets = (fields: Partial<Packet>): Packet[] =>
    (['new', 'untracked'] as const).map(state => ({ ...TCP, protocol, port, state, ...fields }))
  const forEachPeer = (fields: (address: string) => Partial<Packet>): Case[] =>
    peers.slice(0, CHECKED_MAX)
      .map(addresses => ({ addresses, packets: addresses.flatMap(address => packets(fields(address))) }))
  const blocked = (
    dropped: readonly Case[],
  ): string[] => [
    ...new Set([...dropped.flatMap(({ addresses }) => addresses ?? []), ...peers.slice(CHECKED_MAX).flat()]),
  ]
  return [{
    hinders,
    hook: 'input',
    cases: peers.length === 0 ? [{ packets: packets({ input: device }) }]
      : forEachPeer(source => ({ input: device, source })),
    allowanceFor: dropped => fromNodes(device, protocol, port, blocked(dropped)),
  }, {
    hinders,
    hook: 'output',
    cases: forEachPeer(destination => ({ output: device, destination })),
    allowanceFor: dropped => ({
      what: `traffic to ${port}/${protocol} of other nodes`,
      destinations: blocked(dropped),
      service: { protocol, ports: [port] },
    }),
  }]
}

function need(hinders: Need['hinders'], hook: Hook, allowance: Allowance, packets: readonly Packet[]): Need {
  return { hinders, hook, cases: [{ packets }], allowanceFor: () => allowance }
}
