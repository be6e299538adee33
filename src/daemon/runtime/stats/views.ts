// The resource usage of a task, as the API returns it.
import { z } from 'zod'

const count = z.number()

export const taskStatsShape = z.strictObject({
  id: z.string(),
  name: z.string(),
  service: z.string().nullable().describe('Name of its service'),
  readAt: z.string(),
  monotonicMs: count.describe('Time of the reading on a monotonic clock, for computing rates'),
  cpu: z.strictObject({ totalNs: count, userNs: count, systemNs: count }),
  throttling: z.strictObject({ periods: count, throttledPeriods: count, throttledNs: count }),
  memory: z.strictObject({
    usageBytes: count.describe('Includes the page cache'),
    workingSetBytes: count.describe('The usage without inactive page cache'),
    isEstimate: z.boolean().describe('The task has no memory cgroup, so this is the resident memory of its processes'),
    details: z.record(z.string(), count).describe('The contents of memory.stat, which depend on the cgroup version'),
  }),
  pids: count.describe('Processes and threads'),
  limits: z.strictObject({
    memoryBytes: count.describe('The memory of the node if the task has no lower limit'),
    nanoCpus: count.nullable(),
    pids: count.nullable(),
  }),
  blockDevices: z.array(z.strictObject({ major: count, minor: count, readBytes: count, writtenBytes: count })),
  interfaces: z.record(z.string(), z.strictObject({
    rxBytes: count,
    rxPackets: count,
    rxErrors: count,
    rxDropped: count,
    txBytes: count,
    txPackets: count,
    txErrors: count,
    txDropped: count,
  })).describe('By name; empty on the host network'),
}).meta({ id: 'TaskStats' })
export interface TaskStatsView extends z.output<typeof taskStatsShape> {}
