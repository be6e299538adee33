// Decides what is wrong with the cluster. Intended states, such as a rollout or a denied connection, are not problems.
import type { Finding, NodeView, ServiceTaskView, ServiceView, StatusView } from '../client.ts'
import { hasLostMajority } from '../majority.ts'
import type { About, ProblemItem, View } from './model.ts'

/** A task that has not failed may take this long to start, or longer during a rollout. */
export const STARTING_MS = 30_000
export const ROLLOUT_STARTING_MS = 300_000
/** A completed rollback is reported for this long. */
export const ROLLBACK_SHOWN_MS = 3_600_000

type Tasks = readonly ServiceTaskView[]

/** @param tasks the newest of each slot first; empty if they were not read */
export function serviceProblems(service: ServiceView, tasks: Tasks, wallMs: number): ProblemItem[] {
  return [taskProblem(service, tasks, wallMs), updateProblem(service, wallMs)].filter(problem => problem !== null)
}

/** The daemon's `restarting` covers every phase of a restart, so the momentary number of tasks must not override it. */
function taskProblem(service: ServiceView, tasks: Tasks, wallMs: number): ProblemItem | null {
  const { completed, job, name: subject, restarting, wanted } = service
  if (restarting === undefined || (job !== undefined && job.failed > 0)) return replicaProblem(service, tasks, wallMs)
  const { last: { error, id, name, node }, loops, othersRunning } = restarting
  const cause = { subject, detail: `${name}: ${error}`, crashed: { id, node } }
  if (loops > 0) return { kind: 'crashLoop', severity: othersRunning === 0 ? 'error' : 'warning', ...cause }
  const lacksOthers = restarting.tasks + othersRunning + completed < wanted
  return (lacksOthers ? replicaProblem(service, tasks, wallMs) : null)
    ?? { kind: 'restarts', severity: 'warning', ...cause }
}

function hasFailed({ state }: ServiceTaskView): boolean {
  return state === 'failed' || state === 'rejected'
}

function replicaProblem(service: ServiceView, tasks: Tasks, wallMs: number): ProblemItem | null {
  const { completed, generation, job, name: subject, running, update, updatedAt, wanted } = service
  const ageMs = (time: string): number => wallMs - Date.parse(time)
  const slots = [
    ...Map.groupBy(tasks.filter(({ iteration }) => iteration === job?.iteration), ({ slot }) => slot).values(),
  ]
  const failureOf = (slot: Tasks) => slot.slice(0, 2).find(task => hasFailed(task) && task.generation === generation)
  const problem = (kind: ProblemItem['kind'], isError: boolean, task?: ServiceTaskView): ProblemItem => ({
    kind,
    subject,
    severity: isError ? 'error' : 'warning',
    detail: task?.error ? `${task.name}: ${task.error}` : '',
    ...task?.state === 'failed' && task.node && { crashed: { id: task.id, node: task.node.name } },
  })
  if (job !== undefined && job.failed > 0) return problem('job', true, tasks.find(hasFailed))
  if (wanted === 0 && service.spec.mode === 'global') {
    return { kind: 'replicas', subject, severity: 'warning', detail: service.spec.task.constraints.join(', ') }
  }
  if (running + completed >= wanted) return null
  const graceMs = update?.state === 'updating' || update?.state === 'rollback_started' ? ROLLOUT_STARTING_MS
    : STARTING_MS
  const isSettled = ageMs(updatedAt) > graceMs
  const vacant = slots.filter(slot =>
    !slot.some(({ desired, isAway, state }) =>
      (state === 'running' && desired === 'running' && !isAway) || (state === 'complete' && job !== undefined)
    )
  )
  const [cause] = vacant.flatMap(slot => {
    const newest = slot[0]!
    // Only a rollout or a job starts tasks long after the service was changed.
    const isLate = isSettled && (ageMs(newest.stateAt) > graceMs || (graceMs === STARTING_MS && job === undefined))
    return failureOf(slot) ?? (newest.isAway || isLate ? newest : [])
  })
  return cause !== undefined || (tasks.length === 0 && isSettled) ? problem('replicas', running === 0, cause) : null
}

function updateProblem({ name: subject, update }: ServiceView, wallMs: number): ProblemItem | null {
  if (update === null) return null
  const { finishedAt, message: detail, state } = update
  if (state === 'paused' || state === 'rollback_paused') return { kind: 'update', subject, severity: 'error', detail }
  // Only the message shows that a completed update left old tasks running.
  if (finishedAt !== null && detail.includes('the new task failed'))
    return { kind: 'update', subject, severity: 'warning', detail }
  const isRecent = finishedAt === null || wallMs - Date.parse(finishedAt) < ROLLBACK_SHOWN_MS
  return state.startsWith('rollback') && isRecent ? { kind: 'rollback', subject, severity: 'warning', detail } : null
}

export function nodeProblems(nodes: readonly NodeView[]): ProblemItem[] {
  return nodes.filter(({ status }) => status !== 'Ready').map(({ address, name, status }) => ({ kind: 'node',
    subject: name, severity: status === 'Restarting' ? 'warning' : 'error', detail: address })
  )
}

export function statusProblems({ cluster, node }: StatusView, { troubles }: Pick<About, 'troubles'>): ProblemItem[] {
  const problems = troubles.map((detail): ProblemItem => ({ kind: 'host', subject: node, severity: 'error', detail }))
  if (cluster === null || !hasLostMajority(cluster)) return problems
  return [{ kind: 'majority', subject: cluster.votersDown?.join(', ') ?? '', severity: 'error', detail: '' },
    ...problems]
}

/** Adds doctor's errors, except those for which `live` has fresher information. */
export function problemItems(live: readonly ProblemItem[], findings: readonly Finding[]): View['problems'] {
  const isCovered = ({ check, text }: Finding): boolean =>
    check === 'services' || check === 'nodes'
    || live.some(({ detail, kind }) => kind === check || (kind === 'host' && text.includes(detail)))
  const found = findings.filter(finding => finding.severity === 'error' && !isCovered(finding))
    .map(({ node, text }): ProblemItem => ({ kind: 'doctor', subject: node, severity: 'error', detail: text }))
  return new Map([...live, ...found].map(problem => [`${problem.kind} ${problem.subject} ${problem.detail}`, problem]))
}
