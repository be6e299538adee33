import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { findChanges } from './changes.ts'

const PRELUDE =
  `export GIT_CONFIG_GLOBAL=/dev/null GIT_{AUTHOR,COMMITTER}_NAME=test GIT_{AUTHOR,COMMITTER}_EMAIL=test@example.test
  commit() { echo "$2" >"$1"; git add -A; GIT_COMMITTER_DATE="2026-01-01T$2:00:00Z" git commit -qm "$1"; }`

/** A fresh clone with three commits, after `script` has run in it. `commit FILE HOUR` adds one. */
function cloneAfter(t, script: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-changes-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  execFileSync('bash', ['-ec', `${PRELUDE}
    git init -q origin; cd origin; commit old 01; commit 'é b' 14; commit new 15
    git clone -q . ../clone; cd ../clone; ${script}`], { cwd: directory, stdio: 'pipe' })
  return join(directory, 'clone')
}

test('in a fresh clone the recent commits count, newest first', t => {
  const { paths, seed } = findChanges(cloneAfter(t, ''), null)
  t.deepEqual(paths, ['new', 'é b'])
  t.regex(seed, /^[0-9a-f]{40}$/)
})

test('commits after the default branch count, with uncommitted files and both names of a moved file', t => {
  const clone = cloneAfter(t, 'commit a 16; git mv old moved; commit z 17; touch untracked')
  t.like(findChanges(clone, null), { paths: ['untracked', 'moved', 'old', 'z', 'a'], seed: null })
})

test('--since names the base, and must be a commit', t => {
  const clone = cloneAfter(t, '')
  t.like(findChanges(clone, 'HEAD~1'), { paths: ['new'], seed: null })
  t.deepEqual(findChanges(clone, 'HEAD').paths, [])
  t.throws(() => findChanges(clone, 'absent'), { code: 'TM_USAGE', message: /"absent" is not a commit/ })
})

test('an untracked file does not hide the recent commits', t => {
  t.deepEqual(findChanges(cloneAfter(t, 'touch ci.log'), null).paths, ['ci.log', 'new', 'é b'])
})

test('the commits of a branch still count after a push', t => {
  const clone = cloneAfter(t, 'git switch -qc topic; commit a 16; git push -qu origin topic; commit z 17')
  t.like(findChanges(clone, null), { paths: ['z', 'a'], seed: null })
})

test('a failure of git is reported', t => {
  t.throws(() => findChanges(cloneAfter(t, 'rm .git/HEAD'), null), { message: /git log: fatal: not a git repository/ })
})

test('an archive has no history, even inside another repository', t => {
  t.like(findChanges(join(cloneAfter(t, 'mkdir archive'), 'archive'), null), { paths: [], seed: '' })
})
