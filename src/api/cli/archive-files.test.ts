import { spawnSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { Readable } from 'node:stream'
import test, { type ExecutionContext } from 'ava'
import { writeArchive } from './archive-files.ts'

/** Runs a script in an empty directory. Its command `copy FROM TO` reads an archive and writes it, as the CLI does. */
function sh(t: ExecutionContext, script: string) {
  const cwd = mkdtempSync(`${tmpdir()}/tapmesh-archive-`)
  t.teardown(() => rmSync(cwd, { recursive: true }))
  const program = `import { openArchive, writeArchive } from '${import.meta.resolve('./archive-files.ts')}'
    import { guardOutput } from '${import.meta.resolve('./output.ts')}'
    guardOutput()
    await writeArchive(await openArchive(process.argv[1]), process.argv[2].replace('--output=', ''))`
  const env = { PATH: process.env['PATH'], NODE: process.execPath, PROGRAM: program }
  const copy = 'copy() { "$NODE" --input-type=module -e "$PROGRAM" -- "$@"; }'
  return { cwd, ...spawnSync('bash', ['--norc', '-ec', `${copy}; ${script}`], { cwd, env, encoding: 'utf8' }) }
}

test('a redirected stdout that takes only a part of the last write fails the command', t => {
  t.like(sh(t, 'seq 500 >whole; ulimit -f 1; copy whole - >cut'), {
    status: 1,
    stderr: 'tapmesh: cannot write the output: EFBIG: file too large, write\n',
  })
})

test('a file name need not be UTF-8', t => {
  const { cwd, status } = sh(t, String.raw`mkdir $'\377'; echo old >$'\377/\351\n'; echo new >$'a\350'
    copy $'a\350' --output=$'\377/\351\n'; cmp $'a\350' $'\377/\351\n'`)
  t.is(status, 0)
  t.is(readdirSync(cwd).length, 2)
})

test('an output path that cannot be a file is explained', async t => {
  await t.throwsAsync(writeArchive(Readable.from([]), '/nonexistent/x'), {
    message: /directory \/nonexistent does not exist$/,
  })
  await t.throwsAsync(writeArchive(Readable.from([]), tmpdir()), { message: /it is a directory; specify a file$/ })
})
