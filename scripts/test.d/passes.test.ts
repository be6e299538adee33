import test from 'ava'
import { ScratchRepository } from '../../src/base/scratch-repository.test-kit.ts'
import { JOBS, namesOf, native, PATHS } from './example.test-kit.ts'
import { Passes } from './passes.ts'
import { PASSES_FILE } from './progress.ts'

function setUp(t) {
  const repository = new ScratchRepository(t)
  const candidate = repository.commit({ ...Object.fromEntries(PATHS.map(path => [path, 'one'])), [PASSES_FILE]: '{}' })
  const passes = new Passes(repository.root)
  for (const job of JOBS) passes.save(job, candidate)
  repository.commit()
  const left = (since = null) => {
    const passed = passes.passed(JOBS, since)
    return namesOf(JOBS.filter(job => !passed.includes(job)))
  }
  return { repository, candidate, passes, left }
}

test('passes count until the tree changes, or the job fails', t => {
  const { left, passes, repository } = setUp(t)
  t.deepEqual(left(), [])
  t.is(passes.head(), repository.git('rev-parse', 'HEAD'))
  passes.save(JOBS.at(-1), null)
  t.deepEqual(left(), ['guests/old'])
  repository.write({ 'src/tasks/a.ts': 'two' })
  t.deepEqual(left(), namesOf(JOBS))
  t.throws(() => passes.head(), { message: /src\/tasks\/a\.ts has changed/ })
})

test('after a fix of a candidate, the gate and the jobs that the fix selects run again', t => {
  const { candidate, left, repository } = setUp(t)
  const fix = repository.commit({ 'src/tasks/a.ts': 'two', [native('path/a')]: 'two' })
  t.deepEqual(left(candidate), ['checks', 'unit', 'x/one x/two', 'path/a', 'tasks/a', 'tasks/b'])
  t.deepEqual(left(fix), namesOf(JOBS), 'passes from before the candidate do not count')
  t.throws(() => left('absent'), { code: 'TM_USAGE' })
})

test('a pass on a commit that is not in the history does not count', t => {
  const { candidate, left, passes } = setUp(t)
  passes.save(JOBS.at(-1), '0'.repeat(40))
  t.deepEqual(left(candidate), ['guests/old'])
})
