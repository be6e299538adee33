// What a run prints before its first job and after its last.
import { type Job, shortName } from './jobs.ts'
import { shownPath } from './logs.ts'
import type { JobReport } from './runner.ts'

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
