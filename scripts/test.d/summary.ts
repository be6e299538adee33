// What a run prints before its first job and after its last.
import { type Job, shortName } from './jobs.ts'
import { shownPath } from './logs.ts'
import type { JobReport } from './runner.ts'
import { releaseDirectoryOf } from './sets.ts'

const FAILURES_SHOWN = 20
const REASON_LINES = 8
const LINE_LENGTH_MAX = 200

/** Daemon logs, and the lines of a TAP diagnostic that only name its parts. */
const NOISE = /^\s*(#|$|name: |assertion: |message: ''|[\w'() ,+:-]+:( [|>][\d+-]*)?$|--- expected|\+\+\+ actual|@@ )/

export const countText = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

export function planText(jobs: readonly Job[]): string {
  const filesText = (kind: Job['kind']): string =>
    countText(jobs.filter(job => job.kind === kind).flatMap(job => job.files).length, `${kind} file`)
  return `${countText(jobs.length, 'job')} with ${filesText('unit')} and ${filesText('native')}`
}

export function jobLine({ files, kind, name, set }: Job): string {
  const names = files.map(shortName).join(' ')
  return `  ${set.padEnd(7)}  ${name}${kind === 'native' && names !== name ? `: ${names}` : ''}`
}

function groupOf(job: Job): string {
  if (job.set === 'gate') return 'gate'
  if (job.kind === 'unit') return `unit, ${job.set === 'ci' ? 'CI' : 'long'}`
  if (job.set === 'ci') return 'native, CI'
  return releaseDirectoryOf(job.files[0]!) ?? 'native, long'
}

/** The CPU minutes of each group of jobs, the largest first. Nothing if a job was not measured. */
export function cpuLines(reports: readonly JobReport[]): string[] {
  if (reports.length === 0 || reports.some(({ cpuSeconds }) => cpuSeconds === null)) return []
  const minutesOf = (some: readonly JobReport[]): number => some.reduce((sum, one) => sum + one.cpuSeconds! / 60, 0)
  const groups = [...Map.groupBy(reports, ({ job }) => groupOf(job))].sort(([, a], [, b]) =>
    minutesOf(b) - minutesOf(a)
  )
  const lineOf = ([name, some]: readonly [string, readonly JobReport[]]): string =>
    `${minutesOf(some).toFixed(1).padStart(8)}  ${name} (${countText(some.length, 'job')})`
  return ['CPU minutes:', ...groups.map(lineOf), lineOf(['total', reports])]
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
