// Applies the restart policy and `--rm` of containers that have exited. Both follow from the record alone, so they also
// apply to an exit that no daemon saw, as in a reboot.
import type { Cancel } from '../../../base/clock.ts'
import { messageOf } from '../../../base/errors.ts'
import { Turns } from '../../../base/turns.ts'
import type { Needs } from '../../network/parts.ts'
import { awaitsOwner, namedByGuest } from '../../store/network-owner.ts'
import { hasEnded, phaseOf } from '../../store/task-phase.ts'
import { type TaskRecord } from '../../store/task-record.ts'
import type { TasksUnit } from '../tasks/tasks-unit.ts'
import { STARTS_AT_ONCE } from '../tasks/tasks.ts'
import type { Containers } from './containers.ts'

/** As in Docker, the delay doubles with each restart, and starts over after a run of STABLE_MS. */
const RESTART_DELAY_MS_MIN = 100
const RESTART_DELAY_MS_MAX = 60_000
const STABLE_MS = 10_000

type Parts =
  & Needs<'clock' | 'log' | 'state'>
  & Readonly<{
    containers: Pick<Containers, 'autoRemove' | 'bootId' | 'restartByPolicy'>
    unit: Pick<TasksUnit, 'acceptsTasks'>
  }>

export class ContainerSupervisor {
  readonly #parts: Parts
  readonly #starts = new Turns(STARTS_AT_ONCE)
  readonly #timers = new Map<string, Cancel>()
  /** The last delay of each container. */
  readonly #delaysMs = new WeakMap<TaskRecord, number>()
  #unwatch: Cancel | undefined
  #isStopped = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Call it when the tasks are restored. */
  start(): void {
    const { containers: { bootId }, state: { tasks } } = this.#parts
    for (const task of tasks.list()) tasks.advance(task, { type: 'boot', bootId })
    this.#unwatch = tasks.watch((id, task, before) => {
      if (task === undefined || phaseOf(task) !== 'restarting') this.#cancel(id)
      if (task !== undefined && before !== undefined && phaseOf(before) === 'starting' && phaseOf(task) === 'running') {
        this.#hurryGuestsOf(task)
      }
      if (task?.container === undefined) return
      if (task.container.isStopped) this.#delaysMs.delete(task)
      if (hasEnded(task) && (before === undefined || !hasEnded(before))) this.#exited(task, before)
    })
  }

  stop(): void {
    this.#unwatch?.()
    this.#isStopped = true
    for (const id of this.#timers.keys()) this.#cancel(id)
  }

  #exited(task: TaskRecord, before: TaskRecord | undefined): void {
    const { containers, log } = this.#parts
    const ranMs = Date.parse(task.finishedAt ?? '') - Date.parse(task.startedAt ?? '')
    if ((before === undefined || phaseOf(before) !== 'starting') && ranMs >= STABLE_MS) this.#delaysMs.delete(task)
    this.#schedule(task)
    if (!task.container!.autoRemove || task.startedAt === null) return
    containers.autoRemove(task).catch(err => log.warn({ task: task.name, err }, 'failed to remove exited container'))
  }

  /** The guests that wait for their restart can succeed now, however long their delay has become. */
  #hurryGuestsOf(owner: TaskRecord): void {
    const { tasks } = this.#parts.state
    const waiting = [...this.#timers.keys()].flatMap(id => tasks.get(id) ?? [])
    for (const guest of waiting.filter(one => namedByGuest(tasks, one) === owner)) {
      this.#cancel(guest.id)
      this.#delaysMs.delete(guest)
      this.#schedule(guest)
    }
  }

  #schedule(task: TaskRecord): void {
    const { clock, state } = this.#parts
    if (this.#isStopped || !state.tasks.has(task) || phaseOf(task) !== 'restarting' || this.#timers.has(task.id)) return
    const delayMs = Math.min(Math.max(2 * (this.#delaysMs.get(task) ?? 0), RESTART_DELAY_MS_MIN), RESTART_DELAY_MS_MAX)
    this.#delaysMs.set(task, delayMs)
    this.#timers.set(task.id, clock.after(delayMs, () => {
      this.#timers.delete(task.id)
      void this.#starts.run(() => this.#restart(task))
    }))
  }

  /** A failed start is tried again: after a reboot, a network or a file server may not be ready yet. */
  async #restart(task: TaskRecord): Promise<void> {
    const { containers, log, state, unit } = this.#parts
    try {
      if (!this.#isStopped && unit.acceptsTasks && !awaitsOwner(state.tasks, task))
        await containers.restartByPolicy(task)
    } catch (err) {
      if (this.#isStopped || task.container!.isStopped) return
      log.warn({ task: task.name, err }, 'failed to restart container')
      state.tasks.update(task, { error: messageOf(err) })
    }
    this.#schedule(task)
  }

  #cancel(id: string): void {
    this.#timers.get(id)?.()
    this.#timers.delete(id)
  }
}
