// How far this node can trust its copy of the cluster's tables, and what it may do with that copy. No state ends by a
// timeout: running tasks and forwarding go on while a node waits.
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

type Rule = Readonly<{
  states: readonly ReplicaState[]
  /** One that is down may have written what this node lacks. */
  needsAllManagers?: true
  /** Once permitted, it stays so until the daemon stops. */
  lasts?: true
  /**
   * A node that has just started waits so long for these states, and then acts on the rows that it has. Such a wait only
   * avoids needless work: the timeout never changes what may() returns, and the comment names what keeps the action safe.
   */
  timeoutMs?: number
}>

const RULES = {
  /** A voter gets the rows that it lacks through the agreement, but must not hand out deleted ones. */
  'vote': { states: ['fetching', 'restored', 'unconfirmed', 'comparing', 'isolated', 'current'] },
  /** Start and stop service tasks. */
  'run tasks': { states: ['stale', ...INTACT] },
  'claim slots': { states: INTACT },
  /** Also believe the row that turns their majority rule off. An old list of nodes would give a false majority. */
  'take floating addresses': { states: INTACT },
  /** Without voters. */
  'change alone': { states: INTACT },
  /** Images, and volumes that no service has used. */
  'prune': { states: INTACT },
  /** A holder whose lease has not arrived would get another address. */
  'allocate': { states: SETTLED },
  /** Write what follows from other rows, such as the revocation of a node that has left. */
  'repair records': { states: SETTLED },
  /** The service may have been deployed again. */
  'prune used volumes': { states: SETTLED, needsAllManagers: true },
  'reuse a lease': { states: ['comparing', 'current'] },
  'delete secrets': { states: ['comparing', 'current'] },
  /** Rows that arrive later correct the forwarding tables again. */
  'replace resumed forwarding': { states: ['isolated', 'away', 'current'], timeoutMs: 5000 },
  /** Conclude from a missing row that a slot is free. A claim still needs 'claim slots', and its majority. */
  'judge slots': { states: ['current'], lasts: true, timeoutMs: 5000 },
  /** The same where that row may show a completed job, or another owner. Only permits make a node the owner. */
  'judge jobs and owned slots': { states: ['current'], lasts: true, timeoutMs: 30_000 },
  /** Rebuild the lost rows of running tasks. It still needs 'run tasks'. */
  'adopt tasks': { states: ['current'], timeoutMs: 30_000 },
  /** Nodes that are down would miss the keys. */
  'rotate keys': { states: ['current'] },
} as const satisfies Record<string, Rule>

export type Purpose = keyof typeof RULES
type TimedPurpose = { [P in Purpose]: typeof RULES[P] extends { timeoutMs: number } ? P : never }[Purpose]

/** @param earlier the states in which the copy has been since the daemon started */
export function permits(state: ReplicaState, purpose: Purpose, isManagerMissing: boolean,
  earlier?: ReadonlySet<ReplicaState>): boolean {
  const { lasts, needsAllManagers, states }: Rule = RULES[purpose]
  if (needsAllManagers === true && isManagerMissing) return false
  return states.includes(state) || (lasts === true && states.some(one => earlier?.has(one) === true))
}

export function timeoutMsOf(purpose: TimedPurpose): number {
  return RULES[purpose].timeoutMs
}

/** For the states in which a node holds back work that users notice. */
export const WAITS_FOR: Readonly<Partial<Record<ReplicaState, string>>> = {
  fetching: 'this node has joined or has lost cluster.db, and waits for another node to send the cluster state',
  restored: 'cluster.db was restored, and this node waits for another node to send the later changes',
  stale: 'this node has missed deletions or a forced new cluster, and waits for a node that has not',
  unconfirmed: "this node has not compared the managers' records with the other nodes yet",
}
