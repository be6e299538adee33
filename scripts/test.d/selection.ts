// Chooses the test files of a run, and checks that each file belongs to exactly one tier.
import type { Tier } from './tiers.ts'

export type Stage = 'types' | 'unit' | 'native' | 'package'
/** Files that run in one process. */
export type Job = Readonly<{ stage: Stage; tier: Tier; files: readonly string[] }>
export type NativeJobs = Readonly<Record<Tier, readonly string[]>>
export type Choice = Readonly<{ stages: readonly Stage[]; tiers: readonly Tier[]; filters: readonly string[] }>

const TIERS_FILE = 'scripts/test.d/tiers.ts'

const isNative = (file: string): boolean => file.startsWith('native-tests/')

function nativeJob(tier: Tier, files: readonly string[]): Job {
  return { stage: files[0]!.startsWith('native-tests/package/') ? 'package' : 'native', tier, files }
}

function listedJobs(listed: NativeJobs): Job[] {
  return (['full', 'default'] as const).flatMap(tier => listed[tier].map(line =>
    nativeJob(tier, line.split(' ').map(name => `native-tests/${name}.test.ts`))))
}

/** @param files every test file of the tree @returns one message for each file that is not in exactly one tier */
export function tierProblems(files: readonly string[], listed: NativeJobs): string[] {
  const named = listedJobs(listed).flatMap(job => job.files)
  return [...new Set([...files.filter(isNative), ...named])].flatMap(file => {
    const times = named.filter(one => one === file).length
    if (!files.includes(file)) return [`${file} does not exist; remove it from ${TIERS_FILE}`]
    if (times === 0) return [`${file} is in no tier; add it to ${TIERS_FILE}`]
    return times === 1 ? [] : [`${file} is listed ${times} times; keep one entry in ${TIERS_FILE}`]
  })
}

/** A filter also finds a new file that is in no tier yet. */
export function chooseJobs(files: readonly string[], listed: NativeJobs, { filters, stages, tiers }: Choice): Job[] {
  const native = listedJobs(listed)
  const others = files.filter(file => !native.some(job => job.files.includes(file))).map((file): Job =>
    isNative(file) ? nativeJob('default', [file])
      : { stage: 'unit', tier: file.endsWith('.long.test.ts') ? 'full' : 'default', files: [file] })
  const isWanted = (file: string): boolean =>
    files.includes(file) && (filters.length === 0 || filters.some(filter => file.includes(filter)))
  return [...native, ...others].filter(({ stage, tier }) => stages.includes(stage) && tiers.includes(tier))
    .map(job => ({ ...job, files: job.files.filter(isWanted) })).filter(job => job.files.length > 0)
}
