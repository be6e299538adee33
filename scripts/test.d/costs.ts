// The recorded cost of each job, and the time that a set of jobs takes. Plans use these costs and never the clock, so
// one commit always runs the same tests.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Job } from './jobs.ts'
import { ROOT } from './program.ts'

/** `cpuSeconds` includes every process that the job starts. `seconds` is its duration beside other jobs. */
export type Cost = Readonly<{ seconds: number; cpuSeconds: number }>
export type Costs = Readonly<Record<string, Cost>>

export const COSTS_FILE = 'scripts/test.d/costs.json'
/** Native tests often wait, so more jobs run at a time than there are CPUs. */
export const PARALLEL_JOBS = 5
const CPUS = 2

/** In recorded seconds. A machine that takes 1.5 times as long still meets the limits of 10 and 30 minutes. */
export const BUDGET_SECONDS = { gate: 400, changed: 600, shard: 1140 } as const

/** Until it is recorded; the check of the tiers asks for that. */
const UNKNOWN: Cost = { seconds: 120, cpuSeconds: 60 }

export const costOf = (job: Job, costs: Costs): Cost => costs[job.name] ?? UNKNOWN

/** The checks and the unit tests of the gate use every CPU themselves. */
export const runsAlone = (job: Job): boolean => job.subject === null && job.kind !== 'native'

/** The CPUs, the number of parallel jobs or the longest job determines the time. */
export function estimateSeconds(jobs: readonly Job[], costs: Costs): number {
  const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0)
  const parallel = jobs.filter(job => !runsAlone(job)).map(job => costOf(job, costs))
  const durations = parallel.map(({ seconds }) => seconds)
  return sum(jobs.filter(runsAlone).map(job => costOf(job, costs).seconds))
    + Math.max(sum(parallel.map(({ cpuSeconds }) => cpuSeconds)) / CPUS, sum(durations) / PARALLEL_JOBS, ...durations)
}

export function longestFirst(jobs: readonly Job[], costs: Costs): Job[] {
  return jobs.toSorted((a, b) => costOf(b, costs).seconds - costOf(a, costs).seconds)
}

export function readCosts(): Costs {
  return JSON.parse(readFileSync(join(ROOT, COSTS_FILE), 'utf8')) as Costs
}

/** Also removes the costs of jobs that are not among `names`. */
export function saveCost(name: string, cost: Cost, names: ReadonlySet<string>): void {
  const lines = Object.entries({ ...readCosts(), [name]: cost }).filter(([key]) => names.has(key))
    .map(([key, { cpuSeconds, seconds }]) =>
      `  ${JSON.stringify(key)}: { "seconds": ${Math.ceil(seconds)}, "cpuSeconds": ${Math.ceil(cpuSeconds)} }`
    )
  writeFileSync(join(ROOT, COSTS_FILE), `{\n${lines.sort().join(',\n')}\n}\n`)
}
