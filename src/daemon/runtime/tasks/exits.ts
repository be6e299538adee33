// Watches for the exits of tasks. A process can exit at any time; cleaning up after it is a change like any other, so
// it waits for its turn and finds nothing half-done.
import type { Log } from '../../../base/log.ts'
import { Turns } from '../../../base/turns.ts'
import type { Exclusive } from '../../common/exclusive.ts'
import type { TaskRecord } from '../../store/state.ts'

type Task = Pick<TaskRecord, 'id' | 'name' | 'service'>

export class ExitWatcher {
  readonly #changes: Exclusive
  readonly #log: Log
  readonly #settled = new Map<string, Promise<void>>()
  // Separate, so that a standalone task does not wait for the removal of a large service.
  readonly #standalone = new Turns(1)
  readonly #ofServices = new Turns(1)

  constructor(changes: Exclusive, log: Log) {
    this.#changes = changes
    this.#log = log
  }

  /**
   * @param ended  settles when the task's process has ended
   * @param finish the change that follows. A daemon that stops skips it: the next one finds that the process has ended.
   */
  watch(task: Task, ended: Promise<unknown>, finish: () => Promise<void>): void {
    this.#settled.set(task.id, ended.then(() => this.cleanUp(task, finish)).catch(error => {
      if (!this.#changes.isClosed) this.#log.error({ task: task.name, err: error }, 'failed to clean up exited task')
    }).finally(() => this.#settled.delete(task.id)))
  }

  /** Hundreds of tasks can end together, so their changes enter the queue one at a time. */
  cleanUp({ service }: Task, change: () => Promise<void>): Promise<void> {
    return (service === null ? this.#standalone : this.#ofServices).run(() => this.#changes.runSurely(change))
  }

  /**
   * Settles when the process of this task has ended and that is recorded; undefined when that is so already, or
   * there never was one. A change must not wait for it.
   */
  of(task: Pick<Task, 'id'>): Promise<void> | undefined {
    return this.#settled.get(task.id)
  }
}
