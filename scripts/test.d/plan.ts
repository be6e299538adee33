// Decides which jobs a run has, from its options.
import { UsageError } from '../../src/base/errors.ts'
import { hasGuest, type Job } from './jobs.ts'
import type { Options, Stage } from './options.ts'
import { isIn, withoutSuffix } from './sets.ts'

/** The files whose path contains the text. Failing that, it may name a job, or a file that has moved to another set. */
function filesMatching(all: readonly Job[], filter: string): readonly string[] {
  const files = all.flatMap(job => job.files)
  const found = [
    files.filter(file => file.includes(filter)),
    all.find(({ name }) => name === filter)?.files ?? [],
    files.filter(file => withoutSuffix(file).includes(withoutSuffix(filter))),
  ].find(({ length }) => length > 0)
  if (found === undefined) throw new UsageError(`no test file's path contains "${filter}"`)
  return found
}

function stageOf({ files, kind }: Job): Stage {
  return kind === 'checks' ? 'types' : isIn('package', files[0]!) ? 'package' : kind
}

function isInScope(job: Job, { filters, scope, stages }: Options): boolean {
  const isNamed = filters.length > 0
  switch (scope) {
    // Naming a file, or the stage of the package tests, is enough to run it, whatever its set.
    case 'gate':
      return job.set === 'gate' || isNamed || (stages.includes('package') && stageOf(job) === 'package')
    case 'ci':
      return job.set === 'ci'
    case 'full':
      return isNamed || !hasGuest(job)
    case 'full-only':
      return job.set !== 'gate' && (isNamed || !hasGuest(job))
    case 'release':
      return true
    case 'soak':
      return job.soaks
  }
}

function narrowed(job: Job, named: ReadonlySet<string>, { filters, scope, stages }: Options): Job[] {
  if (filters.length === 0) return [job]
  if (job.kind === 'checks') return stages.includes('types') ? [job] : []
  const files = job.files.filter(file => named.has(file))
  if (files.length === 0) return []
  // Only whole jobs count for --resume.
  return [scope === 'release' ? job : { ...job, files }]
}

function checkFilters(all: readonly Job[], chosen: readonly Job[], options: Options): void {
  const files = new Set(chosen.flatMap(job => job.files))
  const flags = [...options.scope === 'gate' ? [] : [options.scope], ...options.stages,
    ...options.kernel === null ? [] : ['kernel']].map(name => `--${name}`).join(' ')
  for (const filter of options.filters) {
    if (filesMatching(all, filter).some(file => files.has(file))) continue
    throw new UsageError(`${flags} excludes every test file that matches "${filter}"`)
  }
  // `--changed --types` has always succeeded without a job.
  if (chosen.length === 0 && options.scope !== 'ci') throw new UsageError(`${flags} selects no test`)
}

export function planOf(all: readonly Job[], options: Options): Job[] {
  const { filters, kernel, shard, stages } = options
  const named = new Set(filters.flatMap(filter => filesMatching(all, filter)))
  const chosen = all.filter(job => stages.length === 0 || stages.includes(stageOf(job)))
    .filter(job => kernel === null || (job.kind === 'native' && !hasGuest(job)))
    .filter(job => isInScope(job, options)).flatMap(job => narrowed(job, named, options))
  checkFilters(all, chosen, options)
  // Jobs are in the order of their paths, so each shard gets its share of every directory, including the guests.
  return chosen.filter((_, n) => shard === null || n % shard.count === shard.number - 1)
}
