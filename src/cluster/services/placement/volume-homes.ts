// Where the named volumes of a slot are. Their files stay on the node on which its tasks have run, so the
// slot waits for that node when it takes no tasks, and does not begin empty elsewhere.
import { compareAge, lastOf, type SlotState } from './claims.ts'
import { namedVolumesOf } from '../spec/mounts.ts'
import type { ServiceFact, TaskFact } from '../facts.ts'
import { isLive } from '../slots.ts'

type Slot = Pick<SlotState, 'ended' | 'holder' | 'leaving' | 'lost' | 'slot'>

/** The task that had the volumes of a slot last; null: it has none, or no task has begun yet. */
export function volumeTaskOf({ spec }: Pick<ServiceFact, 'spec'>, { ended, holder, leaving, lost }: Slot,
): TaskFact | null {
  if (volumeOf(spec, '') === null) return null
  const past = [...lost, ...ended].filter(hasBegun).sort((a, b) => -compareAge(a, b))
  return holder ?? leaving[0] ?? lastOf(past)
}

/**
 * The name of a volume that may tie a slot to its node, as people know it; null: there is none.
 * @param isChosen gets an index into namedVolumesOf()
 */
export function volumeOf({ mode, task: { mounts } }: ServiceFact['spec'], slot: string,
  isChosen: (n: number) => boolean = () => true): string | null {
  const name = mode === 'global' ? undefined : namedVolumesOf(mounts).find((_, n) => isChosen(n))
  return name?.replaceAll(/\{\{\s*\.Task\.Slot\s*\}\}/g, slot) ?? null
}

/** One that was refused, or withdrawn before it came so far, has written nothing. */
export function hasBegun(task: TaskFact): boolean {
  return isLive(task) ? !['assigned', 'preparing'].includes(task.state)
    : task.container !== null || task.exitCode !== null
}
