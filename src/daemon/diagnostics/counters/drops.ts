// The one definition of each drop reason, for trace, the web UI, metric help and the reference. The web UI includes
// this file, so it imports only types.
import type { DropName } from '../../../path/counters.ts'

/** What trace suggests: the words of a command, or a setting to review. `node` is set if it applies to only one. */
export type NextStep = Readonly<({ words: readonly string[] } | { setting: string }) & { node?: string }>

/** What trace knows about a dropped packet. */
export type DropFacts = Readonly<{
  /** The node that dropped it. */
  node: string
  /** The command that inspects the sender; null if the sender is not a known task. */
  sender: NextStep | null
  /** The service, if the destination was its VIP or one of its published ports. */
  service: string | null
  /** null if the tracing node does not know the VNI. */
  network: string | null
}>

export type DropReason = Readonly<{
  /** A clause without a final period: it follows "DROPPED: " or "12 frames: ". */
  description: string
  /** Sentences; commands and settings are in backticks. */
  remedy: string
  /** What trace suggests for one packet. */
  nextStep(facts: DropFacts): NextStep
}>

const tapmesh = (...words: string[]): NextStep => ({ words: ['tapmesh', ...words] })
/** A command that shows the state of the node that dropped the packet. */
const onNode = (command: string) => ({ node }: DropFacts): NextStep => ({ words: command.split(' '), node })
const ofService = (...words: string[]) => ({ service: name }: DropFacts): NextStep =>
  name === null ? tapmesh('service', 'ls') : tapmesh('service', ...words, name)

const network = ({ network: name }: DropFacts): NextStep =>
  name === null ? tapmesh('network', 'ls') : tapmesh('network', 'inspect', '-v', name)
const sender = (facts: DropFacts): NextStep => facts.sender ?? status(facts)
const service = ofService('ps')
const policies = (): NextStep => tapmesh('policy', 'ls')
const status = onNode('tapmesh status')
const peers = onNode('tapmesh peers')
const flows = onNode('tapmesh lb flows')
const faults = onNode('tapmesh fault ls')

const CHECK_SENDER = 'Find the sender with `tapmesh capture`.'
const TASK_MOVED = 'Expected briefly when a task starts or moves. If it continues, investigate the sending node.'
const WORKER_BEHIND = 'The packet workers cannot keep up. Raise `plane.workers` or reduce the load.'
const REMOVE_FAULT = 'List injected faults with `tapmesh fault ls`.'

export const DROP_REASONS: Readonly<Record<DropName, DropReason>> = {
  malformed: { description: 'malformed packet headers', remedy: CHECK_SENDER, nextStep: sender },
  bad_flags: {
    description: 'invalid VXLAN header flags',
    remedy: 'Check what else sends to the VXLAN port (UDP 4789 by default).',
    nextStep: onNode('tapmesh capture -c 5'),
  },
  bad_vni: {
    description: 'no network with this VNI is active on this node',
    remedy: 'Expected briefly after the last local task of a network stops. Otherwise check the VNI of the sender.',
    nextStep: onNode('tapmesh network ls'),
  },
  unknown_vtep: {
    description: 'the outer source address is not a VTEP of this network',
    remedy: 'Expected briefly after a node joins. Otherwise restrict the VXLAN port to cluster nodes.',
    nextStep: peers,
  },
  spoofed_mac: {
    description: 'the source MAC address is not assigned to the sending task',
    remedy: 'Find the task with `tapmesh doctor`. On an overlay network, other MAC addresses need `tapmesh run --promiscuous`.',
    nextStep: sender,
  },
  spoofed_address: {
    description: 'the source IP address is not assigned to the sending task',
    remedy: 'Find the task and the address with `tapmesh doctor`. If the task needs it, specify `--permit-address`, or the '
      + 'label `tapmesh.permitted-addresses` for a container or in a stack file.',
    nextStep: sender,
  },
  source_is_local: {
    description: 'another node used the source address of a local task', remedy: TASK_MOVED, nextStep: network,
  },
  source_is_group: {
    description: 'the source MAC address is multicast or broadcast', remedy: CHECK_SENDER, nextStep: sender,
  },
  too_large: {
    description: 'the packet exceeds the MTU of the network',
    remedy: 'Set the MTU of the task\'s interface to that of the network.',
    nextStep: network,
  },
  unknown_mac: {
    description: 'no task on this node has the destination MAC address',
    remedy: 'Expected briefly after a task stops or moves.',
    nextStep: network,
  },
  no_vtep: {
    description: 'no task or VTEP to forward the frame to',
    remedy: 'Some are normal, mostly IPv6 neighbor discovery. If traffic fails, check the destination address and run '
      + '`tapmesh node ls`.',
    nextStep: network,
  },
  to_itself: {
    description: 'the destination MAC address is the sender\'s own',
    remedy: 'Check the neighbor table of the task with `ip neigh`.',
    nextStep: sender,
  },
  ecn_congestion: {
    description: 'the outer header is marked congested (CE), but the inner packet is not ECN-capable',
    remedy: 'RFC 6040 requires this drop. Check the underlay for congestion.',
    nextStep: peers,
  },
  congestion: {
    description: 'a bulk flow sends faster than the link or a packet worker can carry',
    remedy: 'This is normal in a transfer: the sender slows down, and other flows keep a short delay. A flow that uses ECN '
      + 'is marked instead. For datagrams, `tapmesh doctor` names the sender. `plane.queueing: false` turns it off.',
    nextStep: sender,
  },
  tap_full: {
    description: 'the receive queue of the task is full',
    remedy: 'The task is not reading fast enough. Check its load.',
    nextStep: status,
  },
  tap_down: {
    description: 'the TAP device of the task is down or was removed',
    remedy: 'Expected briefly when a task stops. Otherwise check the interface in the task with `ip link`.',
    nextStep: onNode('tapmesh ps -a'),
  },
  underlay_full: {
    description: 'the underlay send buffer or device queue is full',
    remedy: 'The node sends faster than the device or its traffic shaping allows. Run `tc -s qdisc show`.',
    nextStep: status,
  },
  underlay_unreachable: {
    description: 'no route to the remote node',
    remedy: 'Check the route with `ip route get ADDRESS`.',
    nextStep: peers,
  },
  underlay_too_large: {
    description: 'the datagram exceeds the path MTU to the remote node',
    remedy: 'This stops when the path MTU is next measured. Check it with `tapmesh ping NODE`.',
    nextStep: peers,
  },
  underlay_refused: {
    description: 'the kernel refused to send the datagram',
    remedy: 'Check the outbound firewall rules with `nft list ruleset`.',
    nextStep: onNode('nft list ruleset'),
  },
  truncated: {
    description: 'the datagram was too long to receive and was truncated',
    remedy: 'Check the MTU of the sending VTEP.',
    nextStep: peers,
  },
  underlay_receive_full: {
    description: 'the underlay socket receive buffer is full',
    remedy: `${WORKER_BEHIND} Also check \`sysctl net.core.rmem_max\`.`,
    nextStep: onNode('sysctl net.core.rmem_max'),
  },
  tap_queue_full: {
    description: 'the transmit queue of the task\'s TAP device is full',
    remedy: `${WORKER_BEHIND} These drops are the TX drops of \`ip -s link\` in the task.`,
    nextStep: ({ node }) => ({ setting: 'plane.workers in /etc/tapmesh/tapmesh.yaml', node }),
  },
  wrong_vtep: {
    description: 'the source address belongs to a task on a node other than the sender',
    remedy: TASK_MOVED,
    nextStep: network,
  },
  unknown_source: {
    description: 'no task in the network has the source address', remedy: TASK_MOVED, nextStep: network,
  },
  unknown_address: {
    description: 'no task in the network has the requested address',
    remedy: 'Check the destination address, and run `tapmesh node ls` to see whether a node is down.',
    nextStep: network,
  },
  vip_no_backend: {
    description: 'the service has no available backend',
    remedy: 'Check its tasks with `tapmesh service ps SERVICE`.',
    nextStep: service,
  },
  vip_protocol: {
    description: 'a VIP accepts only TCP, UDP and ICMP echo',
    remedy: 'Send other protocols to the address of a task.',
    nextStep: service,
  },
  vip_fragment: {
    description: 'the first fragment of this datagram was not seen',
    remedy: 'Check for packet loss or reordering, or send smaller datagrams.',
    nextStep: network,
  },
  vip_no_flow: {
    description: 'the connection is not in the flow table of this node',
    remedy: 'The client must reconnect. If `flows.evicted` increases, raise `plane.flows`.',
    nextStep: flows,
  },
  vip_ports: {
    description: 'no free source port for a connection to the backend',
    remedy: 'Reuse connections or add replicas.',
    nextStep: flows,
  },
  ingress_apart: {
    description: 'tasks are isolated from each other on the ingress network',
    remedy: 'A few are normal. Connect tasks that need to communicate to a common overlay network.',
    nextStep: () => tapmesh('network', 'connect', '--help'),
  },
  ingress_no_flow: {
    description: 'the packet matches no published port or known connection',
    remedy: 'Expected after a long daemon outage. Otherwise it may be a port scan; `tapmesh lb rules` lists the ports.',
    nextStep: onNode('tapmesh lb rules'),
  },
  too_many_tags: { description: 'more than two VLAN tags', remedy: CHECK_SENDER, nextStep: sender },
  fault_lost: { description: 'packet loss injected by tapmesh fault', remedy: REMOVE_FAULT, nextStep: faults },
  fault_queue_full: { description: 'the tapmesh fault delay queue is full', remedy: REMOVE_FAULT, nextStep: faults },
  not_sealed: {
    description: 'unencrypted frame on an encrypted network',
    remedy: 'Find the sender with `tapmesh capture`. If it is a node, check that its release supports encryption.',
    nextStep: network,
  },
  sealed_no_key: {
    description: 'no encryption key shared with the remote node',
    remedy: 'Check that both nodes can reach a manager, and run `tapmesh doctor`.',
    nextStep: network,
  },
  sealed_unknown_key: {
    description: 'encrypted with a key that this node does not have',
    remedy: 'Expected briefly after a reboot or a long daemon outage. If it continues, run `tapmesh doctor`.',
    nextStep: network,
  },
  sealed_bad_tag: {
    description: 'authentication failed: the packet was corrupted or forged',
    remedy: 'Check the underlay for corruption or forged traffic.',
    nextStep: status,
  },
  sealed_replayed: {
    description: 'the encrypted packet is a duplicate or is older than the replay window',
    remedy: 'Check the underlay for duplication, heavy reordering or replayed traffic.',
    nextStep: status,
  },
  sealed_incomplete: {
    description: 'fragments of an encrypted GSO packet are missing',
    remedy: 'Check the underlay for packet loss with `tapmesh ping NODE`.',
    nextStep: status,
  },
  rogue_router: {
    description: 'the sender may not send IPv6 router advertisements or redirects',
    remedy: 'If the task is a router, run it with `--promiscuous`.',
    nextStep: sender,
  },
  ipv6_mtu: {
    description: 'the MTU of the network is below the 1,280 bytes that IPv6 requires',
    remedy: 'Find the narrowest path with `tapmesh doctor` and raise its MTU, or use IPv4.',
    nextStep: network,
  },
  client_not_allowed: {
    description: 'the client is not in the allow list of the published port',
    remedy: 'If the client needs access, publish the port with its address in `allow=`.',
    nextStep: ofService('inspect', '--pretty'),
  },
  policy_ingress: {
    description: 'no network policy allows the destination task to accept this connection',
    remedy: 'List such connections with `tapmesh policy connections`, and allow one with `tapmesh policy create`.',
    nextStep: policies,
  },
  policy_egress: {
    description: 'no network policy allows the source task to open this connection',
    remedy: 'List such connections with `tapmesh policy connections`, and allow one with `tapmesh policy create --egress`.',
    nextStep: policies,
  },
  policy_fragment: {
    description: 'an IP fragment arrived before the first one, whose ports a network policy needs',
    remedy: 'Send datagrams that fit the MTU.',
    nextStep: network,
  },
  policy_table_full: {
    description: 'the connection table of network policy is full',
    remedy: 'Raise `plane.policyConnections`, or find the task that fills it with `tapmesh doctor`.',
    nextStep: sender,
  },
  broadcast_storm: {
    description: 'the sender floods more broadcast or multicast frames than the node can copy',
    remedy: 'Find the sender with `tapmesh doctor`, and lower its rate.',
    nextStep: sender,
  },
}

/** Returns undefined for a reason that only a newer release has. */
export function findDropReason(name: string): DropReason | undefined {
  return Object.hasOwn(DROP_REASONS, name) ? DROP_REASONS[name as DropName] : undefined
}

/** The sentence with which a remedy starts if a healthy node also drops frames for that reason. */
export function expectationOf({ remedy }: DropReason): string | undefined {
  return /^(?:Expected briefly|Some are normal|A few are normal)[^.]*\./.exec(remedy)?.[0]
}
