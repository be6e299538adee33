// The real copier between pipes and a log.
import { execFileSync } from 'node:child_process'
import { closeSync, readdirSync, readFileSync, statSync, writeFileSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import test, { type ExecutionContext } from 'ava'
import { pino } from 'pino'
import { logTime } from '../../base/log-time.ts'
import { processStart } from '../../kernel/process/processes.ts'
import { LogCopier } from './log-copier.ts'
import { readStoredPart } from './log-files.ts'
import { LogHold } from './log-hold.ts'
import { type LogRecord, parseRecords } from './log-records.ts'
import { pipeSink } from './log-sink.ts'
import { tempLog, writeLogFile } from './log.test-kit.ts'

const LIMIT = 65_536

function copierOf(t: ExecutionContext, bytesMax = LIMIT, path = tempLog(t)) {
  const directory = dirname(path)
  const copier = new LogCopier({ directory, cgroup: null }, pino({ level: 'silent' }))
  const pipes = copier.open(bytesMax)
  t.teardown(() => copier.end())
  const records = async (): Promise<LogRecord[]> =>
    parseRecords((await readStoredPart(path, null, null, 2 ** 24)).bytes)
  return {
    copier, pipes, records,
    text: async () => Buffer.concat((await records()).map(({ bytes }) => bytes)).toString('latin1'),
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
  await until(() => processStart(pid()) === null)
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
  await until(() => files().length === 3)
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

test('a copier ignores SIGTERM, passes half a record, and ends with its pipes', async t => {
  const path = tempLog(t)
  writeLogFile(path, 500, '1970-01-01T00:0')
  const { pid, pipes, text } = copierOf(t, LIMIT, path)
  writeSync(pipes.output, 'one\n')
  await until(async () => await text() === 'one\n')
  process.kill(pid(), 'SIGTERM')
  writeSync(pipes.output, 'two\n')
  Object.values(pipes).forEach(fd => closeSync(fd))
  await until(() => processStart(pid()) === null)
  t.is(await text(), 'one\ntwo\n')
})
