// With `--on-partition majority`, a node that does not hear a majority of the nodes starts tasks only in its own slots.
import { supports } from '../../features/level.ts'
import type { NodeFact, PartitionRule, TaskFact } from '../facts.ts'
import { isJob } from '../jobs.ts'
import { isCurrent } from '../templates.ts'
import { compareAge, INTERRUPTED, lastOf, LOST, NOT_SAVED } from './claims.ts'
import { removalWarning, type VolumesOn } from './node-removal.ts'
import type { SlotPlan } from './slot-plans.ts'
import { hasBegun } from './volume-homes.ts'

const NAMES_MAX = 3

/** Of two nodes, the survivor takes over. Older nodes do not know the setting, and all nodes must decide alike. */
export function needsMajority(onPartition: PartitionRule | undefined, nodes: ReadonlyMap<string, NodeFact>,
  unlisted = 0): boolean {
  if (onPartition !== 'majority' || nodes.size + unlisted <= 2) return false
  return [...nodes.values()].every(node => supports(node, 'nodeMajority'))
}

/** Why slots wait, if at least half of the nodes are down; otherwise null. */
export function minorityReason(nodes: ReadonlyMap<string, NodeFact>, volumesOn: VolumesOn): string | null {
  const down = [...nodes.values()].filter(({ isAlive }) => !isAlive)
  if (down.length * 2 < nodes.size) return null
  const suspended = down.filter(({ hasDiskFault }) => hasDiskFault).map(({ name }) => name).sort()
  if ((down.length - suspended.length) * 2 < nodes.size) {
    return `only ${nodes.size - down.length} of ${nodes.size} nodes can take on work, so the slot may be running `
      + `elsewhere; repair the disk of ${shortList(suspended)}`
  }
  return `only ${nodes.size - down.length} of ${nodes.size} nodes ${nodes.size - down.length === 1 ? 'is' : 'are'} `
    + `reachable, so the slot may be running elsewhere; ${removalWarning(down, volumesOn)}`
    + `reconnect ${shortList(down.map(({ name }) => name).sort())}, `
    + 'or remove nodes that are gone for good with `tapmesh node rm`'
}

export function shortList(names: readonly string[]): string {
  return `${names.slice(0, NAMES_MAX).join(', ')}${names.length > NAMES_MAX ? ' and others' : ''}`
}

/** The node that may start the next task of a slot without a majority, because the slot is still its own; or null. */
export function keeperOf({ ended, holder, lost, service, slot }: SlotPlan): string | null {
  if (service.spec.mode === 'global') return slot
  if (holder !== null) return holder.node
  const last = lastOf(ended.filter(task => task.state !== 'shutdown' || hasBegun(task)))
  // Each run of a job has new slots.
  if (last === null || isGivenUp(last) || (isJob(service) && !isCurrent(last, service))) return null
  return lost.some(task => hasTakenOver(task, last)) ? null : last.node
}

/** Its node has stopped it on purpose, or had started to. */
function isGivenUp({ desired, error, state }: TaskFact): boolean {
  if (state === 'shutdown') return error !== INTERRUPTED && !error.startsWith(NOT_SAVED)
  return desired === 'shutdown' && error === LOST
}

function hasTakenOver(task: TaskFact, last: TaskFact): boolean {
  if (task.desired !== 'running' || (task.replaces === last.id && !hasBegun(task))) return false
  return (task.term - last.term || compareAge(task, last)) > 0
}
