// The status of a task as Docker names that of a container. Every list, filter and count derives it here from the phase.
import type { TaskView } from '../client.ts'
import { cut, elapsedText } from './text.ts'

const ERROR_LENGTH_MAX = 60

export const STATUSES = ['created', 'restarting', 'running', 'removing', 'paused', 'exited', 'dead'] as const
export type Status = typeof STATUSES[number]
type Phase = NonNullable<TaskView['phase']>

/** The daemon of an earlier release sends no phase. */
export function phaseIn({ command, paused, phase, restarting, state }: TaskView): Phase {
  if (phase !== undefined) return phase
  if (paused === true || restarting === true) return paused === true ? 'paused' : 'restarting'
  if (state === 'created') return command.length === 0 ? 'running' : 'starting'
  return state === 'failed' ? 'exited' : state
}

export function statusOf(task: TaskView): Status {
  const phase = phaseIn(task)
  switch (phase) {
    case 'creating':
    case 'idle':
      return 'created'
    case 'starting':
      return task.finishedAt === null ? 'created' : 'restarting'
    case 'stopping':
      return 'running'
    default:
      return phase
  }
}

/** To Docker, a paused or restarting container is running too. */
export const isRunning = (task: TaskView): boolean => ['running', 'paused', 'restarting'].includes(statusOf(task))

/** tapmesh's own commands and metrics have one more status than Docker. */
export const ownStatusOf = (task: TaskView): Status | 'stopping' =>
  phaseIn(task) === 'stopping' ? 'stopping' : statusOf(task)

/** The fields of `docker info`. */
export function taskCounts(
  tasks: readonly TaskView[],
): Record<`Containers${'' | 'Running' | 'Paused' | 'Stopped'}`, number> {
  const { paused = [], running = [] } = Object.groupBy(tasks, statusOf)
  return { Containers: tasks.length, ContainersRunning: running.length, ContainersPaused: paused.length,
    ContainersStopped: tasks.length - running.length - paused.length }
}

/** "Up 5 seconds", "Exited (0) 3 minutes ago". A reason is shortened unless `isWhole` is set. */
export function statusText(task: TaskView, nowMs: number, isWhole = false): string {
  const { createdAt, error, exitCode, finishedAt, startedAt } = task
  const lengthMax = isWhole ? Infinity : ERROR_LENGTH_MAX
  const since = (moment: string | null): string => elapsedText(moment ?? createdAt, nowMs)
  if (task.state === 'failed') return cut(`Failed: ${error ?? 'reason unknown'}`, lengthMax)
  switch (ownStatusOf(task)) {
    case 'created':
      return 'Created'
    case 'running':
      return `Up ${since(startedAt)}${task.command.length === 0 ? ' (no process)' : healthText(task)}`
    case 'paused':
      return `Up ${since(startedAt)} (Paused)`
    case 'stopping':
      return `Up ${since(startedAt)} (stopping)`
    case 'restarting':
      return `Restarting (${exitCode ?? 0}) ${since(finishedAt)} ago`
    case 'removing':
      return 'Removal In Progress'
    default:
      return cut(`Exited (${exitCode ?? '?'}) ${since(finishedAt)} ago${error == null ? '' : `: ${error}`}`, lengthMax)
  }
}

/** " (healthy)" or " (health: starting)", as in Docker. */
function healthText({ health }: TaskView): string {
  if (health == null) return ''
  return health.status === 'starting' ? ' (health: starting)' : ` (${health.status})`
}
