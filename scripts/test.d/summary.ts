// What a run prints before its first job and after its last.
import { costOf, type Costs, estimateSeconds } from './costs.ts'
import type { Job } from './jobs.ts'
import { shownPath } from './logs.ts'
import type { Part } from './plan.ts'
import { durationText } from './report.ts'
import type { JobReport } from './runner.ts'

const FAILURES_SHOWN = 20
const REASON_LINES = 8
const LINE_LENGTH_MAX = 200

/** Daemon logs, and the lines of a TAP diagnostic that only name its parts. */
const NOISE = /^\s*(#|$|name: |assertion: |message: ''|[\w'() ,+:-]+:( [|>][\d+-]*)?$|--- expected|\+\+\+ actual|@@ )/

const countText = (jobs: readonly Job[]): string => `${jobs.length} ${jobs.length === 1 ? 'job' : 'jobs'}`

/** Files that are picked from a job have no recorded cost. */
export function partText({ jobs, title }: Part, costs: Costs): string {
  const isKnown = jobs.length > 0 && jobs.every(({ name }) => name in costs)
  return `${title}: ${countText(jobs)}${isKnown ? `, recorded cost ${durationText(estimateSeconds(jobs, costs))}` : ''}`
}

export function jobLines(jobs: readonly Job[], costs: Costs): string[] {
  return jobs.map(job =>
    `  ${(job.name in costs ? durationText(costOf(job, costs).seconds) : '').padStart(11)}  ${job.name}`
  )
}

export function leftOutLines(jobs: readonly Job[]): string[] {
  if (jobs.length === 0) return []
  const namesOf = (job: Job): string => job.files.map(file => file.replace(/^native-tests\/|\.ts$/g, '')).join(' ')
  return [
    `left out: ${countText(jobs)} that the change selects, over the budget. To run them:`,
    ...[...Map.groupBy(jobs, job => job.subject?.name)]
      .map(([subject, ofSubject]) => `  scripts/test ${ofSubject.map(namesOf).join(' ')}  # ${subject}`),
  ]
}

/** Each failure in a few lines; its full text was printed when it happened. */
export function failureLines(reports: readonly JobReport[]): string[] {
  const failures = reports.flatMap(({ logDirectory, results }) =>
    results.filter(({ outcome }) => outcome === 'failed').map(({ name, text }) => [
      `failed: ${name}`,
      ...text.split('\n').filter(line => !NOISE.test(line)).slice(0, REASON_LINES)
        .map(line => `  ${line.trim().slice(0, LINE_LENGTH_MAX)}`),
      `  logs: ${shownPath(logDirectory)}`,
    ])
  )
  const more = failures.length - FAILURES_SHOWN
  return [...failures.slice(0, FAILURES_SHOWN).flat(), ...more > 0 ? [`and ${more} more failures`] : []]
}
