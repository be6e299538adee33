import test from 'ava'
import { COSTS, JOBS, namesOf, native } from './example.test-kit.ts'
import { selectJobs } from './selection.ts'

function select(paths: string[], { budget = 1000, costs = COSTS, seed = null } = {}) {
  const { chosen, leftOut } = selectJobs(JOBS, { paths, source: '', seed }, costs, budget)
  return [namesOf(chosen), namesOf(leftOut)]
}

test('a path selects the jobs of its subject and no others', t => {
  t.deepEqual(select(['src/tasks/a.ts']), [['tasks/a', 'tasks/b'], []])
  t.deepEqual(select(['bin/tapmesh']), [['package/deb', 'guests/old'], []])
  t.deepEqual(select(['LICENSE']), [[], []])
})

test('a test file selects only its own job, and a helper the jobs of its directory', t => {
  t.deepEqual(select([native('tasks/b'), native('x/one'), 'src/path/a.test.ts'])[0], ['tasks/b'])
  t.deepEqual(select(['native-tests/path/peer.py'])[0], ['path/a', 'N=1 path/b'])
  t.deepEqual(select(['native-tests/harness/lab.ts'])[0], ['path/a', 'tasks/a', 'N=1 path/b', 'tasks/b'])
})

test('subjects take turns within the budget, the most recently changed one first', t => {
  t.deepEqual(select(['src/tasks/a.ts', 'src/path/a.ts'], { budget: 30 }), [
    ['tasks/a', 'path/a', 'tasks/b'],
    ['N=1 path/b', 'src/path/fuzz.long'],
  ])
})

test('an edited test comes first in its subject', t => {
  t.deepEqual(select(['src/tasks/a.ts', native('tasks/b')], { budget: 10 }), [['tasks/b'], ['tasks/a']])
})

test('a job that does not fit leaves room for cheaper ones', t => {
  const costs = { ...COSTS, 'tasks/a': { seconds: 31, cpuSeconds: 1 } }
  t.deepEqual(select(['src/tasks/a.ts'], { budget: 30, costs }), [['tasks/b'], ['tasks/a']])
})

test('without a base, the commit decides which other job fills the budget', t => {
  const spare = (seed: string) => select(['src/tasks/a.ts'], { budget: 30, seed })[0].slice(2).join()
  t.is(spare('a'), spare('a'))
  t.deepEqual([...new Set([...'abcdefghijklmnop'].map(spare))].sort(), ['N=1 path/b', 'path/a', 'src/path/fuzz.long'])
})
