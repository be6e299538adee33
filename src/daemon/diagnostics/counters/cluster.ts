// Descriptions of the cluster counters for replicated tables, joins, drains, floating addresses and tunnel probes.
import type { AGREEMENT_COUNTERS } from '../../../cluster/agreement/parts.ts'
import type { FloatingCounters } from '../../../cluster/floating/counters.ts'
import type { TUNNEL_COUNTERS } from '../../../cluster/path-probing/tunnel-probe.ts'
import type { RpcDispatcher } from '../../../cluster/rpc/dispatcher.ts'
import type { RpcServer } from '../../../cluster/rpc/server.ts'
import type { DRAIN_COUNTERS } from '../../../cluster/services/tasks/drains.ts'
import type { TablesCounters } from '../../../cluster/tables/counters.ts'
import { FIND_CLIENT, SEE_LIMITS } from './gossip.ts'
import type { CounterTexts } from './node.ts'

export const TABLES_TEXTS: CounterTexts<keyof TablesCounters> = {
  messagesIn: 'Table messages received.',
  messagesOut: 'Table messages sent.',
  octetsIn: 'Bytes of table messages received.',
  octetsOut: 'Bytes of table messages sent.',
  malformed: 'Table messages dropped as malformed.',
  misdirected: 'Table messages dropped because the sender or recipient did not match.',
  replayed: 'Table messages dropped as replays.',
  accepted: 'Rows accepted from other nodes.',
  known: 'Rows ignored because this node has the same or a newer version.',
  unknownTable: 'Rows rejected because their table is unknown.',
  notOwner: 'Rows rejected because the writer does not own them.',
  oldEpoch: 'Rows rejected because they are from an earlier boot epoch of their owner.',
  ownerGone: 'Rows rejected because their owner has left.',
  expiredTombstone: 'Tombstones rejected as expired.',
  refusedByCheck: 'Rows that failed validation, such as those without a manager\'s signature.',
  notAgreed: 'Rows rejected because a deposed manager wrote them, or one without the majority that they need.',
  overtaken: 'Rows received in this node\'s name from an earlier boot with a higher epoch.',
  twin: 'Rows received in this node\'s name that another node with the same identity wrote.',
  rowsFull: ['Rows rejected at the total row limit.', SEE_LIMITS],
  ownerFull: ['Rows rejected at the row limit of their owner.', SEE_LIMITS],
  quarantined: ['Rows held back because their timestamp is in the future.', 'Synchronize the clocks of the nodes.'],
  quarantineFull: 'Rows with a future timestamp dropped because too many were held back.',
  newsDropped: 'Gossip updates dropped from a full queue; anti-entropy delivers them later.',
  exchanges: 'Anti-entropy exchanges started.',
  throttled: 'Anti-entropy responses deferred by a rate or size limit.',
  bulkRefused: 'Bulk row transfers that could not start yet.',
  crowded: 'Anti-entropy row lists truncated at their size limit.',
  inboxFull: ['Table messages dropped because too many were waiting; anti-entropy delivers their rows later.',
    'Give the daemon more CPU time.'],
  tombstonesPurged: 'Tombstones removed by age.',
  tombstonesCut: 'Tombstones removed early at the tombstone limit.',
  staleDropped: 'Rows dropped because they are void, or came from a backup and were deleted since.',
  staleRefused: 'Old rows refused because the sender may have been restored from before their deletion.',
  epochRaises: 'Times that this node raised its boot epoch.',
  restampsFull: 'Rewrites of this node\'s own rows deferred by the rate limit.',
  clockSteps: 'Steps of the system clock detected.',
}

export const JOIN_TEXTS: CounterTexts<
  keyof RpcDispatcher['counters'] | keyof RpcServer['counters'] | 'revocationsCut'
> = {
  'accepted': 'Connections accepted by the join server.',
  'full': 'Join server connections rejected at the connection limit.',
  'displaced': ['Join server connections closed at the limit because their source address held the most.', FIND_CLIENT],
  'handshakesFailed': 'Failed TLS handshakes with the join server.',
  'withoutRequest': 'Join server connections that ended without a request.',
  'timedOut': 'Join server connections that timed out.',
  'answered': 'Responses sent by the join server, including rejections.',
  'joined': 'Nodes admitted to the cluster.',
  'renewed': 'Node certificates renewed.',
  'role': 'Certificates issued to promoted or demoted nodes.',
  'keys': 'Requests for the gossip keyring served.',
  'ring': 'Requests of an outdated manager for the gossip keyring served.',
  'compare-keys': 'Comparisons of gossip keys served, for nodes that gossip does not reach.',
  'log': 'Requests for task logs served.',
  'content': 'Requests for the content of a secret or config served.',
  'network-key': 'Requests for the key of an encrypted network served.',
  'program': 'Requests to check whether a program exists on this host served.',
  'agreement': 'Requests from managers for a vote on a change, or for rows, served.',
  'observe': 'Diagnostic requests from managers served.',
  'moved-connections': 'Requests from the new holder of a floating address for open connections served.',
  'call-back': 'Reachability checks of joining nodes performed for a manager behind the same NAT.',
  'reach': 'Reachability checks performed for joining nodes.',
  'wrong-token': ['Requests rejected for an invalid join token.', FIND_CLIENT],
  'too-many-failures': 'Requests rejected because the source address sent too many invalid tokens.',
  'bad-request': ['Requests rejected as malformed.', FIND_CLIENT],
  'bad-proof': 'Requests rejected because the client did not prove possession of its key.',
  'other-protocol': 'Requests rejected for an unsupported protocol version.',
  'not-a-manager': 'Requests rejected because this node or the client is not a manager.',
  'name-in-use': 'Requests rejected because the node name is in use.',
  'not-admitted': 'Requests rejected by an admission check other than the node name.',
  'no-certificate': 'Requests rejected because the client presented no certificate.',
  'wrong-cluster': 'Requests rejected because the certificate was not issued by this cluster.',
  'expired-certificate': 'Requests rejected because the certificate has expired.',
  'removed-member': 'Requests rejected because the node was removed from the cluster.',
  'no-log': 'Requests for the log of a task that is not on this node.',
  'no-content': 'Requests for a secret, config or network key that this node does not have.',
  'not-entitled': 'Requests for a secret, config or network key that the client is not authorized to read.',
  'not-observed': 'Diagnostic requests that were invalid or could not be served.',
  'failed': 'Requests that failed with an internal error.',
  'revocationsCut': 'Node revocations discarded early at the revocation limit.',
}

export const DRAIN_TEXTS: CounterTexts<(typeof DRAIN_COUNTERS)[number]> = {
  toldOut: 'Drain acknowledgments sent for stopping tasks of other nodes.',
  toldIn: 'Drain acknowledgments received for stopping tasks of this node.',
  askedOut: 'Requests for a drain acknowledgment sent.',
  askedIn: 'Requests for a drain acknowledgment received.',
  ignored: 'Drain messages ignored because the task is not draining.',
  strangers: 'Drain messages dropped because they named a node other than the sender.',
  malformed: 'Drain messages dropped as malformed.',
}

export const FLOATING_TEXTS: CounterTexts<keyof FloatingCounters> = {
  malformed: 'Lease messages dropped as malformed.',
  wrongSender: 'Lease messages dropped because they named a node other than the sender.',
  grantsFull: ['Leases refused because this node had granted too many.', SEE_LIMITS],
}

export const TUNNEL_TEXTS: CounterTexts<(typeof TUNNEL_COUNTERS)[number]> = {
  probesOut: 'Tunnel probes sent.',
  probesIn: 'Tunnel probes received.',
  refused: 'Tunnel probes rejected as replayed, misaddressed or from an unknown node.',
}

export const AGREEMENT_TEXTS: CounterTexts<
  (typeof AGREEMENT_COUNTERS)[number] | 'changeMilliseconds' | 'changes' | 'syncMilliseconds' | 'syncs'
> = {
  entries: 'Entries of this manager that were chosen; one can hold several changes.',
  forwarded: 'Entries that this manager sent to the manager with the latest ballot.',
  ballots: 'Ballots that this manager started, to take over from another or after a failed round.',
  changes: 'Changes of this manager that a majority has stored.',
  changeMilliseconds: 'Total time of those changes, including the wait for earlier ones.',
  syncs: 'Syncs of cluster.db.',
  syncMilliseconds: 'Total time of those syncs.',
}
