// Finds the tasks that a guest depends on. A guest is a task with `--network container:NAME`.
import { ConflictError, NotFoundError } from '../../base/errors.ts'
import { phaseOf } from './task-phase.ts'
import type { TaskRecord } from './task-record.ts'
import type { TaskTable } from './task-table.ts'

/** The task whose interfaces `task` uses: itself, unless it is a guest whose owner still has them. */
export function networkOwnerOf(tasks: Pick<TaskTable, 'get'>, task: TaskRecord): TaskRecord {
  return task.netnsOwner === undefined ? task : tasks.get(task.netnsOwner) ?? task
}

/** The task that a guest names, which may be a guest too; undefined if it does not exist. */
export function namedByGuest(tasks: TaskTable, { networkContainer }: Pick<TaskRecord, 'networkContainer'>): TaskRecord
  | undefined {
  try {
    return networkContainer === undefined ? undefined : tasks.find(networkContainer)
  } catch (error) {
    if (error instanceof NotFoundError || error instanceof ConflictError) return undefined
    throw error
  }
}

/** Whether the task that a guest names is about to run, so that the guest's restart policy waits for it. */
export function awaitsOwner(tasks: TaskTable, guest: TaskRecord): boolean {
  const target = namedByGuest(tasks, guest)
  return target !== undefined && target !== guest && ['starting', 'restarting'].includes(phaseOf(target))
}

/** Whether processes of several tasks may be in its network namespace, which then does not identify them. */
export const sharesNetns = ({ guests, networkContainer }: TaskRecord): boolean =>
  (guests ?? networkContainer) !== undefined
