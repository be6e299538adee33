// Services that do not run as specified, with the errors of their tasks.
import { plural } from '../../../../base/text.ts'
import { CRASH_LOOP_WINDOW_MS } from '../../../../cluster/services/crashes.ts'
import type { ServiceTaskView, ServiceView } from '../../../orchestrator/services/views.ts'
import { type Check, described, findingsOf, IN_NO_CLUSTER, NAME_IN_USE, type Problem } from '../check.ts'

const NAME = 'services'
/** How long a starting task has before it counts as missing. */
const BEGINNING_MS = 30_000
/** How long an update may make no progress, beyond the waits that its service specifies. */
const STALLED_MS = 60_000
/** These may last for as long as an image pull, a start period or a connection. */
const BUSY_STATES: readonly ServiceTaskView['state'][] = ['preparing', 'starting', 'draining']
/** How many reasons are reported; the suggested command shows all. */
const FAULTS_MAX = 3

export const services: Check = {
  ...described(NAME),
  run: async parts => {
    const { clock, services: control, state } = parts
    if (state.link === null) return IN_NO_CLUSTER
    if (parts.cluster.view()?.nameHolder !== undefined) return NAME_IN_USE
    return findingsOf(NAME, parts, control.list().flatMap(service =>
      serviceProblems(service, control.tasks(service.id), clock.wallMs())))
  },
}

/** @param tasks by slot, the newest of each first */
export function serviceProblems(service: ServiceView, tasks: readonly ServiceTaskView[], wallMs: number): Problem[] {
  const { name, restarting, running, update } = service
  const loops = restarting === undefined || restarting.loops === 0 ? [] : [crashLoop(name, restarting)]
  if (update?.state === 'paused' || update?.state === 'rollback_paused') {
    return [{ ...severityWith(running), text: `the update of service ${name} is paused: ${update.message}`,
      mend: `tapmesh service rollback ${name}\n`
        + `if the cause is gone, replace all its tasks instead: tapmesh service update --force ${name}` }, ...loops]
  }
  if (restarting === undefined || loops.length === 0) {
    return [...missingTasks(service, tasks, wallMs), ...stalledUpdate(service, tasks, wallMs)]
  }
  const lacksOthers = restarting.tasks + restarting.othersRunning + service.completed < service.wanted
  const others = [...Map.groupBy(tasks, ({ slot }) => slot).values()]
    .filter(history => !history.some(hasCrashed)).flat()
  return [...loops, ...lacksOthers ? missingTasks(service, others, wallMs) : []]
}

function stalledUpdate({ name, spec, update }: ServiceView, tasks: readonly ServiceTaskView[], wallMs: number,
): Problem[] {
  if (update?.state !== 'updating' && update?.state !== 'rollback_started') return []
  if (tasks.some(({ isAway, state }) => !isAway && BUSY_STATES.includes(state))) return []
  const old = tasks.filter(({ generation, state }) => state === 'running' && generation < update.generation)
  const { delayMs, monitorMs } = update.state === 'updating' ? spec.update : spec.rollback
  const lastChangeMs = tasks.filter(({ state }) => state !== 'pending')
    .reduce((last, { stateAt }) => Math.max(last, Date.parse(stateAt)), Date.parse(update.startedAt))
  const stillMs = wallMs - lastChangeMs
  if (old.length === 0 || stillMs <= STALLED_MS + delayMs + monitorMs + spec.task.stopGraceMs) return []
  return [{
    severity: 'warning',
    text: `the update of service ${name} has made no progress for ${Math.round(stillMs / 1000)} s, `
      + `with ${plural(old.length, 'old task')} left: ${update.message}`,
    mend: `tapmesh service ps ${name}   # shows which tasks wait; first fix any problem of their nodes`,
  }]
}

function severityWith(running: number): Pick<Problem, 'severity'> {
  return running > 0 ? { severity: 'warning' } : {}
}

/** A task that was lost with its node, could not start, or was stopped has not crashed. */
function hasCrashed({ exitCode, state }: ServiceTaskView): boolean {
  return state === 'failed' && exitCode !== null
}

function logsAdvice(service: string): string {
  return `tapmesh service logs --tail 20 ${service}   # shows the output of the failed tasks`
}

function crashLoop(name: string, restarting: NonNullable<ServiceView['restarting']>): Problem {
  const { failures, last, loops, othersRunning } = restarting
  const others = loops === 1 ? '' : `, and so did ${plural(loops - 1, 'other task')}`
  return { ...severityWith(othersRunning), mend: logsAdvice(name),
    text: `service ${name} keeps restarting: ${last.name} failed at least ${failures} times in the last `
      + `${CRASH_LOOP_WINDOW_MS / 60_000} minutes${others}; last error on ${last.node}: ${last.error}` }
}

function missingTasks(service: ServiceView, tasks: readonly ServiceTaskView[], wallMs: number,
): Problem[] {
  const { completed, job, name, running, wanted } = service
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
    // A task that has not failed may still be starting.
    if (failed === undefined && !(isOld(all[0]!.stateAt) && isOld(service.updatedAt))) return []
    const isCrash = told !== undefined && hasCrashed(told)
    const why = told?.error || (failed === undefined ? all[0]!.state : `exit code ${failed.exitCode ?? 'unknown'}`)
    // If a task does not start, the cause is often on its node.
    const node = (told ?? failed ?? all[0]!).node?.name
    return [{ name: all[0]!.name, isCrash, why,
      place: isCrash || node === undefined || why.includes(node) ? '' : ` (on ${node})` }]
  })
  const status = job === undefined ? `service ${name} has ${running}/${wanted} tasks running`
    : `job ${name} has ${completed}/${job.total} tasks completed`
  return faults.length === 0 ? [] : [{ ...severityWith(running),
    text: `${status}; ${[...Map.groupBy(faults, ({ why }) => why)]
      .slice(0, FAULTS_MAX).map(([why, same]) => `${same[0]!.name}: ${why}${same[0]!.place}`).join('; ')}`,
    mend: [
      ...faults.some(({ isCrash }) => isCrash) ? [logsAdvice(name)] : [],
      `tapmesh service ps ${name}   # fix the errors shown, for example with: tapmesh service update ${name}`,
    ].join('\n') }]
}
