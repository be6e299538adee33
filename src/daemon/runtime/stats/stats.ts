// Samples the resource usage of tasks on request. All streams share one timer, which exists only while one is open.
import { totalmem } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Cancel } from '../../../base/clock.ts'
import type { Loop } from '../../../base/loop.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { SERVICE_NAME_LABEL } from '../../../cluster/policy/select.ts'
import { pidLimitOf } from '../../../cluster/services/spec/resources.ts'
import { interfaceCounters } from '../../../kernel/device/counters.ts'
import { makeUsageReader } from '../../../kernel/process/cgroup-usage.ts'
import { CounterFiles, type ReadFile } from '../../../kernel/process/counter-files.ts'
import type { ProcessRow } from '../../../kernel/process/process-table.ts'
import type { Needs } from '../../network/parts.ts'
import { networkOwnerOf } from '../../store/network-owner.ts'
import type { TaskRecord } from '../../store/state.ts'
import type { TaskCgroups } from '../tasks/cgroups.ts'
import { listProcesses } from './process-list.ts'
import type { TaskStatsView } from './views.ts'

export const STATS_INTERVAL_MS = 1000
/** Samples between two iterations of the event loop. */
const BATCH_SAMPLES = 50

export type StatsWatcher = Readonly<{
  /** While this is false, no samples are taken for the watcher. */
  isReady(): boolean
  /** null: the task has no process. */
  onSample(sample: TaskStatsView | null): void
  /** The task was removed. */
  onEnd(): void
}>

type Parts = Needs<'clock' | 'loops' | 'state'>
/** What stays the same while a task has the same process and limits. */
type Meter = Pick<TaskRecord, 'pid' | 'resources'> & Pick<TaskStatsView, 'limits'> & Readonly<
  { usage: ReturnType<typeof makeUsageReader>; netPath: string }
>
type Watch = Readonly<{ task: TaskRecord; watcher: StatsWatcher; sinceMs: number }>

export class TaskStats {
  readonly intervalMs = STATS_INTERVAL_MS
  readonly #parts: Parts
  readonly #cgroups: Pick<TaskCgroups, 'groupsOf'>
  readonly #meters = new WeakMap<TaskRecord, Meter>()
  readonly #watches = new Set<Watch>()
  readonly #files = new CounterFiles()
  readonly #loop: Loop

  constructor(parts: Parts, cgroups: Pick<TaskCgroups, 'groupsOf'>) {
    this.#parts = parts
    this.#cgroups = cgroups
    this.#loop = parts.loops.add({ what: 'sample task stats', severity: 'warning', everyMs: STATS_INTERVAL_MS },
      () => this.#deliver())
  }

  /** null: the task has no process. */
  read(task: TaskRecord): TaskStatsView | null {
    return this.#sample(task, readOrEmpty)
  }

  /** Of all tasks that have a process. */
  async list(): Promise<TaskStatsView[]> {
    const samples: TaskStatsView[] = []
    for (const task of this.#parts.state.tasks.list()) {
      const sample = this.read(task)
      if (sample !== null && samples.push(sample) % BATCH_SAMPLES === 0) await nextTurn()
    }
    return samples
  }

  processes(task: TaskRecord, signal: AbortSignal): Promise<ProcessRow[]> {
    return listProcesses(task, this.#cgroups.groupsOf(task)[0]?.path, signal)
  }

  /** Delivers a sample at once, and then every second until canceled. */
  watch(task: TaskRecord, watcher: StatsWatcher): Cancel {
    const { clock } = this.#parts
    const watch = { task, watcher, sinceMs: clock.nowMs() }
    watcher.onSample(this.read(task))
    this.#watches.add(watch)
    this.#loop.start()
    return () => this.#unwatch(watch)
  }

  #unwatch(watch: Watch): void {
    this.#watches.delete(watch)
    if (this.#watches.size > 0) return
    this.#loop.stopInterval()
    this.#files.closeAll()
  }

  async #deliver(): Promise<void> {
    const { clock, state } = this.#parts
    // A rate over a very short time would be noise.
    const dueMs = clock.nowMs() - STATS_INTERVAL_MS / 4
    const samples = new Map<TaskRecord, TaskStatsView | null>()
    let delivered = 0
    for (const watch of this.#watches) {
      const { sinceMs, task, watcher } = watch
      if (!state.tasks.has(task)) {
        this.#unwatch(watch)
        watcher.onEnd()
      } else if (sinceMs <= dueMs && watcher.isReady()) {
        const sample = samples.get(task) ?? this.#sample(task, this.#files.read)
        samples.set(task, sample)
        watcher.onSample(sample)
        if (++delivered % BATCH_SAMPLES === 0) await nextTurn()
      }
    }
    this.#files.closeUnused()
  }

  #sample(task: TaskRecord, read: ReadFile): TaskStatsView | null {
    if (task.pid === null) return null
    const { clock } = this.#parts
    const { limits, netPath, usage } = this.#meterOf(task, task.pid)
    const monotonicMs = Number(process.hrtime.bigint()) / 1e6 // unlike the clock, it continues in the next daemon
    const { blockDevices, cpu, memory, pids, throttling } = usage(read)
    const { endpoints, wayOut } = networkOwnerOf(this.#parts.state.tasks, task)
    const links = wayOut === null ? endpoints : [...endpoints, wayOut]
    const netText = links.length === 0 ? '' : read(netPath)
    const interfaces: TaskStatsView['interfaces'] = {}
    for (const { interface: name } of links) {
      const counters = interfaceCounters(netText, name)
      if (counters !== undefined) interfaces[name] = counters
    }
    return {
      id: task.id,
      name: task.name,
      service: task.service === null ? null : task.labels[SERVICE_NAME_LABEL] ?? null,
      readAt: new Date(clock.wallMs()).toISOString(),
      monotonicMs,
      cpu,
      throttling,
      memory,
      pids,
      limits,
      blockDevices,
      interfaces,
    }
  }

  #meterOf(task: TaskRecord, pid: number): Meter {
    const { resources } = task
    const known = this.#meters.get(task)
    if (known?.pid === pid && known.resources === resources) return known
    const meter = {
      pid,
      resources,
      netPath: `/proc/${pid}/net/dev`,
      usage: makeUsageReader(this.#cgroups.groupsOf(task).map(({ path }) => path), pid),
      limits: { memoryBytes: Math.min(resources?.limitMemoryOctets ?? Infinity, totalmem()),
        nanoCpus: resources?.limitNanoCpus ?? null, pids: pidLimitOf(resources) ?? null },
    }
    this.#meters.set(task, meter)
    return meter
  }
}
