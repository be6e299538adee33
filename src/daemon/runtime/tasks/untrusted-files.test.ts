// Files that a task or an image controls are read and written without waiting for them.
import { execFileSync } from 'node:child_process'
import { readFileSync, truncateSync } from 'node:fs'
import test from 'ava'
import { withRootfs } from './rootfs.test-kit.ts'
import { overwriteUntrusted, readUntrusted } from './untrusted-files.ts'
import { resolveUser } from './user.ts'

test('only a regular file within the limit is read', t => withRootfs({ 'a/file': 'text' }, root => {
  execFileSync('mkfifo', [`${root}/fifo`])
  t.is(readUntrusted(`${root}/a/file`, 4), 'text')
  for (const path of [`${root}/a/file`, `${root}/a`, `${root}/fifo`, `${root}/none`, '/dev/zero']) {
    t.is(readUntrusted(path, 3), null, path)
  }
}))

test('an /etc/group that is a FIFO has no groups', t => withRootfs({ 'etc/passwd': 'web:x:7:8::/w:\n' }, root => {
  execFileSync('mkfifo', [`${root}/etc/group`])
  t.deepEqual(resolveUser('web', root), { uid: 7, gid: 8, groups: [8], home: '/w' })
}))

test('a file that a task made huge is overwritten', t => withRootfs({ hosts: '' }, root => {
  truncateSync(`${root}/hosts`, 2 ** 40)
  overwriteUntrusted(`${root}/hosts`, 'text', 0o644)
  t.is(readFileSync(`${root}/hosts`, 'utf8'), 'text')
}))
