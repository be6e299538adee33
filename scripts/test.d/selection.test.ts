import test from 'ava'
import { chooseJobs, tierProblems } from './selection.ts'

const native = (name: string) => `native-tests/${name}.test.ts`
const FILES = ['src/a.test.ts', 'src/a.long.test.ts', ...['x/one', 'x/two', 'x/slow', 'package/deb'].map(native)]
const LISTED = { default: ['x/one x/two'], full: ['x/slow', 'package/deb'] }
const chosen = (choice: object, files = FILES) => chooseJobs(files, LISTED,
  { stages: ['unit', 'native', 'package'], tiers: ['default', 'full'], filters: [], ...choice }).map(job => job.files)

test('the two tiers together have every file once', t => {
  t.deepEqual(tierProblems(FILES, LISTED), [])
  t.deepEqual(chosen({ tiers: ['default'] }), [[native('x/one'), native('x/two')], ['src/a.test.ts']])
  t.deepEqual(chosen({ tiers: ['full'] }), [[native('x/slow')], [native('package/deb')], ['src/a.long.test.ts']])
})

test('a file in no tier, a file in two tiers and an entry without a file are reported', t => {
  t.deepEqual(tierProblems([...FILES, native('x/new')], { ...LISTED, full: [...LISTED.full, 'x/two', 'x/old'] }), [
    'native-tests/x/two.test.ts is listed 2 times; keep one entry in scripts/test.d/tiers.ts',
    'native-tests/x/new.test.ts is in no tier; add it to scripts/test.d/tiers.ts',
    'native-tests/x/old.test.ts does not exist; remove it from scripts/test.d/tiers.ts',
  ])
})

test('filters and stages narrow the choice', t => {
  t.deepEqual(chosen({ filters: ['x/two'] }), [[native('x/two')]])
  t.deepEqual(chosen({ filters: ['x/new'] }, [...FILES, native('x/new')]), [[native('x/new')]])
  t.deepEqual(chosen({ stages: ['package'] }), [[native('package/deb')]])
})
