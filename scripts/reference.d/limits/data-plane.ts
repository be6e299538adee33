// User-visible limits: data plane.
import { FAULT_DELAY_MS_MAX } from '../../../src/api/limits.ts'
import { NETWORK_KEYS_MAX } from '../../../src/cluster/sealing/rows.ts'
import { GOSSIP_WAITING_MAX } from '../../../src/daemon/diagnostics/faults/gossip-faults.ts'
import { AWAIT_TASK_MS } from '../../../src/daemon/network/directory/awaited-tasks.ts'
import { STANDBY_STOP_MS } from '../../../src/daemon/network/restart/holder.ts'
import { SNAPSHOT_AGE_MS_MAX } from '../../../src/overlay/workers/journal.ts'
import { STANDBY_START_MS } from '../../../src/daemon/network/restart/standby.ts'
import { HOST_QUEUE_FRAMES } from '../../../src/daemon/network/host/tap.ts'
import { BULK_SENDERS } from '../../../src/kernel/io/port.ts'
import { SOCKET_BUFFER_OCTETS } from '../../../src/kernel/io/underlay.ts'
import { CACHE_ROWS } from '../../../src/path/cache/state.ts'
import { FRAGMENTS_MAX, FRAGMENT_SECONDS } from '../../../src/path/conntrack/fragments.ts'
import {
  BACKENDS_MAX, BRIEF_SECONDS, CLOSED_SECONDS, CLOSING_SECONDS, DATAGRAMS_SECONDS, ESTABLISHED_SECONDS, FLOWS_DEFAULT, FLOWS_MAX,
  OPENING_SECONDS, ORPHAN_SECONDS,
} from '../../../src/path/conntrack/memory.ts'
import { CONNECTIONS_DEFAULT, CONNECTIONS_MAX } from '../../../src/path/policy/connections.ts'
import { REPORTS_MAX } from '../../../src/path/policy/report-ring.ts'
import { QUEUE_MICROS } from '../../../src/path/faults/fault.ts'
import { FAULTS_MAX } from '../../../src/path/faults/rules.ts'
import { WAITING_OCTETS_MAX } from '../../../src/path/faults/waiting.ts'
import { AGEING_SECONDS, FDB_NETWORK_MAX, LEARNED_MAX } from '../../../src/path/fdb/fdb.ts'
import { MEMBERS_MAX } from '../../../src/path/fib/image.ts'
import { SERVICES_MAX } from '../../../src/path/fib/services.ts'
import { PORT_TRIES } from '../../../src/path/lb/relayed.ts'
import { PORT_TRIES_MAX } from '../../../src/path/lb/source-port.ts'
import { TURNS_MAX } from '../../../src/path/lb/weighted-turns.ts'
import { ICMP_PER_SECOND } from '../../../src/path/plane.ts'
import { TRACKED_FLOWS } from '../../../src/path/queueing/bulk-flows.ts'
import { FIRST_MARK, LEDGER_DOUBLES } from '../../../src/path/sealing/ledger.ts'
import { REASSEMBLED_MAX } from '../../../src/path/sealing/reassembly.ts'
import { REPLAY_WINDOW_RECORDS } from '../../../src/path/sealing/replay-window.ts'
import { ICMP_PER_PORT_SECOND } from '../../../src/path/shares/icmp-limit.ts'
import { SENDER_LOAD, STORM_LOAD, STORM_WINDOW_MS, STORM_WINDOWS, TOTAL_LOAD } from '../../../src/path/shares/storm.ts'
import { VLAN_TAGS_MAX } from '../../../src/wire/ether.ts'
import { IPV6_EXTENSIONS_MAX } from '../../../src/wire/ipv6.ts'
import { bytes, count, duration, ERROR, type Limit, micros, OMITTED, seconds } from './limit.ts'

export const DATA_PLANE_LIMITS: readonly Limit[] = [
  ['Frame size', "the network's MTU plus the Ethernet header", 'Drop `too_large`; the sender gets an ICMP error.'],
  ['TCP MSS', "the network's MTU minus the IP and TCP headers and VLAN tags", 'Clamped; counter `tcp.mss_clamped`.'],
  ['ICMP errors for oversized packets',
    `${count(ICMP_PER_SECOND)} per second, but at least ${count(ICMP_PER_PORT_SECOND)} for each endpoint`,
    'Not sent; counter `icmp.too_large_limited`.'],
  ['Copying broadcast and multicast frames',
    `${100 * STORM_LOAD}% of a packet worker's time, for ${duration(STORM_WINDOWS * STORM_WINDOW_MS)} without being idle`,
    `Each sender gets ${100 * SENDER_LOAD}%, and all together ${100 * TOTAL_LOAD}%; drop \`broadcast_storm\`.`],
  ['Learned MAC addresses', `${count(FDB_NETWORK_MAX)} per network, ${count(LEARNED_MAX)} in total`,
    'The task or VTEP with the most loses one; counter `fdb.evicted`.'],
  ['Idle time of a learned MAC address', seconds(AGEING_SECONDS), 'The FDB entry expires; counter `fdb.aged`.'],
  ['Remote VTEPs multiplied by the networks in which they have endpoints', count(MEMBERS_MAX), OMITTED],
  ["Transmit queue of a task's interface", 'its `txqueuelen`', 'Drop `tap_queue_full`.'],
  ['Queue of the published ports, and of each exposed network', `${count(HOST_QUEUE_FRAMES)} packets`,
    'TX drops in `ip -s link` on the host.'],
  ['Bulk flows of a packet worker', `up to ${count(TRACKED_FLOWS)}, on ${count(BULK_SENDERS)} source ports`,
    'A further flow stays light.'],
  ['Buffer of each underlay socket', bytes(SOCKET_BUFFER_OCTETS), 'Drop `underlay_receive_full` or `underlay_full`.'],
  ['VLAN tags in a frame', count(VLAN_TAGS_MAX), 'Drop `too_many_tags`, unless the sender may use any address.'],
  ['IPv6 extension headers', count(IPV6_EXTENSIONS_MAX), 'Drop `malformed`, unless the sender may use any address.'],
  ['Flow cache entries', `${count(CACHE_ROWS)} per packet worker`, 'A new entry replaces an old one.'],
  ['Flows through VIPs (`plane.flows`)', `${count(FLOWS_DEFAULT)}, at most ${count(FLOWS_MAX)}`,
    'A closed flow is removed. Otherwise the [largest owner](../explanation/shared-tables.md) loses an idle one; '
      + 'counter `flows.evicted`.'],
  ['Connections of tasks that a network policy selects (`plane.policyConnections`)',
    `${count(CONNECTIONS_DEFAULT)} per node, at most ${count(CONNECTIONS_MAX)}`,
    'Half-open and closed connections are replaced. From about 75% use, new ones of the largest owner are dropped '
      + '(`policy_table_full`), and those of others evict its connections (`policy.evicted`).'],
  ['Distinct connections of selected tasks reported at once', `${count(REPORTS_MAX)} per packet worker`,
    'More are enforced, but not recorded; counter `policy.reports_lost`.'],
  ['Idle time of a TCP flow',
    `opening ${seconds(OPENING_SECONDS)}, established ${seconds(ESTABLISHED_SECONDS)}, closing `
      + `${seconds(CLOSING_SECONDS)}, closed ${seconds(CLOSED_SECONDS)}`, 'The flow expires; counter `flows.aged`.'],
  ['Idle time of a UDP flow', `${seconds(DATAGRAMS_SECONDS)}; ${seconds(BRIEF_SECONDS)} for a single exchange through a published port`,
    'The flow expires; counter `flows.aged`.'],
  ['Wait of a TCP connection for a task whose node is down', duration(AWAIT_TASK_MS), 'The flow is removed.'],
  ['Wait of a flow for its backend after a restart', seconds(ORPHAN_SECONDS), 'The flow is removed.'],
  ['VIPs and backends on a node', `${count(SERVICES_MAX)} and ${count(BACKENDS_MAX)}`, OMITTED],
  ['Fragmented datagrams in flight through VIPs', `${count(FRAGMENTS_MAX)}, for ${seconds(FRAGMENT_SECONDS)} each`,
    'Drop `vip_fragment`.'],
  ['Source ports tried for a new flow', `${count(PORT_TRIES_MAX)}; ${count(PORT_TRIES)} on the backend's node with \`source=preserve\``,
    'An ended or [idle UDP](../explanation/load-balancing.md#udp) flow gives up its port. Otherwise, drop `vip_ports`.'],
  ['Length of a `wrr` round', count(TURNS_MAX), 'Weights are rounded.'],
  ['Replay window of an encrypted network', `${count(REPLAY_WINDOW_RECORDS)} records`, 'Drop `sealed_replayed`.'],
  ['Replay windows kept across a restart', `${count(LEDGER_DOUBLES - FIRST_MARK)}; one per key, peer and lane`,
    'A warning; further encrypted networks pause during a restart.'],
  ['Encrypted GSO packets in reassembly', `${count(REASSEMBLED_MAX)} per packet worker`, 'Drop `sealed_incomplete`.'],
  ['Keys of an encrypted network on a node', count(NETWORK_KEYS_MAX),
    'The oldest is removed; `tapmesh status` lists nodes that have no other key.'],
  ['Start of the standby in a planned restart', duration(STANDBY_START_MS), 'Forwarding stops until the next start.'],
  ['Stop of the standby for the next daemon', duration(STANDBY_STOP_MS), 'It is killed.'],
  ['Time without forwarding before a start', duration(SNAPSHOT_AGE_MS_MAX), 'The saved tables are discarded.'],
  ['Injected faults', count(FAULTS_MAX), ERROR],
  ['Injected delay', duration(FAULT_DELAY_MS_MAX), ERROR],
  ['Frames queued by injected faults',
    `${bytes(WAITING_OCTETS_MAX)} per packet worker; ${micros(QUEUE_MICROS)} for a rate limit`,
    'Drop `fault_queue_full`.'],
  ['Gossip datagrams queued by injected faults', count(GOSSIP_WAITING_MAX),
    'Dropped; column `FULL` of `tapmesh fault ls`.'],
]
