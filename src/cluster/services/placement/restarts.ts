// When a slot whose task has ended gets another one.
import { plural } from '../../../base/text.ts'
import type { ServiceFact, TaskFact } from '../facts.ts'
import type { ServiceTaskRow } from '../rows.ts'
import { isOfGeneration } from '../templates.ts'
import { isRetried } from './origins.ts'

/** Of one slot so many ended tasks are kept, to be looked at. */
export const HISTORY_TASKS = 5
/** Of all slots together, besides the last of each. Every node has an equal share. */
export const HISTORY_TOTAL_MAX = 32_768
/** Each attempt costs CPU time and leaves a deleted row in the tables, so a task that fails at once must not spin. */
export const RESTART_DELAY_MIN_MS = 100
/** A command that cannot even be started is tried less and less often, down to this. */
export const REFUSED_DELAY_MAX_MS = 60_000

export type Restart =
  /** So long after the end of the last one. */
  | Readonly<{ delayMs: number; reason: '' }>
  /** Not until the service changes. */
  | Readonly<{ delayMs: null; reason: string }>

export const COMPLETED: Restart = { delayMs: null, reason: 'task completed successfully' }
const AT_ONCE: Restart = { delayMs: 0, reason: '' }
/** Restarts in the same part of a window share an entry, which bounds the size of a task's row. */
const WINDOW_PARTS = 32

/** @param last the task that ended last in this slot */
export function restartAfter(service: Pick<ServiceFact, 'generation' | 'origins' | 'spec'>,
  last: TaskFact | undefined): Restart {
  if (last === undefined || last.state === 'shutdown' || isRetried(service, last)) return AT_ONCE
  const templates = [last.template, last.formerTemplate ?? last.template]
  if (!templates.some(template => isOfGeneration({ ...last, template }, service))) return AT_ONCE
  const { condition, maxAttempts } = service.spec.task.restart
  const delayMs = Math.max(service.spec.task.restart.delayMs, RESTART_DELAY_MIN_MS)
  if (condition === 'none') return { delayMs: null, reason: 'restart condition is "none"' }
  if (condition === 'on-failure' && last.state === 'complete') return COMPLETED
  const attempts = recentRestarts(service, last)?.reduce((sum, [, count]) => sum + count, 0) ?? last.attempt
  if (maxAttempts !== null && attempts >= maxAttempts) {
    return { delayMs: null, reason: `restart limit of ${plural(maxAttempts, 'attempt')} reached` }
  }
  if (last.state !== 'rejected') return { delayMs, reason: '' }
  return { delayMs: Math.max(delayMs, Math.min(delayMs * 2 ** last.attempt, REFUSED_DELAY_MAX_MS)), reason: '' }
}

/**
 * The restarts of a slot within the restart window before the end of `last`, as times with their counts; undefined: the
 * service has no window.
 * @param nextMs the time of one more restart, to include
 */
export function recentRestarts({ spec }: Pick<ServiceFact, 'spec'>, last: TaskFact, nextMs?: number,
): ServiceTaskRow['restarts'] {
  const windowMs = spec.task.restartWindowMs
  if (windowMs === undefined) return undefined
  const recent = last.restarts?.filter(([atMs]) => atMs > last.stateAt - windowMs) ?? []
  if (nextMs === undefined) return recent
  const partOf = (atMs: number): number => Math.floor(atMs * WINDOW_PARTS / windowMs)
  const [latestMs, count] = recent.at(-1) ?? [-Infinity, 0]
  return partOf(latestMs) === partOf(nextMs) ? recent.with(-1, [nextMs, count + 1]) : [...recent, [nextMs, 1]]
}
