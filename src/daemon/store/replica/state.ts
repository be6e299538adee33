// How far this node can trust its copy of the cluster's tables, and what it may do with that copy. No state ends by a
// timeout alone: running tasks and forwarding go on while a node waits.
import type { HistoryState } from './history.ts'

export const REPLICA_STATES = ['fetching', 'restored', 'stale', 'unconfirmed', 'comparing', 'isolated', 'away',
  'current'] as const
export type ReplicaState = typeof REPLICA_STATES[number]

export type Evidence = Readonly<{
  history: HistoryState
  /** Some rows may have been deleted in the cluster, or were never agreed. */
  hasStaleRows: boolean
  /** It was off for over a day, and no node has reported since whether this copy is outdated. */
  wasAway: boolean
  hasPeers: boolean
  /** A node that has a complete copy is up, or may be about to reply. */
  hasSource: boolean
  /** It has everything that the other managers have written. */
  hasManagersRows: boolean
  /** Every table has been equal to that of a source. */
  hasAllRows: boolean
}>

export function stateOf(evidence: Evidence): ReplicaState {
  const { hasAllRows, hasManagersRows, hasPeers, hasSource, hasStaleRows, history, wasAway } = evidence
  if (history !== 'intact') return history
  if (hasStaleRows || (wasAway && hasSource)) return 'stale'
  if (!hasSource) return !hasPeers ? 'current' : wasAway ? 'away' : 'isolated'
  return !hasManagersRows ? 'unconfirmed' : hasAllRows ? 'current' : 'comparing'
}

/** Nothing that is reachable can correct the managers' rows. */
const SETTLED = ['comparing', 'isolated', 'away', 'current'] as const
/** The copy is this node's own, and has no row that is known to be doubtful. */
const INTACT = ['unconfirmed', ...SETTLED] as const

const PERMITTED = {
  /** A voter gets the rows that it lacks through the agreement, but must not hand out deleted ones. */
  'vote': ['fetching', 'restored', 'unconfirmed', 'comparing', 'isolated', 'current'],
  /** Start and stop service tasks. */
  'run tasks': ['stale', ...INTACT],
  'claim slots': INTACT,
  /** Without voters. */
  'change alone': INTACT,
  /** Images, and volumes that no service has used. */
  'prune': INTACT,
  /** A holder whose lease has not arrived would get another address. */
  'allocate': SETTLED,
  /** Write what follows from other rows, such as the revocation of a node that has left. */
  'repair records': SETTLED,
  /** It also needs all managers: one that is down may have deployed the service again. */
  'prune used volumes': SETTLED,
  'reuse a lease': ['comparing', 'current'],
  'delete secrets': ['comparing', 'current'],
  'replace resumed forwarding': ['isolated', 'away', 'current'],
  /** Conclude from a missing row that a slot is free. */
  'judge slots': ['current'],
  /** Nodes that are down would miss the keys. */
  'rotate keys': ['current'],
} as const satisfies Record<string, readonly ReplicaState[]>

export type Purpose = keyof typeof PERMITTED

export function permits(state: ReplicaState, purpose: Purpose, isManagerMissing: boolean): boolean {
  return (PERMITTED[purpose] as readonly ReplicaState[]).includes(state)
    && !(purpose === 'prune used volumes' && isManagerMissing)
}

/** For the states in which a node holds back work that users notice. */
export const WAITS_FOR: Readonly<Partial<Record<ReplicaState, string>>> = {
  fetching: 'this node has joined or has lost cluster.db, and waits for another node to send the cluster state',
  restored: 'cluster.db was restored, and this node waits for another node to send the later changes',
  stale: 'this node has missed deletions or a forced new cluster, and waits for a node that has not',
  unconfirmed: "this node has not compared the managers' records with the other nodes yet",
}
