// How the voters row follows the managers and their releases.
import { ConflictError } from '../../base/errors.ts'
import { pick } from '../../base/prng.ts'
import { EPOCH_POSITIONS, STARTS_MAX } from '../tables/log-order.ts'
import { type Voters, VOTERS_MAX, VOTERS_MIN, type VotersRow } from './messages.ts'
import type { AgreementParts, Electorate } from './parts.ts'
import { majorityOf } from './round.ts'

const POSITIONS_PER_MS = 1024
/** A wrong clock leaves half of the safe integers. */
const TIME_POSITIONS_MAX = 2 ** 52

/**
 * The voters after an entry. A manager adds only itself, so a new voter has the whole state and is reachable.
 * @param own this node with its current token; null if it should not vote
 */
export function nextVoters(voters: Voters, electorate: Electorate, node: string, own: Voters[number] | null): Voters {
  if (!electorate.isEnabled) return []
  const others = voters.filter(voter => voter.node !== node && !electorate.isExcluded(voter.node))
  const isVoting = own !== null && !electorate.isExcluded(node) && others.length < VOTERS_MAX
  const next = isVoting ? [...others, own] : others
  return next.length < VOTERS_MIN ? [] : next.sort((a, b) => a.node < b.node ? -1 : 1)
}

/** @throws ConflictError if removing a voter that is up would leave the others without a majority */
export function checkRemaining(
  { isDown, nameOf }: Pick<AgreementParts, 'isDown' | 'nameOf'>,
  before: Voters,
  after: Voters,
): void {
  const down = after.filter(({ node }) => isDown(node))
  const leaving = before.find(({ node }) => !isDown(node) && !after.some(voter => voter.node === node))
  if (leaving === undefined || after.length === 0 || after.length - down.length >= majorityOf(after.length)) return
  throw new ConflictError(
    `without manager ${nameOf(leaving.node)}, the others would have no majority; first start or remove `
      + down.map(({ node }) => nameOf(node)).join(', '),
  )
}

type Starts = VotersRow['starts']

/** The starts of the order for an entry that names these voters: see tables/log-order.ts. */
export function nextStarts(parts: AgreementParts, { allowsPositions }: Electorate, position: number, voters: Voters,
  beginsVoting = false): Starts {
  const starts = parts.votersRow()?.starts
  if (allowsPositions === false) return undefined
  const isStart = starts === undefined ? allowsPositions === true && voters.length > 0 : beginsVoting
  return isStart ? withStart(parts, position, position - 1) : starts
}

/**
 * The row of a forced new cluster. The time only makes the later of two such clusters win if they know nothing of each
 * other. Chance, worth less than a second, keeps their positions distinct.
 * @param after the last position that stays valid; null: all do
 */
export function newEpoch(parts: AgreementParts, known: number, after: number | null): VotersRow {
  const { electorate, random, rows, votersRow } = parts
  const previous = votersRow()?.starts?.findLast(start => start.position - start.after > 1)
  const elapsedMs = Math.max(0, rows.latestStampMs - (previous?.ms ?? Infinity))
  const byTime = Math.max(known + elapsedMs * POSITIONS_PER_MS, rows.latestStampMs * POSITIONS_PER_MS)
  const position = Math.max(known, Math.min(byTime, TIME_POSITIONS_MAX)) + 2 * EPOCH_POSITIONS
    + pick(random, 1000 * POSITIONS_PER_MS)
  const isOrdered = electorate([]).allowsPositions !== false
  return { position, voters: [], ...isOrdered && { starts: withStart(parts, position, after ?? position - 1) } }
}

function withStart({ rows, votersRow }: AgreementParts, position: number, after: number): Starts {
  return [...votersRow()?.starts ?? [], { position, after, ms: rows.latestStampMs }].slice(-STARTS_MAX)
}
