// Decides which jobs a run has, from its options.
import { UsageError } from '../../src/base/errors.ts'
import type { Changes } from './changes.ts'
import { BUDGET_SECONDS, type Costs } from './costs.ts'
import { atFullLoad, type Job } from './jobs.ts'
import type { Options, Stage } from './options.ts'
import { selectJobs } from './selection.ts'
import { divide, fewestShards } from './shards.ts'

/** Parts run one after the other. */
export type Part = Readonly<{ title: string; jobs: readonly Job[] }>
export type Plan = Readonly<{ parts: readonly Part[]; leftOut: readonly Job[] }>

const isIn = (directory: string, job: Job): boolean => job.files[0]?.startsWith(`native-tests/${directory}/`) === true

function stageOf(job: Job): Stage {
  return job.kind === 'checks' ? 'types' : isIn('package', job) ? 'package' : job.kind
}

function releaseParts(jobs: readonly Job[], options: Options, costs: Costs): Part[] {
  const { filters, shard } = options
  if (filters.length > 0) {
    // Whole jobs, because only those count for --resume.
    const chosen = jobs.filter(({ files }) => files.some(file => filters.some(filter => file.includes(filter))))
    checkFilters(jobs, chosen, options)
    return [{ title: 'tests', jobs: chosen }]
  }
  const shards = shard?.count == null
    ? fewestShards(jobs, costs, BUDGET_SECONDS.shard)
    : divide(jobs, shard.count, costs)
  const parts = shards.map((ofShard, n) => ({ title: `shard ${n + 1}/${shards.length}`, jobs: ofShard }))
  if (shard === null) return parts
  if (shard.number > parts.length)
    throw new UsageError(`--shard: the last shard of the release tier is ${parts.length}`)
  return [parts[shard.number - 1]!]
}

/** Naming a file, or the stage of the package tests, is enough to run it, whatever its tier. */
function isInTier(job: Job, { filters, stages, tier }: Options): boolean {
  if (job.subject === null) return tier !== 'full-only'
  if (filters.length > 0) return true
  if (tier === 'gate') return stages.includes('package') && stageOf(job) === 'package'
  return !isIn('guests', job)
}

/** A job that loses files gets another name, so that its recorded cost stays as it is. */
function narrowed(job: Job, { filters, stages }: Options): Job[] {
  if (filters.length === 0) return [job]
  if (job.kind === 'checks') return stages.includes('types') ? [job] : []
  const files = job.files.filter(file => filters.some(filter => file.includes(filter)))
  if (files.length === job.files.length) return files.length === 0 ? [] : [job]
  const name = files.map(file => file.replace(/^native-tests\/|\.test\.ts$/g, '')).join(' ')
  return files.length === 0 ? [] : [{ ...job, name, files }]
}

function checkFilters(all: readonly Job[], chosen: readonly Job[], options: Options): void {
  const matches = (jobs: readonly Job[], filter: string): boolean =>
    jobs.some(job => job.files.some(file => file.includes(filter)))
  const flags = [...options.tier === 'gate' ? [] : [options.tier], ...options.stages,
    ...options.kernel === null ? [] : ['kernel']].map(name => `--${name}`).join(' ')
  for (const filter of options.filters) {
    if (!matches(all, filter)) throw new UsageError(`no test file's path contains "${filter}"`)
    if (!matches(chosen, filter)) throw new UsageError(`${flags} excludes every test file that matches "${filter}"`)
  }
  if (chosen.length === 0) throw new UsageError(`${flags} selects no test`)
}

export function planOf(all: readonly Job[], options: Options, costs: Costs, changes: () => Changes): Plan {
  const { kernel, savesCosts, stages, tier } = options
  if (tier === 'release') return { parts: releaseParts(all.map(atFullLoad), options, costs), leftOut: [] }
  const jobs = all.filter(job => stages.length === 0 || stages.includes(stageOf(job)))
    .filter(job => kernel === null || (job.kind === 'native' && !isIn('guests', job)))
  if (tier === 'changed') {
    const found = changes()
    const { chosen, leftOut } = selectJobs(jobs, found, costs, BUDGET_SECONDS.changed)
    return { parts: [{ title: `tests for ${found.source}`, jobs: chosen }], leftOut }
  }
  // A job with a reduced load has two costs.
  const loadsOf = (job: Job): Job[] =>
    savesCosts && Object.keys(job.env).length > 0 ? [job, atFullLoad(job)] : [atFullLoad(job)]
  const chosen = jobs.filter(job => isInTier(job, options)).flatMap(loadsOf).flatMap(job => narrowed(job, options))
  checkFilters(all, chosen, options)
  const isGate = tier === 'gate' && options.filters.length === 0 && stages.length === 0 && kernel === null
  return { parts: [{ title: isGate ? 'gate' : 'tests', jobs: chosen }], leftOut: [] }
}
