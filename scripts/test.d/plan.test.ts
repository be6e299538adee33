import test from 'ava'
import { allJobs } from './jobs.ts'
import { optionsOf } from './options.ts'
import { planOf } from './plan.ts'

const native = (name: string) => `native-tests/${name}.test.ts`
const TEST_FILES = [
  ...['a', 'fuzz', 'daemons.ci', 'fuzz.long'].map(name => `src/path/${name}.test.ts`),
  ...['x/two.gate', 'x/one.gate', 'x/three', 'new/a', 'new/soak.long', 'package/deb', 'tooling/demo.ci', 'guests/old']
    .map(native),
]
const JOBS = allJobs([...TEST_FILES, 'src/path/a.ts', 'src/path/a.test-kit.ts'],
  path =>
    path.includes('/x/') ? '// A test.\n// job: shared\n'
      : /soak|daemons|fuzz\.test/.test(path) ? 'soakSized(1, 2)' : '')
const GATE = ['checks', 'unit', 'shared.gate']
const CI = ['new/a', 'shared.ci', 'tooling/demo.ci', 'src/path/daemons.ci']
const SLOW = [...CI, 'new/soak.long', 'package/deb', 'src/path/fuzz.long']
const optionsIn = (line: string) => optionsOf(line.split(' ').filter(Boolean))
const jobsOf = (line: string) => planOf(JOBS, optionsIn(line))
const filesOf = (line: string) => jobsOf(line).flatMap(({ files }) => files)

for (const [line, names] of [
  ['', GATE],
  ['--types --unit', ['checks', 'unit']],
  ['--ci', CI],
  ['--ci new/', ['new/a']],
  ['--changed --types', []],
  ['shared.gate', ['shared.gate']],
  ['path/daemons.long', ['src/path/daemons.ci']],
  ['src/path/fuzz.test.ts', ['unit']],
  ['--full', [...GATE, ...SLOW]],
  ['--full-only', SLOW],
  ['--release', [...GATE, ...SLOW, 'guests/old']],
  ['--soak', ['new/soak.long', 'src/path/daemons.ci']],
  ['--soak new/', ['new/soak.long']],
  ['--package', ['package/deb']],
  ['x/two guests/', ['shared.gate', 'guests/old']],
  ['--kernel 6.1', ['shared.gate']],
]) {
  test(`jobs of "${line}"`, t => t.deepEqual(jobsOf(line).map(({ name }) => name).sort(), names.toSorted()))
}

test('a name selects single files, except in the release set, which resumes whole jobs', t => {
  t.deepEqual(filesOf('x/two'), [native('x/two.gate')])
  t.deepEqual(filesOf('--release x/two'), ['x/one.gate', 'x/two.gate'].map(native))
})

test('the files of a job run by position, and those without one follow by path', t => {
  const positions = { [native('d')]: '', [native('c')]: ' 2', [native('b')]: ' 10', [native('a')]: '' }
  const [, job] = allJobs(Object.keys(positions), path => `// job: shared${positions[path]}\n`)
  t.deepEqual(job.files, ['c', 'b', 'a', 'd'].map(native))
})

test('a path selects its file without the suffix of its set', t => {
  t.deepEqual(filesOf(native('x/two')), [native('x/two.gate')])
})

test('any number of shards has every file once', t => {
  for (const count of [1, 2, 3, 8, 100]) {
    const shards = Array.from({ length: count }, (_, n) => filesOf(`--release --shard ${n + 1}/${count}`))
    t.deepEqual(shards.flat().sort(), TEST_FILES.toSorted())
  }
  t.deepEqual(jobsOf('--release --shard 2'), jobsOf('--release --shard 2/8'))
})

for (const [line, same, noted] of [
  ['--changed --since main', '--ci', ['--changed', '--since']],
  ['--save-costs new/a', 'new/a', ['--save-costs']],
  ['--release --resume --save-passes --since main', '--release --resume', ['--save-passes', '--since']],
]) {
  test(`"${line}" runs "${same}", with a note for each obsolete option`, t => {
    const { notes, ...options } = optionsIn(line)
    t.deepEqual({ ...options, notes: [] }, optionsIn(same))
    t.deepEqual(notes.map(note => note.split(' ')[0]), noted)
  })
}

for (const [line, message] of [
  ['--fast', 'unknown option "--fast"'],
  ['--list=yes', '--list takes no value'],
  ['--repeat', '--repeat needs a value'],
  ['--kernel --native', '--kernel needs a value'],
  ['--repeat 0', '--repeat: "0" is not a number from 1 to 10000'],
  ['--repeat 2 --repeat 3', '--repeat is given twice'],
  ['--resume', '--resume needs --release'],
  ['--release --soak', '--release and --soak cannot be combined'],
  ['--release --unit', '--release and --unit cannot be combined'],
  ['--release --shard 1 x/one', '--shard selects the files itself; remove it or "x/one"'],
  ['--release --shard 3/2', '--shard: "3" is not a number from 1 to 2'],
  ['--release --shard 9', '--shard: "9" is not a number from 1 to 8'],
  ['--kernel 6.1 src/path/a', '--kernel excludes every test file that matches "src/path/a"'],
  ['--full-only --types', '--full-only --types selects no test'],
  ['./', 'a FILE is empty, which would match every test'],
  ['nothing', 'no test file\'s path contains "nothing"'],
]) {
  test(`refuses "${line}"`, t => {
    t.throws(() => jobsOf(line), { code: 'TM_USAGE', message })
  })
}
