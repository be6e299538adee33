// Detecting the exit of a process that sends no SIGCHLD here.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { constants } from 'node:os'
import test from 'ava'
import { settlesWithin } from '../../base/promises.ts'
import { untilEnded } from './adopted.ts'
import { processStart } from './processes.ts'

const SOON_MS = 30_000

/** Its parent never reaps it. */
async function stranger(t) {
  const parent = spawn('sh', ['-c', 'sleep 600 >/dev/null & echo $!; exec sleep 600'],
    { detached: true, stdio: ['ignore', 'pipe', 'ignore'] })
  t.teardown(() => process.kill(-parent.pid, 'SIGKILL'))
  const pid = Number(await once(parent.stdout, 'data'))
  return { pid, start: processStart(pid) }
}

const descriptors = () => readdirSync('/proc/self/fd').length

for (const [how, open] of [['by a pidfd', undefined], ['without a descriptor', () => -constants.errno.EMFILE]] as const) {
  test.serial(`of two processes, the one that exits is reported, ${how}`, async t => {
    const both = [await stranger(t), await stranger(t)]
    const [first, second] = both.map(({ pid, start }) => untilEnded(pid, start, open))
    process.kill(both[1].pid)
    t.true(await settlesWithin(second, SOON_MS))
    t.false(await settlesWithin(first, 0))
    const before = descriptors()
    process.kill(both[0].pid)
    t.true(await settlesWithin(first, SOON_MS))
    if (open === undefined) t.true(descriptors() < before)
  })
}

test.serial('a PID that was reused, or does not exist, counts as exited', async t => {
  t.true(await settlesWithin(untilEnded(process.pid, '1'), SOON_MS))
  t.true(await settlesWithin(untilEnded(2 ** 22 + 1, '1'), SOON_MS))
})
