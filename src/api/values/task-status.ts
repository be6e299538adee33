// The status of a task, as `docker ps` shows that of a container.
import type { TaskView } from '../client.ts'
import { cut, elapsedText } from './text.ts'

const ERROR_LENGTH_MAX = 60

/** "Up 5 seconds", "Exited (0) 3 minutes ago"; a reason is cut unless it is to be whole. */
export function taskStatus(task: TaskView, nowMs: number, isWhole = false): string {
  const { state, error, exitCode, startedAt, finishedAt, createdAt } = task
  const lengthMax = isWhole ? Infinity : ERROR_LENGTH_MAX
  const since = (moment: string | null) => elapsedText(moment ?? createdAt, nowMs)
  if (task.paused === true) return `Up ${since(startedAt)} (Paused)`
  if (task.restarting === true) return `Restarting (${exitCode}) ${since(finishedAt)} ago`
  if (state === 'exited' && startedAt === null && finishedAt === null) return 'Created'
  switch (state) {
    case 'created':
      return task.command.length > 0 ? 'Created' : `Up ${since(createdAt)} (no process)`
    case 'running': return `Up ${since(startedAt)}${healthText(task)}`
    case 'stopping': return `Up ${since(startedAt)} (stopping)`
    case 'exited': return cut(`Exited (${exitCode ?? '?'}) ${since(finishedAt)} ago`
      + (error == null ? '' : `: ${error}`), lengthMax)
    case 'failed': return cut(`Failed: ${error ?? 'reason unknown'}`, lengthMax)
  }
}

/** " (healthy)", " (health: starting)", as Docker has it. */
function healthText({ health }: TaskView): string {
  if (health == null) return ''
  return health.status === 'starting' ? ' (health: starting)' : ` (${health.status})`
}
