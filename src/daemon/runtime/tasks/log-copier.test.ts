// The real copier between pipes and a log.
import { execFileSync, spawn } from 'node:child_process'
import { closeSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { systemClock } from '../../../base/clock.ts'
import { logTime } from '../../../base/log-time.ts'
import { withLoops } from '../../../base/loop.test-kit.ts'
import { lengthenTimeouts } from '../../../base/patient-timeouts.test-kit.ts'
import type { LogLimits } from '../../../cluster/services/spec/log-options.ts'
import { processStart } from '../../../kernel/process/processes.ts'
import { LogCopier } from './log-copier.ts'
import { readOutputPart, readStoredPart } from './log-files.ts'
import { LogHold } from './log-hold.ts'
import { type LogRecord, parseRecords } from './log-records.ts'
import { pipeSink } from './log-sink.ts'
import { tempLog, writeLogFile } from './log.test-kit.ts'

// All tests start their copiers at once, which can take longer than the daemon waits for a log to be complete.
lengthenTimeouts(10_000)

const LIMIT = 65_536

type Earlier = readonly { path: string; shim: number }[]

const copierIn = (directory: string, bytesMax: () => number, earlier: Earlier = []): LogCopier => new LogCopier({
  pidPath: `${directory}/log-copier.pid`, cgroup: null, log: pino({ level: 'silent' }), bytesMax,
  ...withLoops({ clock: systemClock }), earlier: () => earlier })
const textOf = async (path: string): Promise<string> =>
  (await readOutputPart(path, null, null, 2 ** 21)).bytes.toString('latin1')

function copierOf(t: ExecutionContext, bytesMax = LIMIT, path = tempLog(t), limits: LogLimits = {}) {
  const directory = dirname(path)
  const all = copierIn(directory, () => bytesMax)
  const pipes = all.open(path, limits)
  const copier = { end: () => all.end(path), setLimit: (bytes: number) => {
    bytesMax = bytes
    all.applyLimit()
  } }
  t.teardown(() => copier.end())
  const records = async (): Promise<LogRecord[]> =>
    parseRecords((await readStoredPart(path, null, null, 2 ** 24)).bytes)
  return {
    all, copier, path, pipes, records,
    text: () => textOf(path),
    pid: () => Number.parseInt(readFileSync(`${directory}/log-copier.pid`, 'utf8')),
    files: () => readdirSync(directory).filter(name => name.startsWith('output.log-'))
      .map(name => `${directory}/${name}`),
  }
}

async function until(holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + 60_000; !await holds(); await delay(5)) {
    if (performance.now() > endMs) throw new Error(`timed out waiting for ${holds}`)
  }
}

const numbered = (from: number, to: number): string =>
  Array.from({ length: to - from }, (_, n) => `line ${from + n}\n`).join('')

test('every byte is kept, with its stream and the time, although the pipes stay open', async t => {
  const before = logTime(Date.now())
  const { copier, pipes, records } = copierOf(t, 2 ** 20)
  const output = Buffer.from(`\n\r\n\0\xff\xfe\n${'x'.repeat(40_000)}\n$ `, 'latin1')
  writeSync(pipes.output, output)
  writeSync(pipes.errors, 'warning\n')
  await copier.end()
  const all = await records()
  const of = (name: string) => Buffer.concat(all.filter(({ stream }) => stream === name).map(({ bytes }) => bytes))
  t.deepEqual([of('stdout'), of('stderr').toString()], [output, 'warning\n'])
  t.true(all.every(({ time }) => time! >= before && time! <= logTime(Date.now() + 1)))
})

test('stderr is read although stdout has ended at the same moment', async t => {
  const { pid, pipes, text } = copierOf(t)
  process.kill(pid(), 'SIGSTOP')
  writeSync(pipes.errors, 'fatal\n')
  Object.values(pipes).forEach(fd => closeSync(fd))
  process.kill(pid(), 'SIGCONT')
  await until(async () => await text() !== '')
  t.is(await text(), 'fatal\n')
})

test('rotation keeps two files, at least the limit, and whole lines', async t => {
  const { copier, files, pipes, text } = copierOf(t)
  const sink = pipeSink(pipes)
  await sink.write('stdout', Buffer.from(numbered(0, 20_000)))
  await copier.end()
  sink.close()
  const kept = await text()
  t.is(kept, numbered(Number(/\d+/.exec(kept)), 20_000))
  const sizes = files().map(file => statSync(file).size)
  t.is(sizes.length, 2)
  t.true(sizes[0]! >= LIMIT && sizes.every(size => size < LIMIT + 200), String(sizes))
})

test('a hold keeps what its reader has not read, also at the end of the task', async t => {
  const path = tempLog(t)
  const hold = new LogHold(path)
  const { copier, files, pipes, text } = copierOf(t, LIMIT, path)
  writeSync(pipes.output, numbered(0, 5000))
  await until(() => files().length >= 3)
  await copier.end()
  hold.release()
  t.is(await text(), numbered(0, 5000))
})

test('the hold of a reader that is gone does not count', async t => {
  const path = tempLog(t)
  writeFileSync(`${path}.hold-1`, `0 ${process.pid} 0\n`)
  const { copier, files, pipes } = copierOf(t, LIMIT, path)
  writeSync(pipes.output, numbered(0, 5000))
  await copier.end()
  t.is(files().length, 2)
})

test('output without a newline is rotated, too', async t => {
  const { copier, files, pipes } = copierOf(t)
  const sink = pipeSink(pipes)
  await sink.write('stdout', Buffer.alloc(2 ** 21, 'x'))
  await copier.end()
  sink.close()
  t.deepEqual(files().map(file => statSync(file).size < 4 * LIMIT), [true, true])
})

test('a new limit applies to a running copier', async t => {
  const { copier, files, pipes, text } = copierOf(t, 2 ** 30)
  writeSync(pipes.output, numbered(0, 2000))
  await until(async () => (await text()).endsWith('1999\n'))
  t.is(files().length, 1)
  copier.setLimit(LIMIT)
  await until(() => writeSync(pipes.output, 'x\n') > 0 && files().length === 2)
})

test('what the disk refuses is dropped and counted, and the writer does not wait', async t => {
  const { copier, pid, pipes, text } = copierOf(t, 2 ** 30)
  const limitFiles = (bytes: string) => execFileSync('prlimit', [`--pid=${pid()}`, `--fsize=${bytes}:`])
  limitFiles('100') // two records, and a part of the third
  const sink = pipeSink(pipes)
  const output = numbered(0, 50_000)
  await sink.write('stdout', Buffer.from(output))
  limitFiles('unlimited')
  await sink.write('stdout', Buffer.from('last\n'))
  await copier.end()
  sink.close()
  const report = /tapmesh: (\d+) bytes of output were lost: File too large\n/g
  const lost = [...(await text()).matchAll(report)].reduce((sum, [, bytes]) => sum + Number(bytes), 0)
  const kept = (await text()).replace(report, '')
  t.true(lost > 0)
  t.regex(kept, /^line 0\nline 1\n[^]*last\n$/)
  t.is(kept.length + lost, output.length + 'last\n'.length)
})

test('a copier that is killed is replaced, also after the task has ended', async t => {
  const { copier, pid, pipes, text } = copierOf(t)
  const killAndWrite = async (line: string): Promise<void> => {
    const killed = pid()
    process.kill(killed, 'SIGKILL')
    await until(() => processStart(killed) === null)
    writeSync(pipes.output, line)
  }
  await killAndWrite('one\n')
  await until(async () => await text() === 'one\n')
  await killAndWrite('two\n')
  closeSync(pipes.output)
  await copier.end()
  t.is(await text(), 'one\ntwo\n')
})

test('a copier that exits at its start is reported until one runs, and no output is lost', async t => {
  const path = tempLog(t)
  const parts = withLoops({ clock: systemClock, log: pino({ level: 'silent' }) })
  // It cannot join a control group whose list of processes is a directory.
  const cgroup = `${dirname(path)}/cgroup`
  mkdirSync(`${cgroup}/cgroup.procs`, { recursive: true })
  const copier = new LogCopier({ ...parts, pidPath: `${dirname(path)}/log-copier.pid`, cgroup, bytesMax: () => LIMIT,
    earlier: () => [] })
  t.teardown(() => copier.end(path))
  const pipes = copier.open(path)
  t.teardown(() => Object.values(pipes).forEach(fd => closeSync(fd)))
  writeSync(pipes.output, 'one\n')
  await until(() => parts.loops.faults().some(({ forMs }) => forMs > 1500))
  t.regex(parts.loops.faults()[0]!.error.message, /^the log copier exited with code \d+$/)
  rmSync(`${cgroup}/cgroup.procs`, { recursive: true })
  await until(() => parts.loops.faults().length === 0)
  await until(async () => await textOf(path) === 'one\n')
  rmSync(`${cgroup}/cgroup.procs`)
})

test('a copier ignores SIGTERM, passes half a record, and without a daemon ends with its pipes', async t => {
  const path = tempLog(t)
  writeLogFile(path, 500, '1970-01-01T00:0')
  const { all, pid, pipes, text } = copierOf(t, LIMIT, path)
  writeSync(pipes.output, 'one\n')
  await until(async () => await text() === 'one\n')
  await all.close()
  process.kill(pid(), 'SIGTERM')
  writeSync(pipes.output, 'two\n')
  Object.values(pipes).forEach(fd => closeSync(fd))
  await until(() => processStart(pid()) === null)
  t.is(await text(), 'one\ntwo\n')
})

test('one copier serves all logs, is not held up by a held or flooding one, and exits after the last', async t => {
  const { all, copier, pid, pipes, text } = copierOf(t)
  writeSync(pipes.output, 'zero\n')
  await until(async () => await text() === 'zero\n')
  const first = pid()
  const [held, flooded] = [tempLog(t), tempLog(t)]
  const hold = new LogHold(held)
  for (const path of [held, flooded]) {
    const ends = all.open(path)
    const writer = spawn('yes', ['x'.repeat(1000)], { stdio: ['ignore', ends.output, 'ignore'] })
    t.teardown(() => void writer.kill())
    Object.values(ends).forEach(fd => closeSync(fd))
  }
  const filesOf = (path: string) => readdirSync(dirname(path)).filter(name => name.startsWith('output.log-'))
  await until(() => filesOf(held).length >= 3 && filesOf(flooded).length >= 2)
  writeSync(pipes.output, 'one\n')
  await until(async () => await text() === 'zero\none\n')
  t.true(filesOf(held).length <= 4, 'the held task waits')
  await Promise.all([all.end(held), all.end(flooded)])
  hold.release()
  t.is(pid(), first)
  t.not(processStart(first), null)
  await copier.end()
  t.is(processStart(first), null)
})

test('the copier of the next daemon takes over in the middle of the output', async t => {
  const { all, path, pid, pipes, text } = copierOf(t, 2 ** 30)
  const script = 'exec 6</proc/self/fd/1 7</proc/self/fd/2; n=0; '
    + 'until [ -e "$0" ]; do seq -f "line %.0f" $n $((n + 19)); n=$((n + 20)); sleep 0.01; done; echo $n'
  const shim = spawn('sh', ['-c', script, `${path}.stop`], { stdio: ['ignore', pipes.output, pipes.errors] })
  t.teardown(() => void shim.kill())
  const exited = new Promise(resolve => shim.on('exit', resolve))
  await until(async () => await text() !== '')
  await all.close()
  const first = pid()
  const next = copierIn(dirname(path), () => 2 ** 30, [{ path, shim: shim.pid! }])
  await next.takeOver()
  t.is(processStart(first), null)
  const { length } = await text()
  await until(async () => (await text()).length > length)
  writeFileSync(`${path}.stop`, '')
  await exited
  await next.end(path)
  const count = Number(/(\d+)\n$/.exec(await text())![1])
  t.is(await text(), `${numbered(0, count)}${count}\n`)
})

test('a log keeps its own size and number of files, also after a reload and with a new copier', async t => {
  const { copier, files, path, pid, pipes, text } = copierOf(t, LIMIT, tempLog(t), { bytesMax: 1000, filesMax: 7 })
  copier.setLimit(2 * LIMIT)
  writeSync(pipes.output, numbered(0, 1000))
  await until(async () => (await text()).endsWith('line 999\n'))
  process.kill(pid(), 'SIGKILL')
  await until(() => processStart(pid()) === null)
  writeSync(pipes.output, numbered(1000, 2000))
  await copier.end()
  t.is(files().length, 7)
  t.true(files().every(file => statSync(file).size < 1100))
  const kept = await text()
  t.true(kept.length > 6 * 150 && numbered(0, 2000).endsWith(kept))
  t.is((await readOutputPart(path, null, 100, LIMIT)).bytes.toString(), numbered(1900, 2000))
})

test('with a limit of one file, the rotated one is removed soon, although the task is silent', async t => {
  const { files, pipes, text } = copierOf(t, LIMIT, tempLog(t), { bytesMax: 1000, filesMax: 1 })
  writeSync(pipes.output, numbered(0, 100))
  await until(async () => (await text()).endsWith('line 99\n') && files().length === 1)
  t.true(statSync(files()[0]!).size < 1100)
})

test('with a limit of no files, output is discarded', async t => {
  const { copier, files, pipes } = copierOf(t, LIMIT, tempLog(t), { filesMax: 0 })
  writeSync(pipes.output, numbered(0, 100))
  await copier.end()
  t.deepEqual(files(), [])
})
