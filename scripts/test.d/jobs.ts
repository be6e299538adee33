// Groups the test files of the tree into jobs, the units that run in parallel.
import { isIn, isNative, setOf, type TestSet } from './sets.ts'

export type Job = Readonly<{
  name: string
  kind: 'checks' | 'unit' | 'native'
  set: TestSet
  files: readonly string[]
  /** It is also in the soak set, at a larger size. */
  soaks: boolean
}>

const CHECKS: Job = { name: 'checks', kind: 'checks', set: 'gate', files: [], soaks: false }
/** "// job: NAME [POSITION]". Native files of one set with the same NAME run in one process, and share a lab. */
const JOB_LINE = /^\/\/ job: (.+?)(?: (\d+))? *$/m

export const shortName = (file: string): string => file.replace(/^native-tests\/|\.test\.ts$/g, '')
export const hasGuest = ({ files }: Job): boolean => files.some(file => isIn('guests', file))
/** The checks and the unit tests of the gate use every CPU themselves, so the other jobs wait for them. */
export const runsFirst = ({ kind, set }: Job): boolean => set === 'gate' && kind !== 'native'

function jobNameOf(file: string, read: (path: string) => string): string {
  if (!isNative(file)) return setOf(file) === 'gate' ? 'unit' : shortName(file)
  const shared = JOB_LINE.exec(read(file))?.[1]
  return shared === undefined ? shortName(file) : `${shared}.${setOf(file)}`
}

/** @param paths every file of the tree */
export function allJobs(paths: readonly string[], read: (path: string) => string): Job[] {
  const byName = Map.groupBy(paths.filter(path => path.endsWith('.test.ts')).sort(), file => jobNameOf(file, read))
  const positionOf = (file: string): number => Number(JOB_LINE.exec(read(file))?.[2] ?? Number.MAX_SAFE_INTEGER)
  const jobOf = ([name, files]: [string, string[]]): Job => {
    const set = setOf(files[0]!)
    const soaks = name !== 'unit' && files.some(file => read(file).includes('soakSized('))
    if (!isNative(files[0]!)) return { name, kind: 'unit', set, soaks, files }
    return { name, kind: 'native', set, soaks, files: files.sort((a, b) => positionOf(a) - positionOf(b)) }
  }
  return [CHECKS, ...Array.from(byName, jobOf)]
}
