// A port check finds the listening process, and whether it is running.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import test from 'ava'
import { isStopped } from '../../../kernel/process/processes.ts'
import { checkPort } from './port-check.ts'

const SERVER = "const s = require('net').createServer().listen(0, () => console.log(s.address().port))"
const DEADLINE_MS = 60_000

test('a port is served while a process that is not stopped listens on it', async t => {
  const child = spawn(process.execPath, ['-e', SERVER])
  const cgroup = mkdtempSync(join(tmpdir(), 'tapmesh-group-'))
  t.teardown(() => {
    child.kill('SIGKILL')
    rmSync(cgroup, { recursive: true })
  })
  const [line] = await once(child.stdout, 'data') as [Buffer]
  const port = Number(line)
  // The shim of a task is in its group, too.
  writeFileSync(join(cgroup, 'cgroup.procs'), `${process.pid}\n${child.pid}\n`)
  const check = () => checkPort(process.pid, cgroup, port)
  t.true(check().isWell)
  child.kill('SIGSTOP')
  for (const endMs = Date.now() + DEADLINE_MS; !isStopped(child.pid!) && Date.now() < endMs;) {
    await new Promise(resolve => setTimeout(resolve, 5))
  }
  t.deepEqual(check(), { isWell: false, output: `the process listening on ${port}/tcp is stopped` })
  t.true(checkPort(process.pid, null, port).isWell, 'without a group that is not seen')
  child.kill('SIGCONT')
  child.kill('SIGKILL')
  await once(child, 'exit')
  t.deepEqual(check(), { isWell: false, output: `not listening on ${port}/tcp` })
})
