// Of the tasks of one slot: which one has it, which may be beside it, and which must stop. A task's
// row is its node's claim to the slot, and two nodes that claim at once must find the same answer.
import { compareText } from '../../../base/text.ts'
import type { ServiceFact, TaskFact } from '../facts.ts'
import { isJob } from '../jobs.ts'
import { isRetried } from './origins.ts'
import { recentRestarts } from './restarts.ts'
import type { RolloutRow, ServiceTaskRow } from '../rows.ts'
import { isLive, isMoving, lastSide, replaceOrder } from '../slots.ts'
import { isCurrent, isOfGeneration, isOutdated, templateOf } from '../templates.ts'

export type SlotState = Readonly<{
  slot: string
  /** The task that has the slot. */
  holder: TaskFact | null
  /**
   * How the holder is being replaced; null: it is not, or it stops without waiting for a successor.
   * "overlap": it stops when its successor is in service. "standby": it stops when its successor is ready to start.
   */
  handover: 'overlap' | 'standby' | null
  /** The task that takes over from the holder. */
  successor: TaskFact | null
  /** Others that are to run, but must not. */
  losers: readonly TaskFact[]
  /** They are told to stop and have not ended. */
  leaving: readonly TaskFact[]
  /** Live when their node was seen last, which is not here now. */
  lost: readonly TaskFact[]
  /** The newest first, also those of nodes that are not here. */
  ended: readonly TaskFact[]
}>

/** What the slots of a service depend on, besides their tasks. */
export type Circumstances = Readonly<{
  service: ServiceFact
  rollout: RolloutRow | undefined
  /** Ids of nodes that are to be without tasks. */
  drained: ReadonlySet<string>
  /** Every node that is here knows standby tasks. Otherwise all nodes must decide as the older ones do. */
  hasStandby: boolean
}>

/** @param tasks all of this slot */
export function settleSlot(circumstances: Circumstances, slot: string, tasks: readonly TaskFact[]): SlotState {
  const { rollout, service } = circumstances
  const live = tasks.filter(task => isLive(task) && !task.isHidden)
  const claims = live.filter(task => task.desired === 'running')
    .sort((a, b) => compareClaims(a, b, circumstances))
  // Whatever its term and age, a task does not displace the one that it replaces before it runs.
  const holder = claims.find(({ replaces, state }) => state === 'running' || !claims.some(({ id }) => id === replaces))
    ?? claims[0] ?? null
  const handover = holder === null ? null : handoverOf(circumstances, holder)
  const successor = handover === null ? null
    : claims.find(task => task !== holder && !isOutdated(task, service, rollout)) ?? null
  return {
    slot, holder, handover, successor,
    losers: claims.filter(task => task !== holder && task !== successor),
    leaving: live.filter(task => task.desired !== 'running'),
    lost: tasks.filter(task => isLive(task) && task.isHidden),
    ended: tasks.filter(task => !isLive(task)).sort((a, b) => -compareAge(a, b)),
  }
}

function handoverOf({ drained, hasStandby, rollout, service }: Circumstances, holder: TaskFact): SlotState['handover'] {
  if (isMoving(service, holder, drained)) return 'overlap'
  const order = isOutdated(holder, service, rollout) ? replaceOrder(service, rollout, holder.slot) : null
  if (order === 'start-first') return 'overlap'
  return order === 'stop-first' && hasStandby ? 'standby' : null
}

/**
 * Who comes first has the slot. One that runs what is wanted now is not stopped for one that does
 * not. Then, what a majority has given away does not move back. Then, the earlier has it.
 */
function compareClaims(a: TaskFact, b: TaskFact, circumstances: Circumstances): number {
  return rankOf(b, circumstances) - rankOf(a, circumstances) || b.term - a.term || compareAge(a, b)
}

function rankOf(task: TaskFact, { drained, rollout, service }: Circumstances): number {
  if (task.state !== 'running' || !isCurrent(task, service)) return 0
  return isMoving(service, task, drained) || isOutdated(task, service, rollout) ? 1 : 2
}

/** The claim of this node to a slot that has fallen to it. Its term may be raised: see terms.ts. */
export function claimRow(service: ServiceFact, state: SlotState, wallMs: number): ServiceTaskRow {
  const { ended, handover, holder, lost, slot } = state
  const before = [...ended, ...lost, ...holder === null ? [] : [holder]]
  const last = ended[0]
  const isSame = last !== undefined && isOfGeneration(last, service) && !isRetried(service, last)
  // Later than all before it, also when this node's clock is behind.
  const claimedAt = Math.max(wallMs, ...before.map(task => task.claimedAt + 1))
  const restarts = isSame && recentRestarts(service, last, last.state === 'shutdown' ? undefined : claimedAt)
  return {
    service: service.id, slot, generation: service.generation, desired: 'running',
    state: 'assigned', error: '', exitCode: null, container: null,
    createdAt: claimedAt, claimedAt, stateAt: wallMs,
    term: Math.max(0, ...before.map(task => task.term)),
    attempt: !isSame ? 0 : last.attempt + (last.state === 'shutdown' ? 0 : 1),
    ...restarts && { restarts },
    template: templateOf(service),
    ...isJob(service) && { isJob: true },
    side: holder === null ? lastSide(before) : handover === 'standby' ? holder.side : 1 - holder.side,
    ...holder === null ? {} : { replaces: holder.id },
    ...handover === 'standby' ? { standby: 'preparing' } : {},
  }
}

/** What is said of a task that stops because another one has its slot. Nodes of all releases compare this text. */
export const SLOT_TAKEN = 'another task has its slot'

/** The error of a task that its host stopped. */
export const INTERRUPTED = 'stopped by a shutdown of the host or of tapmesh-tasks.service'

/** How the error of a task begins that did not start because of its node's disk. That is no failure of the task. */
export const NOT_SAVED = 'not started, because the node cannot save its state'

/** The error of a task whose process disappeared, usually in a reboot. */
export const LOST = 'task was lost while the daemon was not running'

/** How it begins what is said of a task that its health check has found ill. */
export const UNHEALTHY = 'unhealthy'

/** The node on which the task of a slot was last. */
export function homeOf({ origins }: ServiceFact, { ended, holder, leaving, slot }: SlotState): string | null {
  return (holder ?? leaving[0] ?? lastOf(ended) ?? origins?.[slot])?.node ?? null
}

/**
 * Of the ended tasks of a slot, newest first, the one that had it last: not one that only a split
 * brought forth, nor one whose node was away while the slot was given to another.
 */
export function lastOf(ended: readonly TaskFact[]): TaskFact | null {
  return ended.filter(task => task.error !== SLOT_TAKEN).reduce<TaskFact | null>((last, task) =>
    last === null || task.term > last.term ? task : last, null)
}

/** By their claims, and where these are of one time by node and id, so that no two are alike. */
export function compareAge(a: TaskFact, b: TaskFact): number {
  return a.claimedAt - b.claimedAt || compareText(a.node, b.node) || compareText(a.id, b.id)
}
