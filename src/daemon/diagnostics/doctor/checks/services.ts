// Services that do not run as they are wanted, with what their tasks say.
import { plural } from '../../../../base/text.ts'
import type { ServiceTaskView, ServiceView } from '../../../orchestrator/services/views.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'services'
/** What begins has so long before it counts as missing. */
const BEGINNING_MS = 30_000
/** Reasons that are told; the command has all of them. */
const FAULTS_MAX = 3
/** A slot is in a crash loop if its process has failed this often in this time. The history keeps five tasks. */
export const CRASH_LOOP_FAILURES = 3
export const CRASH_LOOP_WINDOW_MS = 600_000
/** The loop is over when the next task has run this long, and twice as long as any that failed. */
const RECOVERED_MS = 60_000

export const services: Check = {
  ...described(NAME),
  run: async parts => {
    const { clock, services: control, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    return findingsOf(NAME, parts, control.list().flatMap(service =>
      serviceProblems(service, control.tasks(service.id), clock.wallMs())))
  },
}

/** @param tasks by slot, the newest of each first */
export function serviceProblems(service: ServiceView, tasks: readonly ServiceTaskView[], wallMs: number): Problem[] {
  const missing = missingTasks(service, tasks, wallMs)
  return missing.length > 0 ? missing : crashLoops(service, tasks, wallMs)
}

/** A task that was lost with its node, could not start, or was stopped has not crashed. */
function hasCrashed({ exitCode, state }: ServiceTaskView): boolean {
  return state === 'failed' && exitCode !== null
}

function logsAdvice(service: string): string {
  return `tapmesh service logs --tail 20 ${service}   # shows the output of the failed tasks`
}

/** Slots that have a task at the moment, but keep failing. */
function crashLoops({ name }: ServiceView, tasks: readonly ServiceTaskView[], wallMs: number): Problem[] {
  const loops = [...Map.groupBy(tasks, ({ slot }) => slot).values()].map(slot => recentCrashes(slot, wallMs))
    .filter(crashes => crashes.length >= CRASH_LOOP_FAILURES)
  if (loops.length === 0) return []
  const crashes = loops[0]!
  const { error, name: task } = crashes[0]!
  const others = loops.length === 1 ? '' : `, and so did ${plural(loops.length - 1, 'other task')}`
  return [{ severity: 'warning', mend: logsAdvice(name),
    text: `service ${name} keeps restarting: ${task} failed at least ${crashes.length} times in the last `
      + `${CRASH_LOOP_WINDOW_MS / 60_000} minutes${others}; last error: ${error}` }]
}

/** None if the slot has been updated since, has finished, or has recovered. */
function recentCrashes(slot: readonly ServiceTaskView[], wallMs: number): ServiceTaskView[] {
  const newest = slot[0]!
  const ageMs = ({ stateAt }: ServiceTaskView): number => wallMs - Date.parse(stateAt)
  const crashes = slot.filter(task =>
    hasCrashed(task) && task.generation === newest.generation && ageMs(task) <= CRASH_LOOP_WINDOW_MS)
  const lifetimesMs = crashes.map(({ createdAt, stateAt }) => Date.parse(stateAt) - Date.parse(createdAt))
  const hasRecovered = newest.state === 'running' && ageMs(newest) > Math.max(RECOVERED_MS, 2 * Math.max(...lifetimesMs))
  return hasRecovered || newest.state === 'complete' ? [] : crashes
}

function missingTasks(service: ServiceView, tasks: readonly ServiceTaskView[], wallMs: number,
): Problem[] {
  const { completed, job, name, running, update, wanted } = service
  const degraded: Pick<Problem, 'severity'> = running > 0 ? { severity: 'warning' } : {}
  if (update?.state === 'paused' || update?.state === 'rollback_paused') {
    return [{ ...degraded, text: `the update of service ${name} is paused: ${update.message}`,
      mend: `tapmesh service rollback ${name}` }]
  }
  if (running + completed >= wanted) return []
  const isOld = (since: string): boolean => wallMs - Date.parse(since) > BEGINNING_MS
  const current = tasks.filter(({ iteration }) => iteration === job?.iteration)
  const slots = [...Map.groupBy(current, ({ slot }) => slot).values()].filter(all => !all.some(({ desired, state }) =>
    (state === 'running' && desired === 'running') || (state === 'complete' && job !== undefined)))
  const faults = slots.flatMap(all => {
    const failed = all.find(({ error, state }) => state === 'failed' || state === 'rejected' || (state === 'complete' && error !== ''))
    // Why a slot waits now matters more than a failure that may have been repaired.
    const told = all.find(({ error, state }) => state === 'pending' && error !== '') ?? failed
      ?? all.find(({ error }) => error !== '')
    // What has not failed may only have begun.
    if (failed === undefined && !(isOld(all[0]!.stateAt) && isOld(service.updatedAt))) return []
    return [{ name: all[0]!.name, isCrash: told !== undefined && hasCrashed(told),
      why: told?.error || (failed === undefined ? all[0]!.state : `exit code ${failed.exitCode ?? 'unknown'}`) }]
  })
  const status = job === undefined ? `service ${name} has ${running}/${wanted} tasks running`
    : `job ${name} has ${completed}/${job.total} tasks completed`
  return faults.length === 0 ? [] : [{ ...degraded,
    text: `${status}; ${[...Map.groupBy(faults, ({ why }) => why)]
      .slice(0, FAULTS_MAX).map(([why, same]) => `${same[0]!.name}: ${why}`).join('; ')}`,
    mend: [
      ...faults.some(({ isCrash }) => isCrash) ? [logsAdvice(name)] : [],
      `tapmesh service ps ${name}   # fix the errors shown, for example with: tapmesh service update ${name}`,
    ].join('\n') }]
}
