// A service that is scaled to 0 keeps its exited tasks for their logs. Scaling to 0 is also how users free a volume or an
// image, so those tasks must hold neither.
import { NotFoundError } from '../../../base/errors.ts'
import type { NodeState } from '../../store/node-state.ts'
import { hasEnded } from '../../store/task-phase.ts'
import type { Tasks } from './tasks.ts'

/** The task no longer counts as a user of its named volumes. Anonymous ones are still removed with it. */
export function releaseVolumes({ tasks }: Pick<NodeState, 'tasks'>, id: string): void {
  const task = tasks.get(id)
  if (task === undefined || !hasEnded(task)) return
  tasks.update(task, { mounts: task.mounts.filter(({ isOwn, type }) => type !== 'volume' || isOwn === true) })
}

/** Removes the tasks with these names if all are such history, and otherwise none. */
export async function removeIdleHistory({ link, tasks: records }: Pick<NodeState, 'link' | 'tasks'>,
  tasks: Pick<Tasks, 'remove'>, names: readonly string[]): Promise<void> {
  const users = records.list().filter(({ name }) => names.includes(name))
  const isIdle = users.every(task =>
    hasEnded(task) && link?.records.facts.services.get(task.service?.service ?? '')?.spec.replicas === 0
  )
  if (!isIdle) return
  for (const { id } of users) await tasks.remove(id, true, true, true).catch(ignoreNotFound)
}

/** The service may have removed the task meanwhile. */
function ignoreNotFound(error: unknown): void {
  if (!(error instanceof NotFoundError)) throw error
}
