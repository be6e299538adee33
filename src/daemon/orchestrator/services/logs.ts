// The output of the tasks of a service in time order, wherever they are: from the files of this node, and part by
// part from the daemons of the others.
import { type Clock, sleep } from '../../../base/clock.ts'
import { NotFoundError } from '../../../base/errors.ts'
import { logTime } from '../../../base/log-time.ts'
import { settlesWithin } from '../../../base/promises.ts'
import { LOG_OCTETS_MAX } from '../../../cluster/rpc/calls.ts'
import { RpcError } from '../../../cluster/rpc/error.ts'
import type { RpcHandlers } from '../../../cluster/rpc/handlers.ts'
import { refuse } from '../../../cluster/rpc/protocol.ts'
import { RpcSession } from '../../../cluster/rpc/session.ts'
import { JOB_LOGS_MAX } from '../../../cluster/services/jobs.ts'
import type { ClusterLink } from '../../store/records/link.ts'
import { readOutputPart, readStoredPart } from '../../runtime/tasks/log-files.ts'
import type { Tasks } from '../../runtime/tasks/tasks.ts'
import { lineFields } from './log-lines.ts'
import { type LogPart, LogSource, type ReadPart } from './log-source.ts'
import type { ServiceLogLine, ServiceLogsSpec, ServiceTaskView } from './views.ts'

/** How often followed output is polled. */
const POLL_MS = 300
/** While following, a slow node holds the output of the others back for so long. */
export const LOG_ORDER_WAIT_MS = 2000
/** A node that did not answer is called again after this. */
const CALL_AGAIN_MS = 2000

export type LogReader = Readonly<{
  link: ClusterLink
  /** Of tasks of this node; null: there is no such task. */
  readLog: (container: string, from: number | null, tail: number | null, asStored: boolean) => Promise<LogPart | null>
  clock: Clock
  spec: ServiceLogsSpec
  signal: AbortSignal
}>

/** Parts of the logs of this node's tasks of services. */
export function makeLogReader(tasks: Pick<Tasks, 'isFinished' | 'list' | 'streams'>): LogReader['readLog'] {
  return async (container, from, tail, asStored) => {
    const task = tasks.list().find(({ id }) => id === container)
    if (task === undefined || task.service === null) return null
    if (task.logDriver === 'none') {
      return { octets: Buffer.alloc(0), next: 0, isOver: true, ...asStored && { stored: { end: 0, skipped: 0, isPlain: false } } }
    }
    // Asked before reading: what was written until the end is then surely in the last part.
    const isComplete = tasks.isFinished(container)
    const path = tasks.streams.logPathOf(container)
    if (!asStored) {
      const { bytes, next } = await readOutputPart(path, from, tail, LOG_OCTETS_MAX)
      return { octets: bytes, next, isOver: isComplete && bytes.length < LOG_OCTETS_MAX }
    }
    const { bytes, next, ...stored } = await readStoredPart(path, from, tail, LOG_OCTETS_MAX)
    return { octets: bytes, next, isOver: isComplete && next >= stored.end, stored }
  }
}

export function serveLogs(handlers: RpcHandlers, readLog: LogReader['readLog']): void {
  handlers.register('log', async ({ asStored = false, container, from, tail }) =>
    await readLog(container, from, tail, asStored) ?? refuse('no-log', 'the task no longer exists on this node'))
}

/**
 * The output of `tasks()`: all that is there, or with `follow` also what comes, and that of tasks that start later,
 * until the service is gone or `until` has passed. Lines without a time come first.
 * @param tasks null when the service is gone
 */
export async function* serviceLogs(reader: LogReader, tasks: () => readonly ServiceTaskView[] | null,
): AsyncGenerator<ServiceLogLine> {
  const { clock, spec } = reader
  const over = new AbortController() // when nobody reads any more
  const signal = AbortSignal.any([reader.signal, over.signal])
  const merge = new LogMerge({ ...reader, signal })
  try {
    for (;;) {
      const all = tasks()
      const now = logTime(clock.wallMs())
      const isLast = !spec.follow || all === null || spec.until !== undefined && now > spec.until
      const nextPollMs = clock.nowMs() + POLL_MS
      merge.add(all ?? [])
      yield* merge.round(isLast ? null : now)
      if (isLast) return
      await sleep(clock, nextPollMs - clock.nowMs(), signal)
      signal.throwIfAborted()
    }
  } finally {
    over.abort()
  }
}

/** Holds at most one part of each task's log, and reads the next when that is used up. */
class LogMerge {
  readonly #reader: LogReader
  #sources: LogSource[] = []
  /** Ids of the tasks that have been added, and of those that were reported as missing. */
  readonly #added = new Set<string>()
  readonly #missed = new Set<string>()
  readonly #nodes = new Map<string, RpcSession>()
  readonly #notes = new Set<string>()
  readonly #filling = new Map<LogSource, Promise<void>>()
  /** Sources whose first line has waited for one round. */
  #waited = new Set<LogSource>()
  #error: unknown = null

  constructor(reader: LogReader) {
    this.#reader = reader
  }

  add(tasks: readonly ServiceTaskView[]): void {
    for (const task of tasks) {
      const { container, id, isAway, name, node } = task
      const isRemoved = container === null && task.iteration !== undefined && task.exitCode !== null
      if (isRemoved && !this.#added.has(id) && !this.#missed.has(task.service)) {
        this.#missed.add(task.service)
        this.#notes.add(`logs of some tasks were removed: each node keeps those of a job's last ${JOB_LOGS_MAX} tasks`)
      }
      if (container === null || this.#added.has(id)) continue
      if (!isAway) {
        this.#added.add(id)
        const read = this.#readerOf(node!.id, container)
        this.#sources.push(new LogSource(task, read, this.#reader.spec, note => this.#notes.add(note)))
      } else if (!this.#missed.has(id)) {
        this.#missed.add(id)
        this.#notes.add(`${node!.name} is down: logs of ${name} are unavailable`)
      }
    }
  }

  /**
   * Polls every log, and yields lines in time order.
   * @param now when the round began. Another task may still write a line that comes before a later one, so these wait
   *   for the next round, but no longer: the clocks of nodes differ. null: this is the last round, and nothing waits.
   */
  async* round(now: string | null): AsyncGenerator<ServiceLogLine> {
    const { clock } = this.#reader
    const isLast = now === null
    if (isLast) await Promise.all(this.#filling.values())
    this.#sources = this.#sources.filter(({ head, isOver }) => head !== undefined || !isOver)
    const polled = new Set(this.#sources.filter(({ head }) => head === undefined))
    await this.#fill([...polled], isLast)
    const endMs = clock.nowMs() + POLL_MS
    for (;;) {
      this.#reader.signal.throwIfAborted()
      if (this.#error !== null) throw this.#error
      for (const note of this.#notes) {
        yield { note }
        this.#notes.delete(note)
      }
      const source = oldestOf(this.#sources)
      if (source === undefined) break
      if (!isLast && (source.head!.time ?? '') > now && !source.hasMore && !this.#waited.has(source)) break
      const { id, name, node } = source.task
      yield { task: id, name, node: node!.name, ...lineFields(source.take()) }
      if (source.head !== undefined) continue
      this.#waited.delete(source)
      // A task that writes without pause must not keep the others from being polled.
      if (!isLast && source.hasMore && clock.nowMs() >= endMs) break
      if (source.hasMore || isLast || !polled.has(source)) await this.#fill([source], isLast)
      polled.add(source)
    }
    this.#waited = new Set(this.#sources.filter(({ head }) => head !== undefined))
  }

  async #fill(sources: readonly LogSource[], isLast: boolean): Promise<void> {
    const { clock, signal } = this.#reader
    const awaited: Promise<void>[] = []
    for (const source of sources.filter(one => !one.isOver && !this.#filling.has(one))) {
      const isRetry = source.hasFailed && !isLast
      const filled = (isRetry ? sleep(clock, CALL_AGAIN_MS, signal) : Promise.resolve())
        .then(() => signal.throwIfAborted())
        .then(() => source.fill(isLast))
        .catch(error => void (this.#error ??= error))
        .finally(() => this.#filling.delete(source))
      this.#filling.set(source, filled)
      if (!isRetry) awaited.push(filled)
    }
    await (isLast ? Promise.all(awaited) : settlesWithin(Promise.all(awaited), LOG_ORDER_WAIT_MS, clock))
  }

  #readerOf(nodeId: string, container: string): ReadPart {
    const { link, readLog, signal } = this.#reader
    if (nodeId === link.nodeId) {
      return (from, tail) => {
        signal.throwIfAborted()
        return readLog(container, from, tail, true)
      }
    }
    const session = this.#nodes.get(nodeId) ?? new RpcSession(link.rpc, nodeId, signal)
    this.#nodes.set(nodeId, session)
    return (from, tail) => session
      .request(line => line.call('log', { container, from, tail, asStored: line.hello.hasStoredLogs || undefined }))
      .catch((error: unknown) => {
        if (error instanceof NotFoundError || (error instanceof RpcError && error.reason === 'no-log')) return null
        throw error
      })
  }
}

/** The source whose next line is the oldest; of equal ones the first. */
function oldestOf(sources: readonly LogSource[]): LogSource | undefined {
  let oldest: LogSource | undefined
  for (const source of sources) {
    const { head } = source
    if (head !== undefined && (oldest === undefined || (head.time ?? '') < (oldest.head!.time ?? ''))) oldest = source
  }
  return oldest
}
