// The resource limits of a task, and the reservations that placement honors.
import { z } from 'zod'
import { UsageError } from '../../../base/errors.ts'
import { text, whole } from '../../../base/schemas.ts'
import { octetsText } from '../../../base/text.ts'
import { PIDS_UNLIMITED } from './limits.ts'

const ULIMITS = ['core', 'cpu', 'data', 'fsize', 'locks', 'memlock', 'msgqueue', 'nice', 'nofile', 'nproc', 'rss', 'rtprio',
  'rttime', 'sigpending', 'stack'] as const
const ULIMITS_MAX = 16
/** Docker's minimum; no process starts with less. */
const MEMORY_MIN_OCTETS = 6 * 2 ** 20
/** The smallest quota that the Linux scheduler enforces: 1 ms in 100 ms. */
const NANO_CPUS_MIN = 1e7

/** A kernel resource limit, in the units of getrlimit(2). -1 means unlimited. */
const ulimit = z.object({
  name: z.enum(ULIMITS, { error: `invalid ulimit type; must be one of ${ULIMITS.join(', ')}` }),
  soft: z.int().min(-1),
  hard: z.int().min(-1),
})
export type Ulimit = z.output<typeof ulimit>

const amount = z.int().min(1).optional()

/** An absent field means no limit, or no reservation. */
export const taskResources = z.object({
  limitMemoryOctets: amount,
  /** 1e9 is one CPU. */
  limitNanoCpus: amount,
  /** Processes and threads. */
  limitPids: amount,
  reserveMemoryOctets: amount,
  reserveNanoCpus: amount,
  ulimits: z.array(ulimit).max(ULIMITS.length).optional(),
})
export type TaskResources = z.output<typeof taskResources>

/** A node's total or remaining capacity for tasks. */
export type HostResources = { memoryOctets: number; nanoCpus: number }

const requested = (what: string) => whole(0, Number.MAX_SAFE_INTEGER).optional().describe(what)

/** An absent field means no limit, or in an update, no change. */
export const requestedResources = z.strictObject({
  limitMemoryOctets: requested('Memory limit in bytes; 0: unlimited'),
  limitNanoCpus: requested('CPU limit in billionths of a CPU; 0: unlimited'),
  limitPids: requested(`Maximum number of processes and threads; 0: the node's default; ${PIDS_UNLIMITED}: unlimited`),
  reserveMemoryOctets: requested('Memory to reserve when scheduling, in bytes; 0: none'),
  reserveNanoCpus: requested('CPU to reserve when scheduling, in billionths of a CPU; 0: none'),
  ulimits: z.array(ulimit).max(ULIMITS_MAX).optional().describe('Per-process limits; -1: unlimited'),
})
export const resourcesChange = requestedResources.extend({
  ulimitsRemove: z.array(text).max(ULIMITS_MAX).optional().describe('Names of ulimits'),
})
export type ResourcesChange = z.output<typeof resourcesChange>

/**
 * Applies a change.
 * @returns undefined if nothing is limited or reserved
 * @throws UsageError for invalid limits
 */
export function changeResources(before: TaskResources | undefined, change: ResourcesChange): TaskResources | undefined {
  const { ulimits = [], ulimitsRemove = [], ...amounts } = change
  const gone = new Set([...ulimitsRemove, ...ulimits.map(one => one.name)])
  const kept = [...(before?.ulimits ?? []).filter(one => !gone.has(one.name)),
    ...new Map(ulimits.map(one => [one.name, one])).values()]
  const said = Object.entries(amounts).filter(([, value]) => value !== undefined)
  const next = { ...before, ...Object.fromEntries(said), ulimits: kept.length === 0 ? undefined : kept }
  const given = Object.entries(next).filter(([, value]) => value !== undefined && value !== 0)
  const resources: TaskResources = Object.fromEntries(given)
  check(resources)
  return given.length === 0 ? undefined : resources
}

function check({ limitMemoryOctets, limitNanoCpus, reserveMemoryOctets, reserveNanoCpus, ulimits = [] }: TaskResources): void {
  if (limitMemoryOctets !== undefined && limitMemoryOctets < MEMORY_MIN_OCTETS) {
    throw new UsageError(`invalid memory limit ${octetsText(limitMemoryOctets)}: the minimum allowed is `
      + octetsText(MEMORY_MIN_OCTETS))
  }
  if (limitNanoCpus !== undefined && limitNanoCpus < NANO_CPUS_MIN) {
    throw new UsageError(`invalid CPU limit ${limitNanoCpus / 1e9}: the minimum allowed is ${NANO_CPUS_MIN / 1e9}`)
  }
  if ((reserveMemoryOctets ?? 0) > (limitMemoryOctets ?? Infinity) || (reserveNanoCpus ?? 0) > (limitNanoCpus ?? Infinity)) {
    throw new UsageError('a memory or CPU reservation cannot exceed its limit; lower it or raise the limit')
  }
  for (const { name, soft, hard } of ulimits) {
    if (hard === -1 || soft !== -1 && soft <= hard) continue
    throw new UsageError(`ulimit ${name}: soft limit ${soft} must be less than or equal to hard limit ${hard}`)
  }
}

/** The limit that the task has asked for, if any. */
export function pidLimitOf(resources: TaskResources | null): number | undefined {
  return resources?.limitPids === PIDS_UNLIMITED ? undefined : resources?.limitPids
}

export function outOfMemoryText({ limitMemoryOctets = 0 }: TaskResources): string {
  return `out of memory (limit ${octetsText(limitMemoryOctets)})`
}
