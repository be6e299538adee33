import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import test from 'ava'
import { namesOf, native } from './example.test-kit.ts'
import { CHECKS } from './jobs.ts'
import { Progress } from './progress.ts'

const NAMES = ['a', 'b', 'guests/a', 'tooling/lab', 'package/bare-debian']
const [A, B, GUEST, ...TOOLS] = NAMES.map(name => ({ name, kind: 'native', subject: {}, files: [native(name)],
  env: {} })
)
const JOBS = [CHECKS, A, B, GUEST, ...TOOLS]

function setUp(t) {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-progress-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const paths = new Set<string>()
  const edit = (path: string, text: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
    paths.add(path)
  }
  for (const path of ['source', 'bench/README.md', 'native-tests/kit.ts', ...NAMES.map(native)]) edit(path, 'one')
  edit(native('guests/a'), "runInGuest('6.1', 'a')")
  const open = () => new Progress(join(root, 'cache', 'progress'), root, () => [...paths])
  return { edit, open, passed: () => namesOf(open().passed(JOBS)) }
}

test('a later run sees the jobs whose last run passed', t => {
  const { open, passed } = setUp(t)
  for (const [job, hasPassed] of [[A, true], [B, true], [GUEST, false], [B, false]]) open().record(job, hasPassed)
  t.deepEqual(passed(), ['a'])
})

for (const [path, names] of [
  ['source', []],
  ['native-tests/kit.ts', []],
  [native('new'), []],
  ['bench/README.md', ['a', 'b', 'guests/a']],
  [native('a'), ['b']],
  [native('b'), ['a', 'guests/a']],
]) {
  test(`the jobs that still count after a change of ${path}`, t => {
    const { edit, open, passed } = setUp(t)
    for (const job of JOBS) open().record(job, true)
    t.deepEqual(passed(), namesOf(JOBS))
    edit(path, 'two')
    t.deepEqual(passed(), names)
  })
}

test('a job whose inputs changed during the run does not count', t => {
  const { edit, open, passed } = setUp(t)
  const progress = open()
  t.false(progress.hasTreeChanged())
  edit(native('a'), 'two')
  for (const job of [A, B]) progress.record(job, true)
  t.true(progress.hasTreeChanged())
  edit(native('a'), 'one')
  t.deepEqual(passed(), ['b'])
})
