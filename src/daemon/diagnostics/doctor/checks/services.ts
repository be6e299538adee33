// Services that do not run as they are wanted, with what their tasks say.
import type { ServiceTaskView, ServiceView } from '../../../orchestrator/services/views.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, type Problem } from '../check.ts'

const NAME = 'services'
/** What begins has so long before it counts as missing. */
const BEGINNING_MS = 30_000
/** Reasons that are told; the command has all of them. */
const FAULTS_MAX = 3

export const services: Check = {
  ...described(NAME),
  run: async parts => {
    const { clock, services: control, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    return findingsOf(NAME, parts, control.list().flatMap(service =>
      missingTasks(service, service.running + service.completed < service.wanted || service.update !== null
        ? control.tasks(service.id) : [], clock.wallMs())))
  },
}

/** @param tasks by slot, the newest of each first */
export function missingTasks(service: ServiceView, tasks: readonly ServiceTaskView[], wallMs: number,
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
    return [{ name: all[0]!.name,
      why: told?.error || (failed === undefined ? all[0]!.state : `exit code ${failed.exitCode ?? 'unknown'}`) }]
  })
  const status = job === undefined ? `service ${name} has ${running}/${wanted} tasks running`
    : `job ${name} has ${completed}/${job.total} tasks completed`
  return faults.length === 0 ? [] : [{ ...degraded,
    text: `${status}; ${[...Map.groupBy(faults, ({ why }) => why)]
      .slice(0, FAULTS_MAX).map(([why, same]) => `${same[0]!.name}: ${why}`).join('; ')}`,
    mend: `tapmesh service ps ${name}   # fix the errors shown, for example with: tapmesh service update ${name}` }]
}
