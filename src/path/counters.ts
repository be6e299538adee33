// Counters are numbers in shared memory, with one writer: the packet worker. Each has a name, which
// `tapmesh status` shows, and a constant for the packet path: its index.

/** Why a frame was dropped. */
export const DROP_NAMES = [
  'malformed', 'bad_flags', 'bad_vni', 'unknown_vtep', 'spoofed_mac', 'spoofed_address',
  'source_is_local', 'source_is_group', 'too_large', 'unknown_mac', 'no_vtep', 'to_itself',
  'ecn_congestion', 'tap_full', 'tap_down', 'underlay_full', 'underlay_unreachable',
  'underlay_too_large', 'underlay_refused', 'truncated', 'underlay_receive_full',
  'tap_queue_full', 'wrong_vtep', 'unknown_source', 'unknown_address', 'vip_no_backend',
  'vip_protocol', 'vip_fragment', 'vip_no_flow', 'vip_ports', 'ingress_apart', 'ingress_no_flow',
  'too_many_tags', 'fault_lost', 'fault_queue_full', 'not_sealed', 'sealed_no_key', 'sealed_unknown_key',
  'sealed_bad_tag', 'sealed_replayed', 'sealed_incomplete', 'rogue_router', 'ipv6_mtu', 'client_not_allowed',
  'policy_ingress', 'policy_egress', 'policy_fragment', 'policy_table_full', 'congestion', 'broadcast_storm',
] as const
export type DropName = (typeof DROP_NAMES)[number]

// Indices of DROP_NAMES.
export const DROP_MALFORMED = 0
export const DROP_BAD_FLAGS = 1
export const DROP_BAD_VNI = 2
export const DROP_UNKNOWN_VTEP = 3
export const DROP_SPOOFED_MAC = 4
export const DROP_SPOOFED_ADDRESS = 5
export const DROP_SOURCE_IS_LOCAL = 6
export const DROP_SOURCE_IS_GROUP = 7
export const DROP_TOO_LARGE = 8
export const DROP_UNKNOWN_MAC = 9
export const DROP_NO_VTEP = 10
export const DROP_TO_ITSELF = 11
export const DROP_ECN_CONGESTION = 12
export const DROP_TAP_FULL = 13
export const DROP_TAP_DOWN = 14
export const DROP_UNDERLAY_FULL = 15
export const DROP_UNDERLAY_UNREACHABLE = 16
export const DROP_UNDERLAY_TOO_LARGE = 17
export const DROP_UNDERLAY_REFUSED = 18
export const DROP_TRUNCATED = 19
/** Counted by the kernel, read by the control side: the socket's receive buffer was full. */
export const DROP_UNDERLAY_RECEIVE_FULL = 20
/** As above: the queue of a TAP was full. */
export const DROP_TAP_QUEUE_FULL = 21
export const DROP_WRONG_VTEP = 22
export const DROP_UNKNOWN_SOURCE = 23
export const DROP_UNKNOWN_ADDRESS = 24
/** No backend of the service takes new connections. */
export const DROP_VIP_NO_BACKEND = 25
/** What a virtual address does not serve: neither TCP nor UDP, nor an echo. */
export const DROP_VIP_PROTOCOL = 26
/** A later fragment whose first one has not been seen. */
export const DROP_VIP_FRAGMENT = 27
/** The middle of a connection, or an error about one, that is in no table. */
export const DROP_VIP_NO_FLOW = 28
/** All ports that were tried on the way to a backend are in use. */
export const DROP_VIP_PORTS = 29
/** In the ingress network a task speaks with nodes only. */
export const DROP_INGRESS_APART = 30
/** It is for a client of which no flow tells. */
export const DROP_INGRESS_NO_FLOW = 31
/** A VLAN tag behind VLAN_TAGS_MAX others: it hides from whom the frame is. */
export const DROP_TOO_MANY_TAGS = 32
/** Somebody has made a fault on purpose, which lost it: see faults/. */
export const DROP_FAULT_LOST = 33
/** As above: there was no room for it to wait. */
export const DROP_FAULT_QUEUE_FULL = 34
/** It came in clear for a sealed network. */
export const DROP_NOT_SEALED = 35
/** Not sent: there is no key for its VTEP. */
export const DROP_SEALED_NO_KEY = 36
export const DROP_SEALED_UNKNOWN_KEY = 37
export const DROP_SEALED_BAD_TAG = 38
export const DROP_SEALED_REPLAYED = 39
/** Pieces of a record whose others did not come. */
export const DROP_SEALED_INCOMPLETE = 40
/** An IPv6 router advertisement or redirect. */
export const DROP_ROGUE_ROUTER = 41
/** An IPv6 packet of at most 1,280 bytes that exceeds the MTU. */
export const DROP_IPV6_MTU = 42
/** The client is not in the allow list of the published port. */
export const DROP_CLIENT_NOT_ALLOWED = 43
/** Network policy denies the connection, which is to or from the selected task. */
export const DROP_POLICY_INGRESS = 44
export const DROP_POLICY_EGRESS = 45
/** A later fragment whose first one the guard has not seen. */
export const DROP_POLICY_FRAGMENT = 46
export const DROP_POLICY_TABLE_FULL = 47
/** A signal to the sender of a queue that does not drain: see queueing/. */
export const DROP_CONGESTION = 48
/** See shares/storm.ts. */
export const DROP_BROADCAST_STORM = 49

/** What else is counted, behind the drops. */
export const COUNT_NAMES = [
  'frames.tap_in', 'octets.tap_in', 'frames.tap_out', 'octets.tap_out',
  'frames.underlay_in', 'octets.underlay_in', 'frames.underlay_out', 'octets.underlay_out',
  'frames.flooded', 'arp.answered', 'icmp.too_large_sent', 'icmp.too_large_limited',
  'fdb.learned', 'fdb.moved', 'fdb.evicted', 'fdb.aged', 'checksum.partial', 'plane.breaths',
  'frames.segmented', 'frames.coalesced', 'ndp.answered', 'fdb.unheard',
  'flows.made', 'flows.aged', 'flows.evicted', 'flows.unserved', 'flows.reset', 'vip.echoed',
  'vip.unreachable_sent', 'vip.unreachable_limited', 'tcp.mss_clamped', 'tcp.acks_folded',
  'tcp.fins_folded', 'trains.refused', 'underlay.late_errors', 'trace.limited', 'records.sealed', 'records.opened',
  'records.pieces_joined', 'mld.suppressed', 'frames.tunnel_gso', 'flow_cache.hits',
  'policy.allowed', 'policy.audited', 'policy.untracked', 'policy.reports_lost', 'underlay.join_probes',
  'flows.remapped', 'congestion.marked', 'policy.evicted',
] as const

/** Reasons of drops, which are the first counters. */
export const DROPS = DROP_NAMES.length

// Indices of COUNT_NAMES, which stand behind the drops.
const FIRST = DROPS
export const COUNT_TAP_IN = FIRST
export const COUNT_TAP_OUT = FIRST + 2
export const COUNT_UNDERLAY_IN = FIRST + 4
export const COUNT_UNDERLAY_OUT = FIRST + 6
export const COUNT_FLOODED = FIRST + 8
export const COUNT_ARP_ANSWERED = FIRST + 9
export const COUNT_TOO_LARGE_SENT = FIRST + 10
export const COUNT_TOO_LARGE_LIMITED = FIRST + 11
export const COUNT_LEARNED = FIRST + 12
export const COUNT_MOVED = FIRST + 13
export const COUNT_EVICTED = FIRST + 14
export const COUNT_AGED = FIRST + 15
export const COUNT_PARTIAL = FIRST + 16
export const COUNT_BREATHS = FIRST + 17
/** Frames that cutting super-frames made: each super-frame is one of frames.tap_in already. */
export const COUNT_SEGMENTED = FIRST + 18
/** Frames of frames.tap_out that went to their TAP in one write with the one before. */
export const COUNT_COALESCED = FIRST + 19
export const COUNT_NDP_ANSWERED = FIRST + 20
/** Rows that another worker told, and that were written over before this one read them. */
export const COUNT_UNHEARD = FIRST + 21
export const COUNT_FLOWS_MADE = FIRST + 22
export const COUNT_FLOWS_AGED = FIRST + 23
/** A full table let go of a flow, for a new one. */
export const COUNT_FLOWS_EVICTED = FIRST + 24
/** The backend of the flow was gone. */
export const COUNT_FLOWS_UNSERVED = FIRST + 25
/** The client was told by a reset that its connection is in no table. */
export const COUNT_FLOWS_RESET = FIRST + 26
export const COUNT_VIP_ECHOED = FIRST + 27
export const COUNT_VIP_UNREACHABLE_SENT = FIRST + 28
export const COUNT_VIP_UNREACHABLE_LIMITED = FIRST + 29
/** Segments that begin a connection and were made to ask for no more than fits: see mss.ts. */
export const COUNT_MSS_CLAMPED = FIRST + 30
/** Frames of frames.tap_in that went with a neighbour of their flow: see offload/ack-filter.ts. */
export const COUNT_ACKS_FOLDED = FIRST + 31
export const COUNT_FINS_FOLDED = FIRST + 32
/** A way took no train, but its datagrams one by one: see kernel/io/udp-port.ts. */
export const COUNT_TRAINS_REFUSED = FIRST + 33
/** Somebody said that what the kernel took for the underlay did not arrive. */
export const COUNT_LATE_ERRORS = FIRST + 34
/** Frames that somebody wanted to follow, above what a worker follows in a second: trace/choose.ts. */
export const COUNT_TRACE_LIMITED = FIRST + 35
export const COUNT_SEALED = FIRST + 36
export const COUNT_OPENED = FIRST + 37
/** Datagrams of frames.underlay_in that went on in one frame with the one before. */
export const COUNT_PIECES_JOINED = FIRST + 38
export const COUNT_MLD_SUPPRESSED = FIRST + 39
/** Frames of frames.underlay_out that left in a GSO packet through tm-gso: see offload/tunnel-gso.ts. */
export const COUNT_TUNNEL_GSO = FIRST + 40
export const COUNT_CACHE_HITS = FIRST + 41
/** Connections of guarded tasks, by verdict. */
export const COUNT_POLICY_ALLOWED = FIRST + 42
export const COUNT_POLICY_AUDITED = FIRST + 43
/** Packets of tasks with only audit policies that passed although the connection table was full. */
export const COUNT_POLICY_UNTRACKED = FIRST + 44
export const COUNT_POLICY_REPORTS_LOST = FIRST + 45
export const COUNT_JOIN_PROBES = FIRST + 46
/** Flows whose backend sees another source port than the client's. */
export const COUNT_FLOWS_REMAPPED = FIRST + 47
export const COUNT_CONGESTION_MARKED = FIRST + 48
export const COUNT_POLICY_EVICTED = FIRST + 49
/** Not a counter: entries in the learned table now. */
export const GAUGE_LEARNED = FIRST + 50
/** Not a counter: the table generation in use. */
export const GAUGE_GENERATION = FIRST + 51

/**
 * One row of numbers. They are doubles, exact up to 2^53, because those need no object to add to.
 * A double is read and written in one piece, so the control side may read while the worker writes.
 */
export type Counters = Float64Array

export const COUNTERS = FIRST + 52

export function makeCounters(): Counters {
  return new Float64Array(new SharedArrayBuffer(COUNTERS * 8))
}
