// The terminals, pipes and logs of all tasks.
import { existsSync } from 'node:fs'
import type { Clock } from '../../../base/clock.ts'
import { ConflictError } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { logLimitsOf, noLogsError } from '../../../cluster/services/spec/log-options.ts'
import { closeDescriptor } from '../../../kernel/descriptor.ts'
import { isProcess } from '../../../kernel/process/processes.ts'
import type { Streams } from '../../../kernel/process/spawn.ts'
import { resizeBelow, type WindowSize } from '../../../kernel/process/terminal.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { TaskTable } from '../../store/task-table.ts'
import type { AttachedClient, TaskSpec, TaskStdio } from './views.ts'
import { type CopierParts, LogCopier } from './log-copier.ts'
import { logPath, readStoredPart } from './log-files.ts'
import { reserveHold } from './log-hold.ts'
import { fileSink, type LogSink, pipeSink } from './log-sink.ts'
import { LogWriter } from './log-writer.ts'
import type { Home, Started } from './processes.ts'
import { closeEnds, endKeeper, hasStreams, openStreams, type StreamEnds, takeUpEnds } from './stream-ends.ts'
import { FIRST_CLIENT_MS, TaskStreams } from './task-streams.ts'

type Parts = Omit<CopierParts, 'earlier'> & Readonly<{
  /** All tasks of this node. */
  tasks: TaskTable
  directoryOf: (task: TaskRecord) => string
}>

export class StreamsOfTasks {
  readonly #log: Log
  readonly #clock: Clock
  readonly #records: TaskTable
  readonly #tasks = new Map<string, TaskStreams>()
  readonly #copier: LogCopier
  readonly #directoryOf: Parts['directoryOf']

  constructor({ directoryOf, tasks, ...parts }: Parts) {
    this.#log = parts.log
    this.#clock = parts.clock
    this.#records = tasks
    this.#directoryOf = directoryOf
    this.#copier = new LogCopier({ ...parts, earlier: () => tasks.list().flatMap(task => {
      const { pid, pidStart } = task
      const directory = directoryOf(task)
      const hasPipes = pid !== null && isProcess(pid, pidStart ?? '') && !hasStreams(task) && !isPlain(directory)
      return hasPipes ? [{ path: logPath(directory), shim: pid, limits: logLimitsOf(task) }] : []
    }) })
  }

  /** Starts a task with the terminal, pipes or log that it needs. */
  around(task: TaskRecord, home: Home, { awaitsClient, window }: Pick<TaskSpec, 'awaitsClient' | 'window'>,
    start: (given: Streams) => Started): Started {
    if (!hasStreams(task)) {
      const path = logPath(home.directory)
      const limits = logLimitsOf(task)
      if (awaitsClient) reserveHold(path, this.#clock, FIRST_CLIENT_MS, () => LogWriter.trim(path, limits.filesMax))
      const given = this.#copier.open(path, limits, awaitsClient)
      try {
        const started = start(given)
        this.#copier.setShim(path, started.pid)
        return started
      } finally {
        Object.values(given).forEach(closeDescriptor)
      }
    }
    const { closeGiven, given, keepers, ours } = openStreams(task, home, window ?? null)
    let sink: LogSink | undefined
    try {
      sink = this.#sinkOf(task, home)
      const started = start(given)
      this.#records.update(task, { keepers })
      this.#serve(task, ours, sink, awaitsClient ? started.setUp : null)
      return started
    } catch (error) {
      sink?.close()
      closeEnds(ours)
      keepers.forEach(endKeeper)
      throw error
    } finally {
      closeGiven()
    }
  }

  /**
   * Adopts the streams of a task from before a restart, even if it has exited since, because it may have written more.
   */
  takeUp(task: TaskRecord, home: Home): void {
    void this.#copier.takeOver()
    if (!hasStreams(task)) return
    let sink: LogSink | undefined
    try {
      sink = this.#sinkOf(task, home)
      this.#serve(task, takeUpEnds(task.keepers), sink, null)
    } catch (error) {
      sink?.close()
      this.#log.error({ task: task.name, err: error }, 'failed to reattach to task terminal or pipes; '
        + 'the task may block when their buffers fill')
    }
  }

  /** @throws NotFoundError, or ConflictError if it keeps no log */
  logPathOf(which: string): string {
    const task = this.#records.find(which)
    if (task.logDriver === 'none') throw noLogsError('task', task.name)
    return logPath(this.#directoryOf(task))
  }

  /** The position of the task's next output. */
  async logEndOf(task: TaskRecord): Promise<number> {
    return (await readStoredPart(logPath(this.#directoryOf(task)), null, 0, 0)).next
  }

  /** Whether attach() works while the task runs. Otherwise its output is only in the log. */
  isAttachable(task: TaskRecord): boolean {
    return hasStreams(task)
  }

  applyLogLimit(): void {
    this.#copier.applyLimit()
  }

  /** @throws ConflictError if it has exited, or has neither a terminal nor stdin */
  attach(task: TaskRecord, client: AttachedClient): TaskStdio {
    const streams = this.#tasks.get(task.id)
    if (streams === undefined) {
      throw new ConflictError(hasStreams(task)
        ? `task "${task.name}" ${task.pid === null ? 'is not running' : 'cannot be attached to; see the daemon log'}`
        : `task "${task.name}" has neither a terminal nor an open stdin; `
          + `run \`tapmesh logs -f ${task.name}\` to read its output`, { task: task.name })
    }
    const { endInput, ...stdio } = streams.attach(client)
    const resize = (window: WindowSize): void => this.resize(task, window)
    return { ...stdio, resize, input: octets => task.stdin === 'none' ? Promise.resolve() : stdio.input(octets),
      endInput: () => {
        if (task.stdin !== 'once') return
        task.keepers.filter(({ holds }) => holds === 'input').forEach(endKeeper)
        endInput()
      } }
  }

  resize(task: TaskRecord, window: WindowSize): void {
    this.#tasks.get(task.id)?.resize(window)
    // crun copies between the daemon's terminal and one of its own, which it does not resize before version 1.8.7.
    if (task.rootfs !== null && task.pid !== null) resizeBelow(task.pid, window)
  }

  /** Resolves when the task's exit may be reported: the client that started it has attached, or never will. */
  async met({ id }: Pick<TaskRecord, 'id'>): Promise<void> {
    await this.#tasks.get(id)?.met
  }

  /** Call when its process has exited. The daemon reads the remaining output, so the keepers are no longer needed. */
  release(task: TaskRecord): void {
    task.keepers.forEach(endKeeper)
    this.#records.update(task, { keepers: [] })
  }

  /**
   * Call when its process has exited. Resolves when its output is in the log, unless the daemon reads it: see end().
   */
  async flush(task: TaskRecord, home: Home): Promise<void> {
    if (!this.#tasks.has(task.id)) await this.#copier.end(logPath(home.directory))
  }

  /** Call when no process of the task is left. */
  async end(task: TaskRecord, home: Home): Promise<void> {
    const streams = this.#tasks.get(task.id)
    this.#tasks.delete(task.id)
    const { error, exitCode, state } = task
    await streams?.end({ error, exitCode, state })
    this.release(task)
    await this.#copier.end(logPath(home.directory))
  }

  /** Tasks keep running. One with a terminal or stdin blocks once its output fills the buffer. */
  async close(): Promise<void> {
    const all = [...this.#tasks.values()]
    this.#tasks.clear()
    await Promise.all(all.map(streams => streams.close()))
    await this.#copier.close()
  }

  #sinkOf(task: TaskRecord, { directory }: Home): LogSink {
    const path = logPath(directory)
    return isPlain(directory) ? fileSink(path) : pipeSink(this.#copier.open(path, logLimitsOf(task)))
  }

  #serve({ id, name }: TaskRecord, ends: StreamEnds, sink: LogSink, clientAfter: Promise<unknown> | null): void {
    const log = this.#log.child({ task: name })
    this.#tasks.set(id, new TaskStreams({ ends, sink, log, clock: this.#clock, clientAfter }))
  }
}

/** A task that an earlier release started keeps its plain log: see log-files.ts. */
export const isPlain = (directory: string): boolean => existsSync(logPath(directory))
