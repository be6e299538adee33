// The resource usage of each task as metrics.
import type { TaskStatsView } from '../client.ts'
import type { Family, Sample } from './text.ts'

const INTERFACE_COUNTERS = [
  ['receive_bytes', 'rxBytes', 'Bytes received'], ['receive_packets', 'rxPackets', 'Packets received'],
  ['receive_errors', 'rxErrors', 'Receive errors'], ['receive_dropped', 'rxDropped', 'Incoming packets dropped'],
  ['transmit_bytes', 'txBytes', 'Bytes sent'], ['transmit_packets', 'txPackets', 'Packets sent'],
  ['transmit_errors', 'txErrors', 'Transmit errors'], ['transmit_dropped', 'txDropped', 'Outgoing packets dropped'],
] as const

export function taskFamilies(tasks: readonly TaskStatsView[]): Family[] {
  const family = (name: string, help: string, samplesOf: (task: TaskStatsView) => Sample[]): Family => ({
    name: `tapmesh_task_${name}`,
    type: name.endsWith('_total') ? 'counter' : 'gauge',
    help,
    samples: tasks.flatMap(task =>
      samplesOf(task).map((
        [labels, value],
      ): Sample => [{ task: task.name, service: task.service ?? '', ...labels }, value])
    ),
  })
  const one = (value: number | null, divisor = 1): Sample[] => value === null ? [] : [[{}, value / divisor]]
  const byDevice = (field: 'readBytes' | 'writtenBytes') => ({ blockDevices }: TaskStatsView): Sample[] =>
    blockDevices.map(device => [{ device: `${device.major}:${device.minor}` }, device[field]])
  return [
    family('cpu_seconds_total', 'CPU time of a task, in seconds. The service is empty for standalone tasks.',
      ({ cpu }) => one(cpu.totalNs, 1e9)),
    family('cpu_system_seconds_total', 'The part of the CPU time of a task that was spent in the kernel, in seconds.',
      ({ cpu }) => one(cpu.systemNs, 1e9)),
    family('cpu_throttled_seconds_total', 'Time for which its CPU limit delayed a task, in seconds.',
      ({ throttling }) => one(throttling.throttledNs, 1e9)),
    family('cpu_limit', 'CPU limit of a task, in CPUs; absent without a limit.',
      ({ limits }) => one(limits.nanoCpus, 1e9)),
    family('memory_usage_bytes', 'Memory of a task, including the page cache.', ({ memory }) => one(memory.usageBytes)),
    family('memory_working_set_bytes', 'Memory of a task without inactive page cache, as tapmesh stats shows it.',
      ({ memory }) => one(memory.workingSetBytes)),
    family('memory_limit_bytes', 'Memory limit of a task, or the memory of the node without one.',
      ({ limits }) => one(limits.memoryBytes)),
    family('pids', 'Processes and threads of a task.', ({ pids }) => one(pids)),
    family('pids_limit', 'PID limit of a task; absent without a limit.', ({ limits }) => one(limits.pids)),
    family('block_read_bytes_total', 'Bytes that a task read from a block device.', byDevice('readBytes')),
    family('block_written_bytes_total', 'Bytes that a task wrote to a block device.', byDevice('writtenBytes')),
    ...INTERFACE_COUNTERS.map(([name, field, help]) =>
      family(`network_${name}_total`, `${help} on an interface of a task.`,
        ({ interfaces }) => Object.entries(interfaces).map(([key, counters]) => [{ interface: key }, counters[field]]))
    ),
  ]
}
