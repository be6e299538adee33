// Selects the jobs for a change, within a budget.
import { hash } from 'node:crypto'
import { dirname } from 'node:path'
import type { Changes } from './changes.ts'
import { type Costs, estimateSeconds } from './costs.ts'
import type { Job } from './jobs.ts'

/** `leftOut`: the change selects them, but they exceed the budget. */
export type Selection = Readonly<{ chosen: readonly Job[]; leftOut: readonly Job[] }>

const HARNESS = 'native-tests/harness/'

/** A test file selects only its own job. */
export function selects(path: string, job: Job): boolean {
  if (job.subject === null) return false
  if (path.endsWith('.test.ts')) return job.files.includes(path)
  if (job.subject.paths.some(prefix => path.startsWith(prefix))) return true
  if (job.kind !== 'native' || path.endsWith('.md')) return false
  if (path.startsWith(HARNESS)) return job.subject.isReleaseOnly !== true
  return job.files.some(file => path.startsWith(`${dirname(file)}/`))
}

/** The first job of each subject, then the second of each, and so on. */
function inTurns(jobs: readonly Job[]): Job[] {
  const bySubject = [...Map.groupBy(jobs, job => job.subject).values()]
  return jobs.flatMap((_, turn) => bySubject.flatMap(ofSubject => ofSubject.slice(turn, turn + 1)))
}

/**
 * Subjects take turns, the most recently changed one first. Within a subject, changed test files come first. If the
 * change is only a guess, other jobs fill the budget, in an order that differs for each commit.
 */
export function selectJobs(jobs: readonly Job[], changes: Changes, costs: Costs, budgetSeconds: number): Selection {
  const { paths, seed } = changes
  const ageOf = new Map(jobs.map(job => [job, paths.findIndex(path => selects(path, job))]))
  const selected = jobs.filter(job => ageOf.get(job) !== -1)
  const subjects = selected.toSorted((a, b) => ageOf.get(a)! - ageOf.get(b)!).map(job => job.subject)
  const isEdited = (job: Job): number => Number(job.files.some(file => paths.includes(file)))
  const wanted = inTurns(
    selected.toSorted((a, b) => subjects.indexOf(a.subject) - subjects.indexOf(b.subject) || isEdited(b) - isEdited(a)),
  )
  const lotOf = (job: Job): string => hash('sha256', `${seed} ${job.name}`)
  const spare = seed === null ? [] : jobs
    .filter(job => job.subject !== null && job.subject.isReleaseOnly !== true && !selected.includes(job))
    .sort((a, b) => lotOf(a).localeCompare(lotOf(b)))

  const chosen: Job[] = []
  for (const job of [...wanted, ...spare])
    if (estimateSeconds([...chosen, job], costs) <= budgetSeconds) chosen.push(job)
  return { chosen, leftOut: wanted.filter(job => !chosen.includes(job)) }
}
