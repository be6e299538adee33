// Divides the release tier into shards of similar duration.
import { costOf, type Costs, estimateSeconds } from './costs.ts'
import type { Job } from './jobs.ts'

/** The gate is in the first shard. Each other job, the most expensive first, goes where it ends the earliest. */
export function divide(jobs: readonly Job[], count: number, costs: Costs): Job[][] {
  const shards = Array.from({ length: count }, (_, n) => n === 0 ? jobs.filter(job => job.subject === null) : [])
  const others = jobs.filter(job => job.subject !== null)
  for (const job of others.sort((a, b) => costOf(b, costs).cpuSeconds - costOf(a, costs).cpuSeconds)) {
    const seconds = shards.map(shard => estimateSeconds([...shard, job], costs))
    shards[seconds.indexOf(Math.min(...seconds))]!.push(job)
  }
  return shards
}

/** The fewest shards that each meet the budget, or that cannot be shortened because one job exceeds it. */
export function fewestShards(jobs: readonly Job[], costs: Costs, budgetSeconds: number): Job[][] {
  const gate = jobs.filter(job => job.subject === null)
  const limit = Math.max(budgetSeconds, estimateSeconds(gate, costs), ...jobs.map(job => estimateSeconds([job], costs)))
  for (let count = 1;; count++) {
    const shards = divide(jobs, count, costs)
    if (shards.every(shard => estimateSeconds(shard, costs) <= limit)) return shards
  }
}
