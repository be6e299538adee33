// The tasks of this node. Their phases change only through advance(), which also reports the events of each change.
import { NamedTable, type StateWriter } from './table.ts'
import { type TaskAction, type TaskEvent, type TaskPatch, transition } from './task-phase.ts'
import type { TaskRecord } from './task-record.ts'

export class TaskTable extends NamedTable<TaskRecord> {
  /** Called after the record has changed. */
  onAction: (task: TaskRecord, action: TaskAction) => void = () => {}

  constructor(writer: StateWriter, stored: readonly TaskRecord[]) {
    super('task', writer, stored)
  }

  /**
   * @param isSure apply a request even if the disk refuses it
   * @returns whether the event has an effect in the task's phase
   * @throws if a request cannot be stored; nothing has changed then
   */
  advance(task: TaskRecord, event: TaskEvent, isSure = false): boolean {
    const next = transition(task, event)
    if (next === null) return false
    try {
      if (next.isRequest === true) super.commit(task, next.patch)
      else super.update(task, next.patch)
    } catch (error) {
      if (!isSure) throw error
      super.update(task, next.patch, true)
    }
    if (this.has(task)) { for (const action of next.actions ?? []) this.onAction(task, action) }
    return true
  }

  override commit(task: TaskRecord, patch: TaskPatch): void {
    super.commit(task, patch)
  }

  override update(task: TaskRecord, patch: TaskPatch, isLasting?: true): void {
    super.update(task, patch, isLasting)
  }
}
