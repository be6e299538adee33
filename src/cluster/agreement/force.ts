// A forced new cluster: one manager ends the voting without a majority.
import { sleep } from '../../base/clock.ts'
import { ConflictError } from '../../base/errors.ts'
import type { Plan } from '../tables/plan.ts'
import type { Acceptor } from './acceptor.ts'
import { describeDismissal, describeStall, notForced } from './errors.ts'
import { type AgreementParts, CHANGE_TIMEOUT_MS } from './parts.ts'
import { latestAccepted, type Proposer } from './proposer.ts'
import { majorityOf, type Round, votersWhere } from './round.ts'
import type { StallMeter } from './stalls.ts'
import { newEpoch } from './voters.ts'

/** How long a manager that is down must be silent before a forced new cluster. Stalls of this node do not count. */
const FORCE_SILENCE_MS = 3000
/** Including stalls. */
const FORCE_TIMEOUT_MS = 15_000
const FORCE_RETRY_MS = 100

export type ForceParts = Readonly<{
  parts: AgreementParts
  acceptor: Acceptor
  proposer: Proposer
  /** Every manager that may have voted. */
  contacts: () => string[]
  isClosed: () => boolean
  stalls: StallMeter
}>

/**
 * Takes what the reachable managers have accepted, since a lost manager may have acknowledged that.
 * @throws ConflictError if a majority is reachable, or a missing manager may be up
 */
export async function collectVotes(force: ForceParts): Promise<void> {
  const { acceptor, contacts, parts: { clock, rows }, proposer } = force
  for (;;) {
    const { head } = acceptor.votes
    const { round } = await proposer.ask(contacts(), clock.nowMs() + CHANGE_TIMEOUT_MS, { awaitsDown: true })
    if (await proposer.follow(head, { asked: head.voters, round }) === 'moved') continue
    if (votersWhere(head.voters, round.replies, () => true).length >= majorityOf(head.voters.length)) {
      throw new ConflictError(
        'a majority of the managers is reachable, so no new cluster is needed; '
          + '`tapmesh doctor` shows how to remove lost managers',
      )
    }
    if (areMissingGone(force, round)) {
      const open = latestAccepted(head, [...round.replies.values(), acceptor.votes])
      if (open !== undefined && head.voters.length > 0) rows.adopt(open.rows, true)
      return
    }
    await sleep(clock, FORCE_RETRY_MS)
  }
}

/** @param hasHistory without one, this node cannot know which rows the deposed managers wrote too late */
export async function beginEpoch<T>({ acceptor, parts }: ForceParts, plan: Plan<T>, hasHistory: boolean): Promise<T> {
  const { checkManager, rows, syncVotes, votersRow, votersWrite, write } = parts
  checkManager()
  const { result, writes } = plan()
  const known = Math.max(acceptor.known.head.position, votersRow()?.position ?? 0, rows.newestPosition)
  // One write, so that a crash cannot end the voting and leave the other managers in office.
  write([votersWrite(newEpoch(parts, known, hasHistory ? known : null)), ...writes])
  acceptor.saveHead()
  const value = result?.() as T
  await syncVotes()
  return value
}

/** @returns false if the managers must be asked again @throws ConflictError */
function areMissingGone({ contacts, isClosed, parts, stalls }: ForceParts, round: Round): boolean {
  const { dismissedBy, replies, unreachable } = round
  const { isUp, nameOf, node: self } = parts
  if (isClosed()) throw notForced('the daemon is stopping')
  if (dismissedBy !== undefined) throw notForced(describeDismissal(nameOf(dismissedBy)))
  const missing = contacts().filter(node => node !== self && !replies.has(node))
  const up = missing.filter(isUp).map(nameOf).sort().join(', ')
  if (up !== '') {
    throw notForced(stalls.isStalled ? describeStall(stalls)
      : `these managers did not reply, but are not down: ${up}; repair or stop them, and try again when `
        + '`tapmesh node ls` shows them as Down')
  }
  if (missing.every(node => unreachable.has(node))) return true
  if (stalls.elapsedMs - stalls.stalledMs >= FORCE_SILENCE_MS) return true
  if (stalls.elapsedMs >= FORCE_TIMEOUT_MS) throw notForced(describeStall(stalls))
  return false
}
