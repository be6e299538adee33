// The errors of a change that found no majority, and of a forced new cluster that is refused.
import { ConflictError, NoMajorityError } from '../../base/errors.ts'
import type { Voters } from './messages.ts'
import type { AgreementParts } from './parts.ts'
import { majorityOf, type Round } from './round.ts'
import type { StallMeter } from './stalls.ts'

const CONTENTION = 'the managers were too slow or too busy with other changes; try again'
const RESTORED = 'its state was lost or restored'
const RECOVERY = 'start the missing managers or restore the network; if they are gone for good, run '
  + '`tapmesh init --force-new-cluster` on one remaining manager'
const FORCE = 'run `tapmesh init --force-new-cluster` on one manager, because too few have kept their state'

/** Why a round was not enough. `token` is absent for a node that does not vote yet. */
export type Shortfall = Readonly<{
  asked: readonly (Pick<Voters[number], 'node'> & Partial<Voters[number]>)[]
  round: Round
  /** Managers that have no voters yet need all managers. */
  needsAll?: boolean
  /** Another proposer has a higher ballot. */
  isOutbid?: boolean
}>

type Names = Pick<AgreementParts, 'isDown' | 'isUp' | 'nameOf'>
type Stalls = Pick<StallMeter, 'elapsedMs' | 'isStalled' | 'stalledMs'>

/** Completes "the change was not made: ". */
export function describeShortfall({ isDown, isUp, nameOf }: Names, { asked, needsAll, round }: Shortfall,
  stalls: Stalls): string {
  if (round.dismissedBy !== undefined) return describeDismissal(nameOf(round.dismissedBy))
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
  if (asked.length - missing.length >= needed) return describeDelay(stalls)
  const absent = asked.map(({ node }) => node).filter(node => !round.replies.has(node))
  if (stalls.isStalled && !absent.every(node => round.unreachable.has(node))) return describeStall(stalls)
  const up = absent.filter(isUp).map(nameOf).sort()
  const restored = missing.filter(text => text.endsWith(`(${RESTORED})`)).length
  const advice = up.length > 0
    ? `check the daemon, disk, load and network of ${up.join(', ')} and of this node, and try again`
    : asked.length - restored >= needed
    ? RECOVERY
    : `${restored < missing.length ? 'start the other managers if you can, then ' : ''}${FORCE}`
  return `it needs ${needed} of ${asked.length} managers, and these are missing: ${
    missing.sort().join(', ')
  }; ${advice}`
}

/** Why a change ran out of time although enough managers reply. */
export function describeDelay(stalls: Stalls): string {
  return stalls.isStalled ? describeStall(stalls) : CONTENTION
}

export function describeStall({ elapsedMs, stalledMs }: Stalls): string {
  return `this node was stalled for ${Math.round(stalledMs / 1000)} of the last ${
    Math.round(elapsedMs / 1000)
  } seconds; `
    + 'check its disk and CPU load, or run the command on another manager'
}

export function describeDismissal(name: string): string {
  return `node ${name} no longer regards this node as a manager; run the command on a manager`
}

export function notForced(reason: string): ConflictError {
  return new ConflictError(`cannot force a new cluster: ${reason}`)
}

export function notChanged(reason: string): NoMajorityError {
  return new NoMajorityError(`the change was not made: ${reason}`, 'unchanged')
}

export function notAlone(reason: string): NoMajorityError {
  return notChanged(
    `${reason}; start another node, or if all are gone for good, run \`tapmesh init --force-new-cluster\``,
  )
}

export function outcomeUnknown(reason: string): NoMajorityError {
  return new NoMajorityError(
    `the outcome of the change is unknown, and it may still take effect, so check before you repeat it: ${reason}`,
    'unknown',
  )
}
