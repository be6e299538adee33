// The daemon's side of tapmesh-tasks.service. They share the unit's runtime directory:
//
//   active    exists while the unit is running, and not yet stopping. Tasks start only then: systemd resets the
//             controllers of the cgroup when it starts the unit, and nothing would stop a task that started after it.
//   ID.json   how to stop a running task. stop-all.ts reads these, so that it needs no daemon.
import { existsSync, rmSync } from 'node:fs'
import { replaceUnsynced } from '../../../base/atomic-files.ts'
import type { Clock } from '../../../base/clock.ts'
import { ConflictError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { until } from '../../../base/until.ts'
import { makeDirectory } from '../../../kernel/directory.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { Home } from './processes.ts'

/** tapmesh.service sets it to the directory. */
export const UNIT_DIRECTORY_VARIABLE = 'TAPMESH_TASKS_UNIT_DIRECTORY'
/** How long `run` waits for the unit, which systemd starts just after the daemon. */
export const UNIT_WAIT_MS = 10_000
const POLL_MS = 50

export type StopOrder = Pick<TaskRecord, 'id' | 'name' | 'pid' | 'pidStart' | 'stopGraceMs' | 'stopSignal' | 'tty'>
  & Readonly<{
    home: Home
    /** The daemon has started to stop the task. */
    isSignaled: boolean
  }>

/** An empty file that marks a task as stopped by the unit. It is in the task's directory to survive a reboot. */
export const interruptedPath = (taskDirectory: string): string => `${taskDirectory}/interrupted`

export class TasksUnit {
  readonly #log: Log
  readonly #directory: string
  #wasActive = true

  /** @param directory empty: there is no such unit */
  constructor(log: Log, directory = process.env[UNIT_DIRECTORY_VARIABLE] ?? '') {
    this.#log = log
    this.#directory = directory
  }

  get acceptsTasks(): boolean {
    const isActive = this.#directory === '' || existsSync(`${this.#directory}/active`)
    if (this.#wasActive && !isActive) this.#log.info('no task starts until tapmesh-tasks.service is running')
    return this.#wasActive = isActive
  }

  /** Settles when the unit accepts tasks, or after UNIT_WAIT_MS. */
  async waitForStart(clock: Clock): Promise<void> {
    await until(clock, () => this.acceptsTasks, { pollMs: POLL_MS, timeoutMs: UNIT_WAIT_MS })
  }

  /** @throws ConflictError unless the unit accepts tasks */
  check({ name }: Pick<TaskRecord, 'name'>): void {
    if (this.acceptsTasks) return
    throw new ConflictError(`cannot start task "${name}": tapmesh-tasks.service is not running; unless the host is `
      + 'shutting down, run `systemctl start tapmesh-tasks`', { task: name })
  }

  /** Records how to stop a task that is running. */
  register({ id, name, pid, pidStart, stopGraceMs, stopSignal, tty }: TaskRecord, home: Home,
    isSignaled = false): void {
    if (this.#directory === '') return
    const order: StopOrder = { id, name, pid, pidStart, stopGraceMs, stopSignal, tty, home, isSignaled }
    try {
      makeDirectory(this.#directory, 0o700)
      replaceUnsynced(this.#directory, { name: `${id}.json`, text: JSON.stringify(order), mode: 0o600 })
    } catch (err) {
      this.#log.error({ task: name, err }, 'failed to record the stop signal; the task will get SIGTERM at shutdown')
    }
  }

  unregister({ id }: Pick<TaskRecord, 'id'>): void {
    if (this.#directory !== '') rmSync(`${this.#directory}/${id}.json`, { force: true })
  }
}
