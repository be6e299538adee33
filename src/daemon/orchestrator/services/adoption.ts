// What a node does with its tasks after it has lost or restored its tables. It starts and stops none until it has them. A
// task with a volume keeps running although its row is lost, and the task of a job keeps its result: such a row is
// rebuilt from the claim that the task's record holds.
import { isJob } from '../../../cluster/services/jobs.ts'
import type { StartOrder } from '../../../cluster/services/orders.ts'
import { volumeOf } from '../../../cluster/services/placement/volume-homes.ts'
import { tombstoneKey } from '../../../cluster/services/removals.ts'
import { ENDED_STATES, taskKey } from '../../../cluster/services/rows.ts'
import type { Needs } from '../../network/parts.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { timeoutMsOf } from '../../store/replica/state.ts'
import type { TaskRecord } from '../../store/state.ts'
import { hasEnded } from '../../store/task-phase.ts'

/** What the record of a new task of a job or with a named volume keeps of its row. */
export function claimOf(link: ClusterLink, { service, slot, task }: StartOrder): TaskRecord['claim'] {
  const row = link.records.tasks.get(taskKey(link.nodeId, task))
  if (row === undefined || !(isJob(service) || volumeOf(service.spec, slot) !== null)) return undefined
  const { attempt, generation, side, template, term } = row
  return { generation, side, template, term, ...isJob(service) && { attempt, isJob: true } }
}

export class Adoption {
  #untilMs: number | undefined

  /**
   * Adds the lost rows to `link.restoredTasks`. While the tables are too old to judge the tasks by, it returns false:
   * a service that is missing would count as removed.
   */
  restoreRows(link: ClusterLink, { clock, state }: Needs<'clock' | 'state'>): boolean {
    link.records.absentTasks.clear()
    if (!link.replica.may('run tasks')) {
      const present = new Set(state.tasks.list().filter(task => !hasEnded(task)).map(task => task.service?.taskId))
      for (const [id, row] of link.replica.state === 'restored' ? link.restoredTasks : []) {
        if (!ENDED_STATES.includes(row.state) && !present.has(id)) link.records.absentTasks.add(id)
      }
      return false
    }
    const { rows, services } = link.records.facts
    const orphans = state.tasks.list().filter(
      task =>
        task.claim !== undefined && (task.claim.isJob === true || !hasEnded(task))
        && !link.restoredTasks.has(task.service!.taskId),
    )
    if (orphans.length === 0) return true
    this.#untilMs ??= clock.nowMs() + timeoutMsOf('adopt tasks')
    const isKnown = orphans.every(({ service }) =>
      services.has(service!.service) || rows.has(tombstoneKey(service!.service))
    )
    const mayAdopt = link.replica.may('adopt tasks') && isKnown
    if (!mayAdopt && clock.nowMs() < this.#untilMs) return false
    for (const task of orphans) {
      const { service, slot, taskId } = task.service!
      const createdAt = Date.parse(task.createdAt)
      link.restoredTasks.set(taskId, {
        attempt: 0,
        ...task.claim!,
        service,
        slot,
        desired: 'running',
        state: 'starting',
        error: '',
        exitCode: null,
        container: task.id,
        createdAt,
        claimedAt: createdAt,
        stateAt: clock.wallMs(),
      })
    }
    return true
  }
}
