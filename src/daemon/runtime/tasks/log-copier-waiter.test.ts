// The copier starts at the first output, and that output is kept whatever happens to the daemon.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, readFileSync, writeFileSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { systemClock } from '../../../base/clock.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { lengthenTimeouts } from '../../../base/patient-timeouts.test-kit.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { isStopped, processStart, signalProcess } from '../../../kernel/process/processes.ts'
import { type CopierParts, LogCopier, WAITING_LOGS_MAX } from './log-copier.ts'
import { readOutputPart } from './log-files.ts'
import { tempLog } from './log.test-kit.ts'

lengthenTimeouts(10_000)

/** More than a pipe holds. */
const FLOOD = Array.from({ length: 50_000 }, (_, n) => `${n + 1}\n`).join('')
const AWAIT_GO = 'until [ -e "$0/go" ] || [ ! -e "$0" ]; do sleep 0.01; done'

async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + 60_000; !await holds(); await delay(5)) {
    if (performance.now() > endMs) throw new Error(`timed out waiting for ${holds}`)
  }
}

function nodeOf(t: ExecutionContext) {
  const directory = dirname(tempLog(t))
  const log = (n: number): string => `${directory}/${n}.log`
  const pids = (): number[] => readFileSync(`${directory}/log-copier.pid`, 'utf8').match(/^\d+/gm)!.map(Number)
  const pid = (): number => pids()[0]!
  const text = async (n: number): Promise<string> =>
    (await readOutputPart(log(n), null, null, 2 ** 21)).bytes.toString()

  function newCopier(earlier: ReturnType<CopierParts['earlier']> = []): LogCopier {
    const copier = new LogCopier({
      pidPath: `${directory}/log-copier.pid`,
      cgroup: null,
      log: pino({ level: 'silent' }),
      bytesMax: () => 2 ** 30,
      ...withLoops({ clock: systemClock }),
      earlier: () => earlier,
    })
    t.teardown(() => copier.close())
    return copier
  }

  /** Until the newest process is a shell that is blocked at the gate, and the others are gone. */
  async function untilWaiting(): Promise<void> {
    await until(() => {
      const isShell = readOrEmpty(`/proc/${pid()}/cmdline`).startsWith('/bin/sh\0')
      const isAsleep = readOrEmpty(`/proc/${pid()}/stat`).includes(') S ')
      return isShell && isAsleep && pids().slice(1).every(other => processStart(other) === null)
    })
  }

  async function startDaemon(...scripts: string[]): Promise<ChildProcess> {
    const main = `${import.meta.dirname}/log-copier-daemon.test-kit.ts`
    const daemon = spawn(process.execPath, [main, directory, ...scripts], { stdio: ['pipe', 'pipe', 'inherit'] })
    t.teardown(() => void daemon.kill('SIGKILL'))
    await once(daemon.stdout, 'data')
    await untilWaiting()
    return daemon
  }

  return {
    directory,
    log,
    newCopier,
    pid,
    startDaemon,
    text,
    untilWaiting,
    go: () => writeFileSync(`${directory}/go`, ''),
    untilCopier: () => until(() => readOrEmpty(`/proc/${pid()}/comm`) === 'tapmesh-logs\n'),
  }
}

test('silent tasks come and go without a copier, and the first output of any task starts it', async t => {
  const { log, newCopier, pid, text, untilWaiting } = nodeOf(t)
  const copier = newCopier()
  const pipes = [0, 1, 2].map(n => copier.open(log(n)))
  Object.values(pipes[1]!).forEach(fd => closeSync(fd))
  await copier.end(log(1))
  await untilWaiting()
  const waiter = pid()
  writeSync(pipes[0]!.errors, 'first\n')
  await until(async () => await text(0) === 'first\n')
  writeSync(pipes[2]!.output, 'second')
  await copier.end(log(2))
  t.is(await text(2), 'second')
  t.is(pid(), waiter)
  await copier.end(log(0))
})

test('the waiter exits after the last task', async t => {
  const { log, newCopier, pid, untilWaiting } = nodeOf(t)
  const copier = newCopier()
  copier.open(log(0))
  await untilWaiting()
  await copier.end(log(0))
  t.is(processStart(pid()), null)
})

test('the output of tasks that exit at once is in their logs when they have ended', async t => {
  const { log, newCopier, text } = nodeOf(t)
  const copier = newCopier()
  const numbers = [0, 1, 2, 3, 4, 5]
  await Promise.all(numbers.map(async n => {
    await delay(n * 20)
    const { errors, output } = copier.open(log(n))
    writeSync(output, `task ${n}`)
    closeSync(output)
    closeSync(errors)
    await copier.end(log(n))
  }))
  t.deepEqual(await Promise.all(numbers.map(text)), numbers.map(n => `task ${n}`))
})

test('a task does not wait for a daemon that is stopped', async t => {
  const { go, startDaemon, text } = nodeOf(t)
  const daemon = await startDaemon(`${AWAIT_GO}; seq 50000`, AWAIT_GO)
  daemon.kill('SIGSTOP')
  await until(() => isStopped(daemon.pid!))
  go()
  await until(async () => (await text(0)).length >= FLOOD.length)
  t.is(await text(0), FLOOD)
})

test('the first output is kept if the daemon is dead and the task exits before the copier has started', async t => {
  const { directory, go, pid, startDaemon, text } = nodeOf(t)
  const exitsAtOnce = `${AWAIT_GO}; echo last words; exec touch "$0/closed" >&- 2>&-`
  const daemon = await startDaemon(exitsAtOnce, `${AWAIT_GO}; seq 50000`)
  signalProcess(pid(), 'SIGSTOP')
  daemon.kill('SIGKILL')
  await once(daemon, 'exit')
  go()
  await until(() => existsSync(`${directory}/closed`))
  signalProcess(pid(), 'SIGCONT')
  await until(() => processStart(pid()) === null)
  t.deepEqual([await text(0), await text(1)], ['last words\n', FLOOD])
})

for (const when of ['before', 'after']) {
  test(`the next daemon keeps output that comes ${when} it takes over`, async t => {
    const { log, newCopier, pid, text, untilWaiting } = nodeOf(t)
    const first = newCopier()
    const { errors, output } = first.open(log(0))
    const script = 'exec 6</proc/self/fd/1 7</proc/self/fd/2; read -r _'
    const shim = spawn('sh', ['-c', script], { stdio: ['pipe', output, errors] })
    t.teardown(() => void shim.kill())
    await until(() => existsSync(`/proc/${shim.pid}/fd/7`))
    await first.close()
    const predecessor = pid()
    if (when === 'before') writeSync(output, 'one\n')
    const next = newCopier([{ path: log(0), shim: shim.pid! }])
    await next.takeOver()
    t.is(processStart(predecessor), null)
    if (when === 'after') {
      await untilWaiting()
      writeSync(output, 'one\n')
    }
    await until(async () => await text(0) !== '')
    await next.end(log(0))
    t.is(await text(0), 'one\n')
  })
}

test('the copier starts without output for a client that waits, and for many tasks', async t => {
  const [awaited, many] = [nodeOf(t), nodeOf(t)]
  const [one, other] = [awaited.newCopier(), many.newCopier()]
  const pipes = [one.open(awaited.log(0), {}, true)]
  for (let n = 0; n <= WAITING_LOGS_MAX; n++) pipes.push(other.open(many.log(n)))
  t.teardown(() => pipes.flatMap(ends => Object.values(ends)).forEach(fd => closeSync(fd)))
  await t.notThrowsAsync(Promise.all([awaited.untilCopier(), many.untilCopier()]))
})
