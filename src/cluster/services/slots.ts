// Which slots a service is to have, and which addresses belong to them. All of it follows from
// rows, so that every node finds the same.
import { isDeepStrictEqual } from 'node:util'
import { fits } from './spec/constraints.ts'
import type { NodeFact, ServiceFact, TaskFact } from './facts.ts'
import { ENDED_STATES, type RolloutRow, type UpdatePolicy } from './rows.ts'

type Slotted = Pick<ServiceFact, 'slots' | 'spec'>

/** The slots of a replicated service: 1 to N, unless its row lists others. */
export function slotNumbers({ slots, spec: { replicas } }: Slotted): number[] {
  return slots?.slice(0, replicas ?? 0) ?? Array.from({ length: replicas ?? 0 }, (_, n) => n + 1)
}

/** Whether these are other slots than 1 to N, in any order. */
export const hasGaps = (slots: readonly number[] = []): boolean => slots.some(slot => slot > slots.length)

/** Of a global service: every node that may have its task, also one that is not here just now. */
export function wantedSlots(service: Slotted, nodes: Iterable<NodeFact>): string[] {
  if (service.spec.mode === 'replicated') return slotNumbers(service).sort((a, b) => a - b).map(String)
  return [...nodes].filter(node => isWantedSlot(service, node.id, node)).map(node => node.id)
}

/** @param node the one whose id is `slot`, if any */
export function isWantedSlot({ slots, spec }: Slotted, slot: string, node: NodeFact | undefined): boolean {
  if (spec.mode === 'global') return node !== undefined && node.availability !== 'drain' && fits(spec.task, node)
  const index = slots?.indexOf(Number(slot)) ?? Number(slot) - 1
  return /^[1-9]\d*$/.test(slot) && index >= 0 && index < (spec.replicas ?? 0)
}

/** The slots that a change of a service adds or removes; null if the change may affect the others too. */
export function scaledSlots(after: Slotted & Pick<ServiceFact, 'generation' | 'kept' | 'origins'> | undefined,
  before: typeof after): string[] | null {
  if (after === undefined || before?.generation !== after.generation) return null
  if (!isDeepStrictEqual([after.kept, after.origins], [before.kept, before.origins])) return null
  if (!isDeepStrictEqual({ ...after.spec, replicas: 0 }, { ...before.spec, replicas: 0 })) return null
  // At 0 replicas, slots that are not wanted keep their history.
  if ((after.spec.replicas === 0) !== (before.spec.replicas === 0)) return null
  const [now, then] = [new Set(slotNumbers(after)), new Set(slotNumbers(before))]
  return [...now, ...then].filter(slot => now.has(slot) !== then.has(slot)).map(String)
}

/** "2" before "10", and names after numbers. */
export function compareSlots(a: string, b: string): number {
  const [x, y] = [Number(a), Number(b)]
  return x - y || Number(Number.isNaN(x)) - Number(Number.isNaN(y)) || (a < b ? -1 : a > b ? 1 : 0)
}

/**
 * How a slot is called in the key of a lease. Where an update starts the new task before it stops
 * the old one, both are in one slot, so the new one has the other side's address.
 */
export function leaseSlot(slot: string, side: number): string {
  return side === 0 ? slot : `${slot}+`
}

/**
 * The sides of a slot that want an address: those of its live tasks, or in a wanted slot the side that its task had
 * last, and both while an update starts new tasks first.
 * @param tasks all of this slot, hidden ones among them
 */
export function leaseSides(tasks: readonly TaskFact[], isWanted: boolean, order: UpdatePolicy['order'] | null,
): number[] {
  const sides = [0, 1].filter(side => tasks.some(task => task.side === side && isLive(task)))
  if (sides.length === 0 && isWanted) sides.push(lastSide(tasks))
  return sides.length > 0 && order === 'start-first' ? [0, 1] : sides
}

/** What holds for the update or rollback that is under way; null when none is. */
export function policyOf({ spec, generation }: Pick<ServiceFact, 'spec' | 'generation'>,
  rollout: RolloutRow | undefined): UpdatePolicy | null {
  if (rollout?.generation !== generation) return null
  if (rollout.state === 'updating') return spec.update
  return rollout.state === 'rollback_started' ? spec.rollback : null
}

/**
 * Whether the task of this slot may be replaced now, and in which order; null: no. A rollout
 * that is over names the slots in which the new task fails and the old one runs on: it is tried
 * again there.
 */
export function replaceOrder({ spec, generation }: Pick<ServiceFact, 'spec' | 'generation'>,
  rollout: RolloutRow | undefined, slot: string): UpdatePolicy['order'] | null {
  if (rollout?.generation !== generation || !rollout.slots.includes(slot)) return null
  return policyIn(spec, rollout).order
}

/** The policy of a rollout, also of one that is paused or over. */
export function policyIn(spec: ServiceFact['spec'], { state }: RolloutRow): UpdatePolicy {
  return state.startsWith('rollback') ? spec.rollback : spec.update
}

/**
 * Whether a task is to stay in service until another one is in its place: its node is drained, and the
 * service starts new tasks first.
 */
export function isMoving({ spec }: Pick<ServiceFact, 'spec'>, { node, state }: Pick<TaskFact, 'node' | 'state'>,
  drained: ReadonlySet<string>): boolean {
  return state === 'running' && drained.has(node) && spec.mode === 'replicated'
    && spec.update.order === 'start-first'
}

export function isLive(task: TaskFact): boolean {
  return !ENDED_STATES.includes(task.state)
}

/** Of the task that was claimed last. */
export function lastSide(tasks: readonly TaskFact[]): number {
  return tasks.reduce<TaskFact | null>((last, task) =>
    last === null || (task.claimedAt - last.claimedAt || task.side - last.side) > 0 ? task : last, null)?.side ?? 0
}
