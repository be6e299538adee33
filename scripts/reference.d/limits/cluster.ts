// User-visible limits: cluster.
import { REQUEST_TIMEOUT_MS, RESPONSE_BYTES_MAX, RETRY_AFTER_MS_MAX } from '../../../src/api/kubernetes/http-client.ts'
import { ATTEMPTS_MAX } from '../../../src/api/kubernetes/retries.ts'
import { ABSENT_MS } from '../../../src/api/kubernetes/absence.ts'
import { MANAGERS_MAX } from '../../../src/api/kubernetes/options.ts'
import { CHANGES_WAITING_MAX } from '../../../src/cluster/agreement/commands.ts'
import { ENTRY_BYTES_MAX, VOTERS_MAX } from '../../../src/cluster/agreement/messages.ts'
import { CHANGE_TIMEOUT_MS, CALL_MS_MAX } from '../../../src/cluster/agreement/parts.ts'
import { GRANTS_MAX } from '../../../src/cluster/floating/grants.ts'
import {
  CONSTRAINT_BYTES_MAX, FLOATING_ADDRESSES_MAX, FLOATING_CONSTRAINTS_MAX, FLOATING_SERVICES_MAX,
} from '../../../src/cluster/floating/rows.ts'
import { FAILURES_MAX, FAILURE_WINDOW_MS } from '../../../src/cluster/identity/join-authority.ts'
import { JOIN_CONNECTIONS_MAX } from '../../../src/cluster/rpc/server.ts'
import { ROTATE_GAP_MS } from '../../../src/cluster/identity/keyring.ts'
import { REACH_TIMEOUT_MS } from '../../../src/cluster/identity/reach.ts'
import { BLOCKS_MAX } from '../../../src/cluster/leases/share.ts'
import { DUAL_STACK_ADDRESSES_MAX } from '../../../src/cluster/mesh/dual-stack-members.ts'
import { LOCAL_PATHS_MAX } from '../../../src/cluster/mesh/local-paths.ts'
import { HELD_OCTETS_MAX, HELD_OF_SOURCE_OCTETS_MAX, STREAMS_MAX } from '../../../src/cluster/mesh/transport.ts'
import { POOL_RANGES_MAX, SUBNET_SIZE_MAX } from '../../../src/cluster/networks/subnet-pool.ts'
import { SUBNETS_TOLD_MAX } from '../../../src/cluster/networks/subnets.ts'
import { ROUTINE_TURNS_PER_SECOND, UNBUDGETED_PATHS_MAX } from '../../../src/cluster/path-probing/probe-schedule.ts'
import { TUNNELS_MAX } from '../../../src/cluster/path-probing/tunnel-probe.ts'
import { MEMBERS_MAX } from '../../../src/cluster/swim/members.ts'
import { TOMBSTONES_MAX } from '../../../src/cluster/tables/expiry.ts'
import { INBOX_BYTES_MAX } from '../../../src/cluster/tables/inbox.ts'
import { TOMBSTONE_MS } from '../../../src/cluster/tables/tombstones.ts'
import { STARTS_MAX } from '../../../src/cluster/tables/log-order.ts'
import { FUTURE_MAX_MS } from '../../../src/cluster/tables/parts.ts'
import { LARGE_TOTAL_OCTETS_MAX, OLD_ROWS_MAX, OWNER_ROWS_MAX, ROWS_MAX } from '../../../src/cluster/tables/replica.ts'
import { LARGE_VALUE_OCTETS_MAX, VALUE_OCTETS_MAX } from '../../../src/cluster/tables/rows.ts'
import { REQUEST_WAIT_MS } from '../../../src/daemon/network/leases/requests.ts'
import { HISTORY_WRITERS_MAX } from '../../../src/daemon/orchestrator/conflicts/history.ts'
import { LOST_REPORT_MS } from '../../../src/daemon/orchestrator/conflicts/lost-changes.ts'
import { NAME_WAIT_MS } from '../../../src/daemon/orchestrator/membership/join.ts'
import { REVOCATIONS_SENT_MAX } from '../../../src/cluster/rpc/calls.ts'
import { REMOVAL_MS, REVOCATIONS_MAX, REVOCATION_MS } from '../../../src/daemon/orchestrator/membership/revocations.ts'
import { ROLE_WAIT_MS } from '../../../src/daemon/orchestrator/membership/role-decisions.ts'
import { CLUSTER_LABELS_BYTES_MAX } from '../../../src/daemon/orchestrator/membership/settings.ts'
import { WATCH_BEHIND_MAX } from '../../../src/daemon/orchestrator/membership/watch.ts'
import { STREAM_OCTETS_MAX } from '../../../src/wire/memberlist/stream-decoder.ts'
import { bytes, count, duration, ERROR, type Limit, OMITTED } from './limit.ts'

export const CLUSTER_LIMITS: readonly Limit[] = [
  ['Gossip members, including departed ones', count(MEMBERS_MAX),
    'New members are ignored; counter `swim.membersFull`.'],
  ['Floating addresses', count(FLOATING_ADDRESSES_MAX), ERROR],
  ['Constraints of a floating address', `${count(FLOATING_CONSTRAINTS_MAX)}, of ${bytes(CONSTRAINT_BYTES_MAX)} each`, ERROR],
  ['Named services of a floating address', count(FLOATING_SERVICES_MAX), ERROR],
  ['Leases of floating addresses that a node has granted', count(GRANTS_MAX), 'Refused; counter `floating.grantsFull`.'],
  ['Addresses of dual-stack nodes that an IPv6-only node remembers', count(DUAL_STACK_ADDRESSES_MAX),
    'The one announced longest ago is forgotten.'],
  ['Nodes behind NAT whose local address is probed', count(LOCAL_PATHS_MAX), 'Others are reached through NAT.'],
  ['Peers whose path MTU is checked every 5 seconds', count(UNBUDGETED_PATHS_MAX),
    `A node checks ${ROUTINE_TURNS_PER_SECOND} paths a second, and prefers those in use.`],
  ['Nodes whose tunnels are probed', count(TUNNELS_MAX), 'Other tunnels have the state `unknown`.'],
  ['Rows in the cluster tables, including deleted ones',
    `${count(ROWS_MAX)}, or ${count(OLD_ROWS_MAX)} below feature level 9; ${count(OWNER_ROWS_MAX)} per node`,
    'Rejected; counters `tables.rowsFull`, `tables.ownerFull`. See [what a task needs](../explanation/cluster.md#size).'],
  ['Size of a service, with its command, environment and labels', bytes(LARGE_VALUE_OCTETS_MAX), ERROR],
  [`Total of services over ${bytes(VALUE_OCTETS_MAX)}, with their previous versions`, bytes(LARGE_TOTAL_OCTETS_MAX),
    ERROR],
  ['Size of any other row, such as a network with its labels', bytes(VALUE_OCTETS_MAX), ERROR],
  ['Retention of deletions', `${duration(TOMBSTONE_MS)}, and until every member has them`,
    'A node that is restored from an older backup drops the deleted rows; counter `tables.staleDropped`.'],
  ['Remembered deletions', count(TOMBSTONES_MAX),
    'Those of tasks, leases and volumes are forgotten first; if a missing node brings such a row back, it is deleted '
    + 'again. Other objects can come back only if their own deletions exceed the limit. Counter `tables.tombstonesCut`.'],
  ['Managers whose writes to one object are tracked', `the last ${count(HISTORY_WRITERS_MAX)}; none in a row at its size limit`,
    'Of concurrent changes, the later write wins, perhaps without a report.'],
  ['Report of a lost change', duration(LOST_REPORT_MS), '`doctor` no longer shows it.'],
  ['Clock skew: timestamps in the future', duration(FUTURE_MAX_MS),
    'The row is held until its time; counter `tables.quarantined`.'],
  ['Managers that vote on changes', count(VOTERS_MAX), 'Further managers make changes, but do not count toward the majority.'],
  ['Wait for a majority of the managers', duration(CHANGE_TIMEOUT_MS), 'Error that names the missing managers.'],
  ['Wait for a manager that is up, but has a slow disk', duration(CALL_MS_MAX), 'It counts as missing for that change.'],
  ['Starts of voting and forced new clusters that are remembered', count(STARTS_MAX),
    'What managers wrote after an earlier one deposed them is no longer refused.'],
  ['Changes that wait for their turn on one manager', count(CHANGES_WAITING_MAX), ERROR],
  ['Rows of one change', bytes(ENTRY_BYTES_MAX), ERROR],
  ['Wait for an address', duration(REQUEST_WAIT_MS), 'Error that names the allocating node.'],
  ['Blocks into which a subnet is divided while a manager is unreachable', count(BLOCKS_MAX),
    'Without most managers: error when a manager has used up its own blocks.'],
  ['Default address pool', `${count(POOL_RANGES_MAX)} ranges; subnets of at least /${SUBNET_SIZE_MAX}`, ERROR],
  ['Labels of the cluster', bytes(CLUSTER_LABELS_BYTES_MAX), ERROR],
  ['Host subnets that a node reports to the cluster', `the ${count(SUBNETS_TOLD_MAX)} widest`, OMITTED],
  ['Concurrent gossip connections', count(STREAMS_MAX),
    'The source address with the most loses one, or the new one is closed; counters '
      + '`transport.streamsDisplaced`, `transport.streamsFull`.'],
  ['Gossip message over TCP', bytes(STREAM_OCTETS_MAX), 'Rejected.'],
  ['Buffered gossip over TCP', `${bytes(HELD_OCTETS_MAX)}; ${bytes(HELD_OF_SOURCE_OCTETS_MAX)} per source address`,
    'The connection is closed; counter `transport.streamsHeldFull`.'],
  ['Concurrent joins and key requests', count(JOIN_CONNECTIONS_MAX),
    'A connection is closed; counters `joins.displaced`, `joins.full`.'],
  ['Invalid join tokens from one address', `${count(FAILURES_MAX)} in ${duration(FAILURE_WINDOW_MS)}`,
    'Further attempts are rejected unchecked.'],
  ['Time for a manager to reach a joining node', duration(REACH_TIMEOUT_MS), 'Error that names the blocked direction.'],
  ['Wait of a join for a node name that is in use', duration(NAME_WAIT_MS), ERROR],
  ['Wait for a promotion or demotion', duration(ROLE_WAIT_MS), 'The command returns, and the node keeps trying.'],
  ['Managers under Kubernetes (`TAPMESH_MANAGERS`)', count(MANAGERS_MAX), 'Further managers are demoted.'],
  ['Time that a Kubernetes node is down and has no tapmesh pod', duration(ABSENT_MS), 'The node is removed.'],
  ['Response of the Kubernetes API', `${duration(REQUEST_TIMEOUT_MS)}, ${bytes(RESPONSE_BYTES_MAX)}`,
    'Logged and retried.'],
  ['`Retry-After` of the Kubernetes API', duration(RETRY_AFTER_MS_MAX), 'The agent retries after this time.'],
  ['Attempts for one page of a Kubernetes list', count(ATTEMPTS_MAX), 'The list starts again.'],
  ['Table messages that wait for an [overloaded](../explanation/cluster.md#overload) daemon', bytes(INBOX_BYTES_MAX),
    'Dropped, and their rows arrive later; counter `tables.inboxFull`.'],
  ['Revocations sent with the gossip keys', `the latest ${count(REVOCATIONS_SENT_MAX)}`, 'The others arrive by gossip.'],
  ['Revoked nodes', `${count(REVOCATIONS_MAX)}: for ${duration(REVOCATION_MS)} after \`leave\`, and `
    + `${duration(REMOVAL_MS)} after \`node rm\`; former managers, for the life of the CA`,
    'The certificates closest to expiry become valid again; counter `joins.revocationsCut`.'],
  ['Time between key rotations (`timers.keyRotationGapSeconds`)', `at least ${duration(ROTATE_GAP_MS)}`, ERROR],
  ['Backlog of `tapmesh cluster watch`', `${count(WATCH_BEHIND_MAX)} changes`, 'The command exits.'],
]
