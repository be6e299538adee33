// Chooses the exited service task that is evicted when a node is at its task limit. Only its local record and files go.
// Its row stays, because restarts, jobs and volume placement depend on it.
import { compareText } from '../../../base/text.ts'
import { slotKey } from '../../../cluster/services/placement/vacancies.ts'
import { ENDED_STATES, taskKey } from '../../../cluster/services/rows.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import type { TaskRecord } from '../../store/task-record.ts'

/** `isReplaced`: its slot has a newer task on this node. */
type Eviction = Readonly<{ task: TaskRecord; isReplaced: boolean }>

/** The task that exited first. The latest task of a slot goes last, because its log shows why the slot is empty. */
export function nextEviction(tasks: readonly TaskRecord[], link: ClusterLink,
  isFinished: (task: TaskRecord) => boolean): Eviction | undefined {
  const newestFirst = tasks.filter(({ service }) => service !== null)
    .sort((a, b) => compareText(b.createdAt, a.createdAt))
  return [...Map.groupBy(newestFirst, ({ service }) => slotKey(service!.service, service!.slot)).values()]
    .flatMap(slot => slot.map((task, n) => ({ task, isReplaced: n > 0 })))
    .filter(({ task }) => isFinished(task) && !isResultNeeded(task, link))
    .sort((a, b) =>
      Number(b.isReplaced) - Number(a.isReplaced) || compareText(a.task.finishedAt ?? '', b.task.finishedAt ?? '')
    )[0]
}

/** Until a row has the result, only the record keeps a completed task from running again. */
function isResultNeeded({ claim, service }: TaskRecord, { nodeId, records, restoredTasks }: ClusterLink): boolean {
  const row = records.tasks.get(taskKey(nodeId, service!.taskId)) ?? restoredTasks.get(service!.taskId)
  return row === undefined ? claim?.isJob === true : !ENDED_STATES.includes(row.state)
}
