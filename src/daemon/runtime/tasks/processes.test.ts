import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import test from 'ava'
import { readOrEmpty } from '../../../base/read-file.ts'
import { signalProcess } from '../../../kernel/process/processes.ts'
import type { TaskRecord } from '../../store/state.ts'
import { type Home, runBeside } from './processes.ts'

const DEADLINE_MS = 60_000

test('a health check that times out before it has joined its cgroup is killed', async t => {
  const directory = mkdtempSync(join(tmpdir(), 'tapmesh-check-'))
  const left = (): number[] => readdirSync('/proc').map(Number)
    .filter(pid => pid > 0 && readOrEmpty(`/proc/${pid}/cmdline`).includes(directory))
  t.teardown(() => {
    for (const pid of left()) signalProcess(pid, 'SIGKILL')
    rmSync(directory, { recursive: true })
  })
  // The first write blocks, because nothing reads this FIFO.
  execFileSync('mkfifo', [join(directory, 'cgroup.procs')])
  const task = { id: 'a1', pid: 0, rootfs: null, user: null, env: [], resources: null } as unknown as TaskRecord
  const home = { netns: '', directory, layer: null, cgroup: join(directory, 'task'), limiting: [directory] }
  t.like(await runBeside(task, home, ['true'], 1), { exitCode: null })
  for (const endMs = performance.now() + DEADLINE_MS; left().length > 0 && performance.now() < endMs;) await delay(20)
  t.deepEqual(left(), [])
})

test("the programs that enter a task for its health check do not get the task's environment", async t => {
  const task = { id: 'a1', pid: 0, rootfs: null, user: null, env: ['LD_DEBUG=libs'], resources: null } as TaskRecord
  const home = { netns: '', directory: '/', layer: null, cgroup: null, limiting: [] } as unknown as Home
  // There is no process 0, so only the shell and nsenter run.
  t.regex((await runBeside(task, home, ['true'], DEADLINE_MS)).output, /^nsenter: [^\n]+\n/)
})
