// Trees are deleted by the real rm, which a script on the PATH counts or replaces.
import test, { type ExecutionContext } from 'ava'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { removeTree } from './remove-tree.ts'
import { runTreeCommand } from './tree-command.ts'

/** @param rm a script that runs instead of rm */
function directoryFor(t: ExecutionContext, rm?: string): string {
  const at = mkdtempSync(join(tmpdir(), 'tapmesh-trees-'))
  const { PATH } = process.env
  t.teardown(() => {
    process.env['PATH'] = PATH
    execFileSync('rm', ['-rf', at])
  })
  if (rm !== undefined) {
    writeFileSync(`${at}/rm`, `#!/bin/sh\nPATH=\${PATH#*:}\n${rm}`, { mode: 0o755 })
    process.env['PATH'] = `${at}:${PATH}`
  }
  return at
}

test.serial('a tree deeper than PATH_MAX is deleted, and links in it are not followed', async t => {
  const at = directoryFor(t)
  const chain = `${'d'.repeat(99)}/`.repeat(30)
  for (const part of ['tree', 'lower', 'lowest']) mkdirSync(`${at}/${part}/${chain}`, { recursive: true })
  writeFileSync(`${at}/kept`, '')
  writeFileSync(`${at}/lowest/${chain}/file`, '')
  symlinkSync(at, `${at}/tree/link`)
  execFileSync('mv', ['lowest', `lower/${chain}`], { cwd: at })
  execFileSync('mv', ['lower', `tree/${chain}`], { cwd: at })
  await removeTree(`${at}/tree`)
  t.deepEqual(readdirSync(at), ['kept'])
})

test.serial('many trees share a few processes, and a missing one needs none', async t => {
  const at = directoryFor(t, 'echo >>"$0.runs"; exec rm "$@"')
  await removeTree(`${at}/missing`)
  t.false(existsSync(`${at}/rm.runs`))
  const trees = Array.from({ length: 600 }, (_, n) => `${at}/tree ${n}`)
  for (const tree of trees) mkdirSync(tree)
  await Promise.all(trees.map(removeTree))
  t.deepEqual(readdirSync(at), ['rm', 'rm.runs'])
  t.is(readFileSync(`${at}/rm.runs`, 'utf8').length, 3)
})

test.serial('a tree that cannot be deleted is reported, and does not keep the others', async t => {
  const at = directoryFor(t, `for word; do
    case $word in */stuck) yes 'rm: Operation not permitted' | head -n 100000 >&2 ;; /*) rm -r "$word" ;; esac
  done; exit 1`)
  for (const name of ['stuck', 'other']) mkdirSync(`${at}/${name}`)
  await Promise.all([
    t.throwsAsync(removeTree(`${at}/stuck`), { message: /^cannot delete \S+stuck: rm: Operation not permitted; / }),
    removeTree(`${at}/other`),
  ])
  t.deepEqual(readdirSync(at), ['rm', 'stuck'])
})

test.serial('a command that prints without end is killed', async t => {
  t.deepEqual(await runTreeCommand('yes "$@"', ['error'], { timeoutMs: 600_000, outputBytesMax: 12 }),
    { exitCode: 137, output: 'error\nerror\n' })
})
