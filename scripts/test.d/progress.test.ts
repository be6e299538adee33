import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { digestOf, Progress } from './progress.ts'

function setUp(t) {
  const root = mkdtempSync(join(tmpdir(), 'tapmesh-progress-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  const edit = (text: string) => writeFileSync(join(root, 'source'), text)
  edit('one')
  return { edit, open: () => new Progress(join(root, 'cache', 'progress'), () => digestOf(root, ['source'])) }
}

test('a later run sees the jobs whose last run passed', t => {
  const { open } = setUp(t)
  for (const [name, hasPassed] of [['a', true], ['b', true], ['c', false], ['b', false]]) open().record(name, hasPassed)
  t.deepEqual(open().passed(), ['a'])
})

test('nothing has passed on a changed tree', t => {
  const { edit, open } = setUp(t)
  open().record('a', true)
  edit('two')
  t.deepEqual(open().passed(), [])
})

test('a job during which the tree changed does not count', t => {
  const { edit, open } = setUp(t)
  const progress = open()
  edit('two')
  progress.record('a', true)
  t.true(progress.hasTreeChanged())
  edit('one')
  t.deepEqual(open().passed(), [])
})
