// The terminals, pipes and log copiers of all tasks.
import { existsSync, openSync, writeFileSync } from 'node:fs'
import { ConflictError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { closeDescriptor } from '../../kernel/descriptor.ts'
import { isProcess } from '../../kernel/process/processes.ts'
import type { Streams } from '../../kernel/process/spawn.ts'
import type { WindowSize } from '../../kernel/process/terminal.ts'
import type { TaskRecord } from '../storage/state.ts'
import type { AttachedClient, TaskSpec, TaskStdio } from '../views.ts'
import { resizeInside } from './crun-terminal.ts'
import { canCopyLogs, LogCopier } from './log-copier.ts'
import { logPath } from './log-files.ts'
import { fileSink, type LogSink, pipeSink } from './log-sink.ts'
import type { Home } from './processes.ts'
import { closeEnds, endKeeper, hasStreams, openStreams, takeUpEnds } from './stream-ends.ts'
import { TaskStreams } from './task-streams.ts'

export class StreamsOfTasks {
  readonly #log: Log
  readonly #logBytesMax: () => number
  readonly #tasks = new Map<string, TaskStreams>()
  readonly #copiers = new Map<string, LogCopier>()
  /** Of terminals inside of root file systems, as they were asked for last. */
  readonly #windows = new Map<string, WindowSize>()

  constructor(log: Log, logBytesMax: () => number) {
    this.#log = log
    this.#logBytesMax = logBytesMax
  }

  /** Start a task with what it is to have. */
  around<T>(task: TaskRecord, home: Home, { awaitsClient, window }: Pick<TaskSpec, 'awaitsClient' | 'window'>,
    start: (given: Streams) => T): T {
    if (!canCopyLogs()) {
      this.#logOf(task).warn('perl is not installed, so the log of this task has no timestamps, mixes stdout and '
        + 'stderr, and can lose lines; install perl')
      writeFileSync(logPath(home.directory), '', { mode: 0o600 })
    }
    if (!hasStreams(task)) {
      const given = isPlain(home) ? { output: openSync(logPath(home.directory), 'a') }
        : this.#copierOf(task, home).open(this.#logBytesMax())
      try {
        return start(given)
      } finally {
        Object.values(given).forEach(closeDescriptor)
      }
    }
    const { closeGiven, given, keepers, ours } = openStreams(task, home, window ?? null)
    let sink: LogSink | undefined
    try {
      sink = this.#sinkOf(task, home)
      const started = start(given)
      task.keepers = keepers
      this.#tasks.set(task.id, new TaskStreams({ ends: ours, sink, log: this.#logOf(task), awaitsClient }))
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

  /** Of a task from before a restart, also of one that has ended since: it may have written more. */
  takeUp(task: TaskRecord, home: Home): void {
    const { pid, pidStart } = task
    let sink: LogSink | undefined
    try {
      if (hasStreams(task)) {
        sink = this.#sinkOf(task, home)
        this.#tasks.set(task.id,
          new TaskStreams({ ends: takeUpEnds(task.keepers), sink, log: this.#logOf(task), awaitsClient: false }))
      } else if (pid !== null && isProcess(pid, pidStart ?? '') && !isPlain(home)) {
        this.#copierOf(task, home).adopt(pid, this.#logBytesMax())
      }
    } catch (error) {
      sink?.close()
      this.#log.error({ task: task.name, err: error }, 'the terminal or pipes of a task are not taken up: it may wait '
        + 'when it has written more than they hold')
    }
  }

  applyLogLimit(): void {
    for (const [id, copier] of this.#copiers) {
      try {
        copier.setLimit(this.#logBytesMax())
      } catch (error) {
        this.#log.warn({ id, err: error }, 'a task keeps the previous limit of its log')
      }
    }
  }

  /** @throws ConflictError it has ended, or has neither terminal nor stdin */
  attach(task: TaskRecord, client: AttachedClient): TaskStdio {
    const streams = this.#tasks.get(task.id)
    if (streams === undefined) {
      throw new ConflictError(hasStreams(task)
        ? `task "${task.name}" ${task.pid === null ? 'does not run' : 'is out of reach: the log of the daemon says why'}`
        : `task "${task.name}" has neither a terminal nor an open stdin; read its output with: `
          + `tapmesh logs -f ${task.name}`, { task: task.name })
    }
    const { endInput, ...stdio } = streams.attach(client)
    const resize = (window: WindowSize): void => {
      stdio.resize(window)
      if (task.rootfs === null) return
      this.#windows.set(task.id, window)
      void resizeInside(task, window, () => this.#windows.get(task.id) === window)
    }
    return { ...stdio, resize, input: octets => task.stdin === 'none' ? Promise.resolve() : stdio.input(octets),
      endInput: () => {
        if (task.stdin !== 'once') return
        task.keepers.filter(({ holds }) => holds === 'input').forEach(endKeeper)
        endInput()
      } }
  }

  /** Settles when the end of the task may be told: who started it to be attached has come, or will not. */
  async met({ id }: Pick<TaskRecord, 'id'>): Promise<void> {
    await this.#tasks.get(id)?.met
  }

  /** Its process has ended: what it has written last is ours to read, and nobody else need hold it. */
  release(task: TaskRecord): void {
    task.keepers.splice(0).forEach(endKeeper)
  }

  /** Its process has ended. Settles when what that wrote is in the log, unless the daemon reads it: see end(). */
  async flush(task: TaskRecord, home: Home): Promise<void> {
    if (!this.#tasks.has(task.id)) await this.#endCopier(task, home)
  }

  /** No process of the task is left. */
  async end(task: TaskRecord, home: Home): Promise<void> {
    const streams = this.#tasks.get(task.id)
    this.#tasks.delete(task.id)
    this.#windows.delete(task.id)
    const { error, exitCode, state } = task
    await streams?.end({ error, exitCode, state })
    this.release(task)
    await this.#endCopier(task, home)
  }

  /** Tasks live on. Those with a terminal or stdin wait when they have written more than it holds. */
  async close(): Promise<void> {
    const all = [...this.#tasks.values()]
    this.#tasks.clear()
    await Promise.all(all.map(streams => streams.close()))
    for (const copier of this.#copiers.values()) copier.close()
    this.#copiers.clear()
  }

  #sinkOf(task: TaskRecord, home: Home): LogSink {
    if (isPlain(home)) return fileSink(logPath(home.directory))
    return pipeSink(this.#copierOf(task, home).open(this.#logBytesMax()))
  }

  #copierOf(task: TaskRecord, home: Home): LogCopier {
    const copier = this.#copiers.get(task.id) ?? new LogCopier(home, this.#logOf(task))
    this.#copiers.set(task.id, copier)
    return copier
  }

  #endCopier(task: TaskRecord, home: Home): Promise<void> {
    const copier = this.#copierOf(task, home)
    this.#copiers.delete(task.id)
    return copier.end()
  }

  #logOf({ name }: TaskRecord): Log {
    return this.#log.child({ task: name })
  }
}

/** A task keeps the kind of log that it was started with: see log-files.ts. */
const isPlain = ({ directory }: Home): boolean => existsSync(logPath(directory))
