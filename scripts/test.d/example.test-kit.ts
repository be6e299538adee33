// A small tree with its tiers and costs.
import { allJobs } from './jobs.ts'

export const native = (name: string) => `native-tests/${name}.test.ts`

export const TIERS = {
  gate: ['x/one x/two'],
  subjects: [
    { name: 'path', paths: ['src/path/'], jobs: ['path/a', 'N=1 path/b', 'src/path/fuzz.long'] },
    { name: 'tasks', paths: ['src/tasks/'], jobs: ['tasks/a', 'tasks/b'] },
    { name: 'package', paths: ['bin/'], jobs: ['package/deb', 'guests/old'], isReleaseOnly: true },
  ],
}
export const TEST_FILES = [
  'src/path/a.test.ts',
  'src/path/fuzz.long.test.ts',
  ...['x/one', 'x/two', 'path/a', 'path/b', 'tasks/a', 'tasks/b', 'package/deb', 'guests/old'].map(native),
]
export const PATHS = [...TEST_FILES, 'src/path/a.ts', 'src/tasks/a.ts', 'bin/tapmesh']
export const JOBS = allJobs(TEST_FILES, TIERS)
/** Each parallel job adds 10 s to a run. */
export const COSTS = Object.fromEntries(
  [...JOBS.map(({ name }) => name), 'path/b'].map(name => [name, { seconds: 10, cpuSeconds: 20 }]),
)
export const namesOf = (jobs: readonly { name: string }[]) => jobs.map(({ name }) => name)
