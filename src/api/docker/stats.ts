// The resource usage and the processes of a container: `docker stats` and `docker top`.
import { cpus } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { UsageError } from '../../base/errors.ts'
import type { TaskStatsView } from '../../daemon/runtime/stats/views.ts'
import type { TaskRecord } from '../../daemon/store/state.ts'
import { findContainer } from './containers.ts'
import { parsePsArgs, processTable } from './ps.ts'
import { isSet } from './query.ts'
import type { Context, Route } from './route.ts'

/** Go's zero values, which Docker sends in place of a missing sample. */
const NO_TIME = '0001-01-01T00:00:00Z'
const NO_CPU = {
  cpu_usage: { total_usage: 0, usage_in_kernelmode: 0, usage_in_usermode: 0 },
  throttling_data: { periods: 0, throttled_periods: 0, throttled_time: 0 },
}

let onlineCpus: number | undefined

export const STATS_ROUTES: readonly Route[] = [
  { method: 'GET', path: '/containers/:id/stats', reads: true, summary: 'Get or stream the resource usage of a task',
    handle: stats },
  { method: 'GET', path: '/containers/:id/top', reads: true, summary: 'List the processes of a task', handle: top },
]

async function top({ control, params, query, signal }: Context): Promise<object> {
  const task = findContainer(control, params['id']!)
  const columns = parsePsArgs(query.get('ps_args') ?? '')
  return processTable(columns, await control.stats.processes(task, signal))
}

async function stats(context: Context): Promise<object | void> {
  const { control, params, query, signal } = context
  const task = findContainer(control, params['id']!)
  const isOneShot = isSet(query, 'one-shot')
  if (!query.has('stream') || isSet(query, 'stream')) {
    if (isOneShot) throw new UsageError('cannot have stream=true and one-shot=true; add stream=false')
    return streamStats(context, task)
  }
  const first = control.stats.read(task)
  if (isOneShot || first === null) return statsView(task, first, null)
  await delay(control.stats.intervalMs, undefined, { signal })
  return statsView(task, control.stats.read(task), first)
}

/** A client that stops reading misses samples. The counters are cumulative, so its next rates are still right. */
async function streamStats({ control, signal, stream }: Context, task: TaskRecord): Promise<void> {
  const response = stream('application/json')
  const ended = Promise.withResolvers<void>()
  let previous: TaskStatsView | null = null
  const cancel = control.stats.watch(task, {
    isReady: () => response.writableLength === 0,
    onSample(sample) {
      response.write(`${JSON.stringify(statsView(task, sample, previous))}\n`)
      previous = sample
    },
    onEnd: ended.resolve,
  })
  signal.addEventListener('abort', () => ended.resolve(), { once: true })
  if (!signal.aborted) await ended.promise
  cancel()
}

function statsView({ id, name }: TaskRecord, sample: TaskStatsView | null, earlier: TaskStatsView | null): object {
  // The counters start again when a container restarts.
  const previous = sample !== null && earlier !== null && earlier.cpu.totalNs <= sample.cpu.totalNs ? earlier : null
  return {
    id,
    name: `/${name}`,
    read: sample?.readAt ?? NO_TIME,
    preread: previous?.readAt ?? NO_TIME,
    cpu_stats: cpuView(sample),
    precpu_stats: cpuView(previous),
    memory_stats: { usage: sample?.memory.usageBytes, limit: sample?.limits.memoryBytes,
      stats: sample?.memory.details },
    pids_stats: { current: sample?.pids, limit: sample?.limits.pids ?? undefined },
    blkio_stats: {
      io_service_bytes_recursive: sample?.blockDevices.flatMap((
        { major, minor, readBytes, writtenBytes },
      ) => [{ major, minor, op: 'read', value: readBytes }, { major, minor, op: 'write', value: writtenBytes }])
        ?? null,
      io_serviced_recursive: null,
      io_queue_recursive: null,
      io_service_time_recursive: null,
      io_wait_time_recursive: null,
      io_merged_recursive: null,
      io_time_recursive: null,
      sectors_recursive: null,
    },
    num_procs: 0,
    storage_stats: {},
    networks: networksView(sample?.interfaces ?? {}),
  }
}

function cpuView(sample: TaskStatsView | null): object {
  if (sample === null) return NO_CPU
  const { cpu, monotonicMs, throttling } = sample
  onlineCpus ??= cpus().length || 1
  return {
    cpu_usage: { total_usage: cpu.totalNs, usage_in_kernelmode: cpu.systemNs, usage_in_usermode: cpu.userNs },
    // Docker sums the busy and idle time of all CPUs. This grows at the same rate, without reading /proc/stat.
    system_cpu_usage: Math.round(monotonicMs * 1e6 * onlineCpus),
    online_cpus: onlineCpus,
    throttling_data: { periods: throttling.periods, throttled_periods: throttling.throttledPeriods,
      throttled_time: throttling.throttledNs },
  }
}

function networksView(interfaces: TaskStatsView['interfaces']): object | undefined {
  let networks: Record<string, object> | undefined
  for (const [name, one] of Object.entries(interfaces)) {
    networks ??= {}
    networks[name] = {
      rx_bytes: one.rxBytes,
      rx_packets: one.rxPackets,
      rx_errors: one.rxErrors,
      rx_dropped: one.rxDropped,
      tx_bytes: one.txBytes,
      tx_packets: one.txPackets,
      tx_errors: one.txErrors,
      tx_dropped: one.txDropped,
    }
  }
  return networks
}
