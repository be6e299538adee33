// Finds the node that has a slot's named volumes. Their files stay on the node where its tasks ran, so if that node
// accepts no tasks, the slot waits for it instead of starting with empty volumes elsewhere.
import { compareAge, lastOf, type SlotState } from './claims.ts'
import { namedVolumesOf } from '../spec/mounts.ts'
import type { ServiceFact, TaskFact } from '../facts.ts'
import { isLive } from '../slots.ts'

type Slot = Pick<SlotState, 'ended' | 'holder' | 'leaving' | 'lost' | 'slot'>

/** The task that last had a slot's volumes; null if the slot has none, or no task has started yet. */
export function volumeTaskOf({ spec }: Pick<ServiceFact, 'spec'>, { ended, holder, leaving, lost }: Slot,
): TaskFact | null {
  if (volumeOf(spec, '') === null) return null
  const past = [...lost, ...ended].filter(hasBegun).sort((a, b) => -compareAge(a, b))
  return holder ?? leaving[0] ?? lastOf(past)
}

/**
 * The user-visible name of a volume that may tie a slot to its node; null if there is none.
 * @param isChosen gets an index into namedVolumesOf()
 */
export function volumeOf({ mode, task: { mounts } }: ServiceFact['spec'], slot: string,
  isChosen: (n: number) => boolean = () => true): string | null {
  const name = mode === 'global' ? undefined : namedVolumesOf(mounts).find((_, n) => isChosen(n))
  return name?.replaceAll(/\{\{\s*\.Task\.Slot\s*\}\}/g, slot) ?? null
}

/** A task that was rejected, or withdrawn before it started, has written nothing. */
export function hasBegun(task: TaskFact): boolean {
  return isLive(task) ? !['assigned', 'preparing'].includes(task.state)
    : task.container !== null || task.exitCode !== null
}
