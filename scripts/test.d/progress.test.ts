import { execFileSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { digestsOfTree, Progress } from './progress.ts'

function setUp(t) {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-progress-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const paths = new Set<string>()
  const edit = (path: string, text: string) => {
    writeFileSync(join(root, path), text)
    paths.add(path)
  }
  edit('source', 'one')
  const open = () => new Progress(join(root, 'progress'), () => digestsOfTree(root, [...paths]))
  const inputsOf = (job: string) => [...paths].filter(path => job !== 'x/a' || path !== 'CHANGELOG.md')
  const pass = (job: string, progress = open()) => progress.recordPass(job, inputsOf(job))
  const passed = () => ['x/a', 'x/b', 'c'].filter(job => open().hasPassed(job, inputsOf(job)))
  return { root, edit, open, pass, passed }
}

test('a later run sees the jobs whose last run passed', t => {
  const { open, pass, passed } = setUp(t)
  for (const job of ['x/a', 'x/b']) pass(job)
  for (const job of ['c', 'x/b']) open().forget(job)
  t.deepEqual(passed(), ['x/a'])
})

for (const [name, change] of Object.entries({
  'an edit': ({ edit }) => edit('source', 'two'),
  'a new file': ({ edit }) => edit('new', ''),
  'a change of mode': ({ root }) => chmodSync(join(root, 'source'), 0o755),
})) {
  test(`no pass counts after ${name}`, t => {
    const tree = setUp(t)
    tree.pass('c')
    change(tree)
    t.deepEqual(tree.passed(), [])
  })
}

test('a file that git ignores, such as the result of a benchmark, is no change', t => {
  const { root, edit, pass, passed } = setUp(t)
  execFileSync('git', ['init', '--quiet', root])
  edit('.gitignore', '*.json\n')
  edit('tracked.json', 'one')
  execFileSync('git', ['-C', root, 'add', '--force', 'tracked.json'])
  pass('c')
  edit('result.json', '')
  t.deepEqual(passed(), ['c'])
  edit('tracked.json', 'two')
  t.deepEqual(passed(), [])
  edit('tracked.json', 'one')
  edit('untracked', '')
  t.deepEqual(passed(), [])
})

test('a change discards only the passes of the jobs that could read the file', t => {
  const { edit, pass, passed } = setUp(t)
  edit('CHANGELOG.md', 'one')
  pass('x/a')
  pass('x/b')
  edit('CHANGELOG.md', 'two')
  t.deepEqual(passed(), ['x/a'])
  edit('source', 'two')
  t.deepEqual(passed(), [])
})

test('a pass from which nothing was hidden counts until any file changes', t => {
  const { edit, open, passed } = setUp(t)
  edit('CHANGELOG.md', 'one')
  open().recordPass('x/a', ['source', 'CHANGELOG.md'])
  t.deepEqual(passed(), ['x/a'])
  edit('CHANGELOG.md', 'two')
  t.deepEqual(passed(), [])
})

test('a job that ends while the tree is changed does not count', t => {
  const { edit, open, pass, passed } = setUp(t)
  const progress = open()
  pass('x/a', progress)
  t.false(progress.hasTreeChanged())
  edit('source', 'two')
  pass('x/b', progress)
  t.true(progress.hasTreeChanged())
  edit('source', 'one')
  t.deepEqual(passed(), ['x/a'])
})
