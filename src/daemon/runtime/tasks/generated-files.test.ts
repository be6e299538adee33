// A task's edits of its generated files last until the generated text changes.
import { appendFileSync, readFileSync, rmSync } from 'node:fs'
import test from 'ava'
import { writeGenerated } from './generated-files.ts'
import { withRootfs } from './rootfs.test-kit.ts'

test('an edit lasts until the text of that file changes', t => withRootfs({}, at => {
  const hosts = () => readFileSync(`${at}/hosts`, 'utf8')
  writeGenerated(at, { hosts: 'one\n', hostname: 'a' })
  appendFileSync(`${at}/hosts`, 'mine\n')
  writeGenerated(at, { hosts: 'one\n', hostname: 'b' })
  t.is(hosts(), 'one\nmine\n')
  writeGenerated(at, { hosts: 'two\n', hostname: 'b' })
  t.is(hosts(), 'two\n')
  rmSync(`${at}/hosts`)
  writeGenerated(at, { hosts: 'two\n', hostname: 'b' })
  t.is(hosts(), 'two\n')
}))
