// What the agreement needs from the node that runs it.
import type { Clock } from '../../base/clock.ts'
import type { Random32 } from '../../base/prng.ts'
import type { Write } from '../tables/events.ts'
import type { Copyable, Reply, Request, Votes, VotersRow } from './messages.ts'
import type { AgreedRows } from './rows.ts'

/** How long a change waits for managers that neither reply nor are known to be down. */
export const CHANGE_TIMEOUT_MS = 8000
/** How long a request waits for a manager that reports that it is still working. */
export const CALL_MS_MAX = 60_000

export const AGREEMENT_COUNTERS = ['entries', 'forwarded', 'ballots'] as const

/** The other manager has a row by which this node is no longer a manager. */
export class DismissedError extends Error {}

/** The connection was refused, or there is no route. Unlike a timeout, a stall of this node cannot cause that. */
export class UnreachableError extends Error {}

/** Who should vote once some rows are written. */
export type Electorate = Readonly<{
  /** The cluster's settings and its managers' releases allow majority writes. */
  isEnabled: boolean
  /** Every node can read rows with positions; null: the release of some node is not known. */
  allowsPositions: boolean | null
  /** IDs of the known managers. A node's own row may be missing, so absence from this list does not end a vote. */
  managers: readonly string[]
  /** The node was demoted or removed. */
  isExcluded: (node: string) => boolean
}>

export type AgreementParts = Readonly<{
  node: string
  clock: Clock
  random: Random32
  rows: AgreedRows
  /** What save() stored last; null if that was lost, or may have been replaced by an older copy. */
  votes: Votes | null
  /** This node has been a voter, according to a record that survives the loss of its votes. */
  wasVoter: boolean
  /** Stores the votes, and all rows that the tables have now, in one transaction. @throws if the disk refuses */
  save: (votes: Votes) => void
  /** Resolves when the last save() would survive a power failure, and its loss would be noticed. */
  syncVotes: () => Promise<void>
  /** The same for the last write(). */
  syncRows: () => Promise<void>
  /**
   * `to` may be this node.
   * @param onPending that manager is up, and is still working on the request
   * @throws DismissedError, UnreachableError, or any error if there is no reply
   */
  call: (to: string, request: Request, onPending?: () => void) => Promise<Reply>
  /** That manager's release proposes the entries of others. */
  acceptsEntries: (node: string) => boolean
  counters: Record<typeof AGREEMENT_COUNTERS[number], number>
  copy: (from: string, what: Copyable) => Promise<void>
  /** Writes without a majority. */
  write: (writes: readonly Write[]) => void
  isManager: () => boolean
  /** @throws unless this node may change the cluster */
  checkManager: () => void
  electorate: (writes: readonly Write[]) => Electorate
  votersRow: () => VotersRow | null
  votersWrite: (row: VotersRow) => Write
  /** Failure detection has given up on the node. */
  isDown: (node: string) => boolean
  /** Unlike `!isDown()`, false for a node that this daemon has not heard since it started, and still waits for. */
  isUp: (node: string) => boolean
  nameOf: (node: string) => string
  /** False while the tables may have rows that the cluster has deleted. */
  mayVote: () => boolean
  /** Why the tables are no base for a change without voters; null if they are. */
  whyNotAlone: () => string | null
}>

export function randomId(random: Random32): string {
  return random().toString(36) + random().toString(36)
}
