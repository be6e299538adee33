// Finds tasks of a Swarm service that a migration could neither stop nor start again where their data is.
import { compareText } from '../../../base/text.ts'
import { graceMsOf, hasEnded, isRunning, isWanted, type SwarmService, type SwarmTask } from './engine.ts'
import { hasTemplate } from './outdated.ts'
import { REACTION_MS_MAX } from './wait.ts'

/** A task that has run for this long has recovered. */
const RECOVERED_MS = 60_000

/** A task that Swarm has shut down long ago, and still lists as running. */
export function stuckTask({ ID, Spec }: SwarmService, all: readonly SwarmTask[]): SwarmTask | undefined {
  return all.find(task =>
    task.ServiceID === ID && Boolean(task.NodeID) && !isWanted(task) && !hasEnded(task)
    && Date.now() - Date.parse(task.UpdatedAt ?? '') > graceMsOf(Spec) + REACTION_MS_MAX
  )
}

/**
 * The slots whose tasks keep failing. Swarm chooses a node for each of them, so the last one may not have the data.
 * The failures of a version that has been replaced do not count.
 */
export function failingSlots({ ID, UpdateStatus }: SwarmService, all: readonly SwarmTask[]): number[] {
  const isPaused = UpdateStatus?.State?.endsWith('paused') === true
  const slots = Map.groupBy(all.filter(({ ServiceID, Slot }) => ServiceID === ID && Slot !== undefined),
    ({ Slot }) => Slot!)
  return [...slots].filter(([, own]) => {
    const tasks = own.toSorted((a, b) => compareText(b.CreatedAt, a.CreatedAt))
    const last = tasks[0]!
    if (!isWanted(last) || (isRunning(last) && Date.now() - Date.parse(last.CreatedAt) >= RECOVERED_MS)) return false
    // A task that runs again after a single failure has probably recovered.
    const failures = isRunning(last) && !isPaused ? 2 : 1
    const recent = tasks.slice(hasEnded(last) ? 0 : 1).slice(0, failures)
    return recent.length === failures
      && recent.every(({ Spec, Status }) =>
        ['failed', 'rejected'].includes(Status.State) && hasTemplate(Spec, { TaskTemplate: last.Spec })
      )
  }).map(([slot]) => slot)
}
