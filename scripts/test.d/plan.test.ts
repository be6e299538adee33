import test from 'ava'
import { BUDGET_SECONDS, estimateSeconds } from './costs.ts'
import { COSTS, JOBS, namesOf, native, TEST_FILES, TIERS } from './example.test-kit.ts'
import { allJobs } from './jobs.ts'
import { optionsOf } from './options.ts'
import { planOf } from './plan.ts'

const GATE = ['checks', 'unit', 'x/one x/two']
const SLOW = ['path/a', 'path/b', 'src/path/fuzz.long', 'tasks/a', 'tasks/b', 'package/deb']
const changes = () => ({ paths: ['src/path/a.ts'], source: 'a change', seed: null })
const partsOf = (line: string, costs = COSTS, jobs = JOBS) =>
  planOf(jobs, optionsOf(line.split(' ').filter(Boolean)), costs, changes).parts.map(part => part.jobs)

for (const [line, names] of [
  ['', GATE],
  ['--types --unit', ['checks', 'unit']],
  ['--full', [...GATE, ...SLOW]],
  ['--full-only', SLOW],
  ['--package', ['package/deb']],
  ['--changed', ['path/a', 'N=1 path/b', 'src/path/fuzz.long']],
  ['x/two guests/', ['x/two', 'guests/old']],
  ['path/b', ['path/b']],
  ['--release x/two path/b', ['x/one x/two', 'path/b']],
  ['--save-costs path/b', ['N=1 path/b', 'path/b']],
  ['--kernel 6.1', ['x/one x/two']],
]) {
  test(`jobs of "${line}"`, t => t.deepEqual(partsOf(line).map(namesOf), [names]))
}

test('only --changed reduces the load', t => {
  t.deepEqual([partsOf('--changed')[0][1].env, partsOf('path/b')[0][0].env], [{ N: '1' }, {}])
})

test('a file that is in no tier yet can be run', t => {
  t.deepEqual(partsOf('x/new', COSTS, allJobs([...TEST_FILES, native('x/new')], TIERS))[0][0].files, [native('x/new')])
})

test('the shards of the release tier have every file once, and each meets the budget', t => {
  const costs = { ...COSTS, ...Object.fromEntries(SLOW.map(name => [name, { seconds: 800, cpuSeconds: 1600 }])) }
  const shards = partsOf('--release', costs)
  t.is(shards.length, 3)
  t.deepEqual(shards.flat().flatMap(job => job.files).sort(), TEST_FILES.toSorted())
  t.true(shards.every(shard => estimateSeconds(shard, costs) <= BUDGET_SECONDS.shard))
  t.deepEqual([1, 2, 3].flatMap(n => partsOf(`--release --shard ${n}`, costs)), shards)
  t.is([1, 2].flatMap(n => partsOf(`--release --shard ${n}/2`, costs)).flat().length, JOBS.length)
})

for (const [line, message] of [
  ['--fast', 'unknown option "--fast"'],
  ['--list=yes', '--list takes no value'],
  ['--repeat', '--repeat needs a value'],
  ['--kernel --native', '--kernel needs a value'],
  ['--repeat 0', '--repeat: "0" is not a number from 1 to 10000'],
  ['--repeat 2 --repeat 3', '--repeat is given twice'],
  ['--resume', '--resume needs --release'],
  ['--since main', '--since needs --changed or --resume'],
  ['--save-passes', '--save-passes needs --release'],
  ['--release --unit', '--release and --unit cannot be combined'],
  ['--changed x/one', '--changed selects the files itself; remove it or "x/one"'],
  ['--release --shard 1 x/one', '--shard selects the files itself; remove it or "x/one"'],
  ['--release --shard 3/2', '--shard: "3" is not a number from 1 to 2'],
  ['--release --shard 9', '--shard: the last shard of the release tier is 1'],
  ['--kernel 6.1 src/path/a', '--kernel excludes every test file that matches "src/path/a"'],
  ['--full-only --types', '--full-only --types selects no test'],
  ['nothing', 'no test file\'s path contains "nothing"'],
]) {
  test(`refuses "${line}"`, t => {
    t.throws(() => partsOf(line), { code: 'TM_USAGE', message })
  })
}
