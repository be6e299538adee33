// Reading a program's output: complete, within a timeout, and bounded in size.
import { readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import test from 'ava'
import { processStart } from './processes.ts'
import { readProgram } from './read-program.ts'

const LIMITS = { timeoutMs: 60_000, octetsMax: 1 << 20 }
const shell = (script: string): string[] => ['/bin/sh', '-c', script]

test('all of its stdout is read, and none of its stderr', async t => {
  t.is(await readProgram(shell('echo one; echo two >&2; echo three'), LIMITS), 'one\nthree\n')
  t.is((await readProgram(shell('head -c 300000 /dev/zero'), LIMITS)).length, 300_000)
  t.is(await readProgram(['/no/such/program'], LIMITS), '')
})

test('a program that prints too much, or takes too long, is stopped', async t => {
  const file = join(tmpdir(), `tapmesh-read-${process.pid}`)
  const stopped = async () => {
    const pid = Number(readFileSync(file, 'utf8'))
    const deadlineMs = performance.now() + 60_000
    while (processStart(pid) !== null && performance.now() < deadlineMs) await pause(5)
    return processStart(pid) === null
  }
  try {
    const endless = shell(`echo $$ >${file}; while echo word; do :; done`)
    await t.throwsAsync(readProgram(endless, { ...LIMITS, octetsMax: 10_000 }),
      { code: 'TM_LIMIT', message: /exceeds 10000 bytes/ })
    t.true(await stopped())
    const silent = shell(`echo $$ >${file}; exec sleep 600`)
    await t.throwsAsync(readProgram(silent, { ...LIMITS, timeoutMs: 1000 }),
      { code: 'TM_TIMEOUT', message: /timed out after 1000 ms/ })
    t.true(await stopped())
  } finally {
    rmSync(file, { force: true })
  }
})
