// Turns the lines of tiers.ts and the test files of the tree into jobs, and checks that each file is in one job.
import type { Subject, Tiers } from './tiers.ts'

export type Job = Readonly<{
  /** Its line in tiers.ts, which is also the key of its cost. */
  name: string
  kind: 'checks' | 'unit' | 'native'
  /** null: it belongs to the gate. */
  subject: Subject | null
  files: readonly string[]
  env: Readonly<Record<string, string>>
}>

export const TIERS_FILE = 'scripts/test.d/tiers.ts'
export const CHECKS: Job = { name: 'checks', kind: 'checks', subject: null, files: [], env: {} }

const isNative = (file: string): boolean => file.startsWith('native-tests/')
const needsLine = (file: string): boolean => isNative(file) || file.endsWith('.long.test.ts')
const isSetting = (word: string): boolean => word.includes('=')

function jobOf(line: string, subject: Subject | null): Job {
  const words = line.split(' ')
  const files = words.filter(word => !isSetting(word))
    .map(word => `${word.endsWith('.long') ? '' : 'native-tests/'}${word}.test.ts`)
  const env = Object.fromEntries(words.filter(isSetting).map(word => word.split('=')))
  return { name: line, kind: isNative(files[0]!) ? 'native' : 'unit', subject, files, env }
}

function listedJobs({ gate, subjects }: Tiers): Job[] {
  return [
    ...gate.map(line => jobOf(line, null)),
    ...subjects.flatMap(subject => subject.jobs.map(line => jobOf(line, subject))),
  ]
}

export function atFullLoad(job: Job): Job {
  return { ...job, name: job.name.split(' ').filter(word => !isSetting(word)).join(' '), env: {} }
}

/**
 * A file that still lacks its line is a job of the gate, so that it can be run.
 * @param files every test file of the tree
 */
export function allJobs(files: readonly string[], tiers: Tiers): Job[] {
  const listed = listedJobs(tiers)
  const others = files.filter(file => !listed.some(job => job.files.includes(file)))
  return [
    CHECKS,
    { name: 'unit', kind: 'unit', subject: null, files: others.filter(file => !needsLine(file)), env: {} },
    ...listed,
    ...others.filter(needsLine).map(file => jobOf(file.replace(/^native-tests\/|\.test\.ts$/g, ''), null)),
  ]
}

/** @returns one message for each file that is not on exactly one line */
export function listingProblems(files: readonly string[], tiers: Tiers): string[] {
  const named = listedJobs(tiers).flatMap(job => job.files)
  return [...new Set([...files.filter(needsLine), ...named])].flatMap(file => {
    const times = named.filter(one => one === file).length
    if (!files.includes(file)) return [`${file} does not exist; remove it from ${TIERS_FILE}`]
    if (times === 0) return [`${file} is in no tier; add it to ${TIERS_FILE}`]
    return times === 1 ? [] : [`${file} is listed ${times} times; keep one entry in ${TIERS_FILE}`]
  })
}

/** A short name for messages and log files. */
export function labelOf({ name }: Job): string {
  const [first = '', ...more] = name.split(' ').filter(word => !isSetting(word))
  return more.length === 0 ? first : `${first}+${more.length}`
}
