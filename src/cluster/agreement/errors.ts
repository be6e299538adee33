// The errors of a change that found no majority.
import { NoMajorityError } from '../../base/errors.ts'
import type { Voters } from './messages.ts'
import type { AgreementParts } from './parts.ts'
import { majorityOf, type Round } from './round.ts'

export const CONTENTION = 'the managers were too slow or too busy with other changes; try again'
const RESTORED = 'its state was lost or restored'
const RECOVERY = 'start the missing managers or restore the network; if they are gone for good, run '
  + '`tapmesh init --force-new-cluster` on one remaining manager'
const FORCE = 'run `tapmesh init --force-new-cluster` on one manager, because too few have kept their state'

/** Why a round was not enough. `token` is absent for a node that does not vote yet. */
export type Shortfall = Readonly<{
  asked: readonly (Pick<Voters[number], 'node'> & Partial<Voters[number]>)[]
  round: Round
  /** Managers that have no voters yet need everybody. */
  needsAll?: boolean
}>

type Names = Pick<AgreementParts, 'isDown' | 'nameOf'>

/** Completes "the change was not made: ". */
export function describeShortfall({ isDown, nameOf }: Names, { asked, needsAll, round }: Shortfall): string {
  if (round.dismissedBy !== undefined) {
    return `node ${nameOf(round.dismissedBy)} no longer regards this node as a manager; run the command on a manager`
  }
  if (asked.length === 0)
    return `this manager has lost its state, and no other manager has contacted it yet; ${RECOVERY}`
  const missing = asked.flatMap(({ node, token }) => {
    const reply = round.replies.get(node)
    if (reply !== undefined && (token ?? reply.token) === reply.token) return []
    const reason = reply !== undefined
      ? RESTORED
      : nameOf(node) === node
      ? 'no contact yet'
      : isDown(node)
      ? 'down'
      : round.failures.get(node)?.split(';')[0] ?? 'no reply'
    return [`${nameOf(node)} (${reason})`]
  })
  const needed = needsAll === true ? asked.length : majorityOf(asked.length)
  if (asked.length - missing.length >= needed) return CONTENTION
  const restored = missing.filter(text => text.endsWith(`(${RESTORED})`)).length
  const advice = asked.length - restored >= needed
    ? RECOVERY
    : `${restored < missing.length ? 'start the other managers if you can, then ' : ''}${FORCE}`
  return `it needs ${needed} of ${asked.length} managers, and these are missing: ${
    missing.sort().join(', ')
  }; ${advice}`
}

export function notChanged(reason: string): NoMajorityError {
  return new NoMajorityError(`the change was not made: ${reason}`, 'unchanged')
}

export function outcomeUnknown(reason: string): NoMajorityError {
  return new NoMajorityError(
    `the outcome of the change is unknown, and it may still take effect, so check before you repeat it: ${reason}`,
    'unknown',
  )
}
