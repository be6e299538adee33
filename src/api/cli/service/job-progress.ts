// The progress of a job's current iteration, and whether it has ended.
import { plural } from '../../../base/text.ts'
import type { ServiceTaskView, ServiceView } from '../../client.ts'
import { shortId } from '../../values/text.ts'
import { type Bar, barOf, BARS_MAX, causeText, FAILURES_MAX, type Progress, STEPS } from './progress.ts'

/** As in Docker, a task that the restart policy retries is waited for, unless it cannot even be started. */
export function jobProgressOf(service: ServiceView, tasks: readonly ServiceTaskView[]): Progress {
  const { completed, generation, job, running, spec, wanted } = service
  const { failed, total } = job!
  const bySlot = Map.groupBy(tasks.filter(task => task.generation === generation), task => task.slot)
  const open = [...bySlot.values()].filter(own => !own.some(isComplete))
  const bars = total > BARS_MAX ? []
    : spec.mode === 'global-job' ? [...bySlot].map(([slot, own]) => jobBar(service, shortId(slot), own))
      : Array.from({ length: total }, (_, n) => jobBar(service, `${n + 1}/${total}`, bySlot.get(String(n + 1)) ?? []))
  const refused = open.find(own => own.filter(({ id }) => id !== '').slice(0, FAILURES_MAX)
    .filter(({ state }) => state === 'rejected').length === FAILURES_MAX)
  const pending = open.map(([newest]) => newest!).find(({ error, state }) => state === 'pending' && error !== '')
  const hasEnded = failed > 0 && completed + failed === wanted
  const failedTask = (hasEnded ? open.flat() : running > 0 ? undefined : refused)
    ?.find(({ state }) => state === 'failed' || state === 'rejected')
  return {
    overall: `${completed} out of ${total} complete${failed === 0 ? '' : `, ${failed} failed`}`,
    bars,
    isThere: completed === total,
    failure: hasEnded
      ? `${failed} of ${plural(total, 'task')} failed${causeText(failedTask)}`
      : refused === undefined || running > 0 ? null : `a task cannot be started${causeText(failedTask)}`,
    ...failedTask && { failedTask },
    waiting: pending === undefined || running > 0 ? '' : `${pending.name}: ${pending.error}`,
  }
}

const isComplete = ({ state }: ServiceTaskView): boolean => state === 'complete'

function jobBar(service: ServiceView, label: string, tasks: readonly ServiceTaskView[]): Bar {
  return tasks.some(isComplete) ? { label, text: 'complete ', step: STEPS } : barOf(service, { name: '', label, tasks })
}
