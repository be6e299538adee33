// How the set of voters follows the managers.
import { ConflictError } from '../../base/errors.ts'
import { type Voters, VOTERS_MAX, VOTERS_MIN } from './messages.ts'
import type { AgreementParts, Electorate } from './parts.ts'
import { majorityOf } from './round.ts'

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
