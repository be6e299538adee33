// Descriptions of the counters in `counters` of `tapmesh status --json`. The types require one for each counter.
import type { COUNT_NAMES } from '../../../path/counters.ts'
import type { DNS_COUNTS } from '../../network/dns/counts.ts'

/** A sentence that states what is counted, followed by a remedy if an increase calls for action. */
export type CounterText = string | readonly [description: string, remedy: string]
export type CounterTexts<Name extends string> = Readonly<Record<Name, CounterText>>

const FDB_FULL = 'More MAC addresses are in use behind promiscuous tasks or static VTEPs than the FDB holds.'

export const PATH_TEXTS: CounterTexts<(typeof COUNT_NAMES)[number]> = {
  'frames.tap_in': 'Frames read from tasks; a GSO packet counts as one.',
  'octets.tap_in': 'Bytes read from tasks.',
  'frames.tap_out': 'Frames delivered to tasks.',
  'octets.tap_out': 'Bytes delivered to tasks.',
  'frames.underlay_in': 'Frames received from VTEPs.',
  'octets.underlay_in': 'Bytes of inner frames received from VTEPs.',
  'frames.underlay_out': 'Frames sent to VTEPs; a flooded frame counts once per VTEP.',
  'octets.underlay_out': 'Bytes of inner frames sent to VTEPs.',
  'frames.flooded': 'Copies of broadcast, multicast or unknown-unicast frames sent to VTEPs.',
  'frames.segmented': 'Frames produced by segmenting GSO packets, excluding the first of each.',
  'frames.tunnel_gso': 'Frames sent to VTEPs as part of a GSO packet that the kernel or the NIC segments.',
  'frames.coalesced': 'Frames merged with the previous frame into a GRO packet for a task.',
  'arp.answered': 'ARP replies generated from the forwarding tables.',
  'mld.suppressed': 'IPv6 multicast listener reports from other nodes that no local promiscuous task needed.',
  'ndp.answered': 'IPv6 neighbor advertisements generated from the forwarding tables.',
  'icmp.too_large_sent': 'ICMP errors sent for packets that exceed the MTU.',
  'icmp.too_large_limited': 'ICMP errors for oversized packets suppressed by the rate limit.',
  'tcp.mss_clamped': 'TCP SYN segments whose MSS was clamped to fit the MTU of the network.',
  'tcp.acks_folded': 'Pure TCP ACKs coalesced with an adjacent segment of their flow.',
  'tcp.fins_folded': 'TCP FINs without data coalesced with an adjacent segment of their flow.',
  'trains.refused': ['UDP GSO batches that the kernel rejected; their datagrams are sent individually.',
    'Traffic still flows, at a higher CPU cost. Check for IPsec, or for disabled checksum offload with `ethtool -k`.'],
  'underlay.late_errors': ['Asynchronous errors from the kernel or a router about datagrams already sent.',
    'A node does not respond to ARP or its VXLAN port is closed. Run `ip neigh` and `tapmesh node ls`.'],
  'underlay.join_probes': 'Datagrams with which a manager tested the VXLAN port when this node joined.',
  'congestion.marked': 'Packets of bulk flows that got an ECN mark in place of the drop `congestion`.',
  'records.sealed': 'Frames and GSO packets encrypted.',
  'records.opened': 'Frames and GSO packets decrypted.',
  'records.pieces_joined': 'Datagrams reassembled into an encrypted GSO packet, excluding the first of each.',
  'trace.limited': 'Frames forwarded without being traced because of the trace rate limit.',
  'fdb.learned': 'FDB entries learned.',
  'fdb.moved': 'FDB entries that moved to another port or VTEP.',
  'fdb.evicted': ['FDB entries evicted to make room.', FDB_FULL],
  'fdb.aged': 'FDB entries that expired.',
  'fdb.unheard': ['FDB updates that a packet worker missed from another worker and must learn later.',
    'A packet worker is overloaded. Check its load with `tapmesh doctor`.'],
  'checksum.partial': 'Frames with a partial checksum that the sender left for hardware offload to complete.',
  'flows.made': 'Load-balanced flows created.',
  'flows.remapped': 'Flows that got another source port, because a conversation with the same backend had theirs.',
  'flows.aged': 'Flows that expired after being idle, or had ended and were removed to make room.',
  'flows.evicted': ['Open flows evicted from a full flow table.', 'Raise `plane.flows`.'],
  'flows.unserved': 'Flows removed because their backend is gone.',
  'flows.reset': 'TCP resets sent to clients whose connection is not in the flow table.',
  'vip.echoed': 'ICMP echo replies sent for a VIP.',
  'vip.unreachable_sent': 'ICMP host unreachable errors sent for a VIP.',
  'vip.unreachable_limited': 'ICMP host unreachable errors suppressed by the rate limit.',
  'flow_cache.hits': 'Frames that arrived singly and were handled by the flow cache.',
  'policy.allowed': 'Connections of tasks selected by a network policy that were allowed.',
  'policy.audited': 'Connections that passed, but that an audit policy would deny.',
  'policy.evicted': ['Established connections evicted from the full connection table of network policy.',
    'Run `tapmesh doctor`, which names the task that fills it.'],
  'policy.untracked': 'Packets of tasks with only audit policies that passed while the connection table was full.',
  'policy.reports_lost': 'Connections of selected tasks that were not recorded because too many distinct ones arrived at once.',
  'plane.breaths': 'Poll iterations of the packet workers.',
}

const UPSTREAM = 'Check the name servers in `/etc/resolv.conf` on the host, and run `tapmesh dns why NAME`.'
const QUERY_RATE = 'Find the task that sends too many queries.'

export const DNS_TEXTS: CounterTexts<(typeof DNS_COUNTS)[number]> = {
  queries: 'DNS queries received from tasks.',
  own: 'DNS queries resolved by the embedded DNS server without forwarding.',
  own_nxdomain: 'DNS queries that returned NXDOMAIN without forwarding.',
  forwarded: 'DNS queries passed to the forwarder for external names.',
  cached: 'DNS queries served from the cache.',
  servfail: ['DNS queries that returned SERVFAIL because no upstream server gave a usable response.', UPSTREAM],
  upstream_strange: 'Upstream DNS responses that did not match the query.',
  upstream_failed: ['Upstream DNS queries that failed or were refused.', UPSTREAM],
  upstream_late: ['Upstream DNS queries that timed out.', UPSTREAM],
  malformed: 'Malformed DNS queries.',
  ignored: 'DNS messages ignored because they were not queries.',
  limited: ['DNS queries over the rate limit of a task.', QUERY_RATE],
  forwards_full: ['DNS queries refused because the node had too many forwarded queries pending.', QUERY_RATE],
  task_forwards_full: ['DNS queries refused because the task had too many forwarded queries pending.', QUERY_RATE],
  streams_full: 'DNS connections over the TCP connection limit.',
  internal: 'DNS queries for external names denied because the task has only internal networks.',
  truncated: 'DNS responses truncated to fit a UDP datagram.',
  socket_failed: 'DNS server sockets of tasks that could not be opened or that failed.',
  fqdn_evicted: ['Addresses of fqdn= rules that were evicted before their TTL or their connections had ended.',
    'Allow a task that resolves this many addresses by CIDR.'],
  fqdn_failed: ['Failures to allow or save the addresses that a task resolved.', 'See the daemon log.'],
}

export const LOG_TEXTS: CounterTexts<'lines_lost'> = {
  lines_lost: ['Lines that could not be written to the daemon log.', 'Check the disk or program that receives it.'],
}
